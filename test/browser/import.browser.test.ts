import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { expectAccessible, expectNoTextOverAnother } from './browser.ts';
import { describeInChromium } from './in-chromium.ts';
import { queryOnce } from '../harness/databases.ts';
import { createSharedSystem } from '../harness/system.ts';

/** Chooses a file whose rows are `lines`, as a user would in the file dialog. */
const chooseFile = (page: Page, name: string, bytes: Buffer | string) =>
  page.locator('#chosen-file').setInputFiles({ name, mimeType: 'text/csv', buffer: Buffer.from(bytes) });

/** As a German Excel saves it: decimal comma, semicolons and Windows-1252, with a title and a sum. */
const GERMAN = Buffer.from(
  'Umsatz Januar\r\n\r\nNummer;Artikel;Preis;Einkauf\r\n1;Stühle;1.289,00;900,00\r\n2;Brötchen;0,45;0,20\r\n3;;4,50;2,00\r\n;Summe;1.293,95;902,20\r\n',
  'latin1',
);

describeInChromium('the import page', (chromium) => {
  test('previews a file, lets the user correct the columns, imports it and publishes its orders', async () => {
    const system = await createSharedSystem({ sources: 1 });
    onTestFinished(async () => {
      await chromium.closePages();
      await system.stop();
    });
    const { url } = await system.embedSource(0);
    const stored = () =>
      queryOnce<{ product: string; price: string }>(
        system.urls.sources[0] ?? '',
        'select product, price::text from orders order by id',
      );

    const { page, errors } = await chromium.visit(`${url}/import`);
    await expectAccessible(page);
    await chooseFile(page, 'umsatz.csv', GERMAN);
    await page.getByRole('alert').getByText('in line 4 is not UTF-8').waitFor();
    await expectAccessible(page);
    await page.getByRole('combobox', { name: 'Encoding' }).selectOption('windows-1252');
    await page.getByRole('combobox', { name: 'Product' }).waitFor();
    await page.getByRole('combobox', { name: 'Product' }).selectOption('Artikel');
    await page.getByRole('combobox', { name: 'Price' }).selectOption('Preis');
    await page.getByRole('button', { name: 'Import 2 orders' }).waitFor();
    await page.getByRole('row', { name: /Stühle 1,289\.00/ }).waitFor();
    await page.getByText('2 rows rejected').waitFor();
    await expectAccessible(page);
    await expectNoTextOverAnother(page);
    expect(await stored()).toEqual([]);

    await page.getByRole('button', { name: 'Import 2 orders' }).click();
    await page.locator('#importing').getByText('2 orders imported').waitFor();
    expect(await stored()).toEqual([
      { product: 'Stühle', price: '1289.00' },
      { product: 'Brötchen', price: '0.45' },
    ]);
    await page.getByRole('button', { name: 'Publish now' }).click();
    await page.getByText('All orders of this source are published.').waitFor();
    await expectAccessible(page);
    expect(errors()).toEqual([]);
  });

  test('asks what it cannot know, on a phone and in Portuguese', async () => {
    const system = await createSharedSystem({ sources: 1 });
    onTestFinished(async () => {
      await chromium.closePages();
      await system.stop();
    });
    const { url } = await system.embedSource(0);
    const phone = { locale: 'pt-BR', colorScheme: 'dark', viewport: { width: 390, height: 844 } } as const;
    const { page, errors } = await chromium.visit(`${url}/import`, phone);
    await chooseFile(page, 'pedidos.csv', 'product,price\nCaneca,1.234\nBule,2.500\n');
    const decimal = page.getByRole('combobox', { name: 'Separador decimal' });
    await decimal.waitFor();
    expect(await decimal.getAttribute('aria-invalid')).toBe('true');
    await expectAccessible(page);
    await decimal.selectOption('comma');
    await page.getByRole('button', { name: 'Importar 2 pedidos' }).waitFor();
    await page.getByRole('row', { name: /Caneca 1\.234,00/ }).waitFor();
    await expectAccessible(page);
    await expectNoTextOverAnother(page);
    expect(errors()).toEqual([]);
  });
});
