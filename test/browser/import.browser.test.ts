import type { BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { expectAccessible, expectNoTextOverAnother } from './browser.ts';
import { describeInChromium } from './in-chromium.ts';
import { queryOnce } from '../harness/databases.ts';
import { createSharedSystem } from '../harness/system.ts';

/** Chooses a file whose rows are `lines`, as a user would in the file dialog. */
const chooseFile = (page: Page, name: string, bytes: Buffer | string) =>
  page.locator('#chosen-file').setInputFiles({ name, mimeType: 'text/csv', buffer: Buffer.from(bytes) });

const list = (page: Page, name: string) => page.getByRole('combobox', { name: new RegExp(`^${name}`) });
const startButton = (page: Page, orders: number) => page.getByRole('button', { name: `Import ${orders} order` });

/** As a German Excel saves it: decimal comma, semicolons and Windows-1252, with a title and a sum. */
const GERMAN = Buffer.from(
  'Umsatz Januar\r\n\r\nNummer;Artikel;Preis;Einkauf\r\n1;Stühle;1.289,00;900,00\r\n2;Brötchen;0,45;0,20\r\n3;;4,50;2,00\r\n;Summe;1.293,95;902,20\r\n',
  'latin1',
);

describeInChromium('the import page', (chromium) => {
  let system: Awaited<ReturnType<typeof createSharedSystem>>;
  let url: string;
  const sql = <Row extends object>(text: string) => queryOnce<Row>(system.urls.sources[0] ?? '', text);
  const stored = () => sql<{ product: string; price: string }>('select product, price::text from orders order by id');
  beforeAll(async () => {
    system = await createSharedSystem({ sources: 1 });
    ({ url } = await system.embedSource(0));
  });
  afterEach(async () => {
    await chromium.closePages();
    await sql('delete from orders');
  });
  afterAll(() => system.stop());

  async function open(file: string, options?: BrowserContextOptions) {
    const { page } = await chromium.visit(`${url}/import`, options);
    await chooseFile(page, 'orders.csv', file);
    return page;
  }

  async function importAll(page: Page, orders: number) {
    await startButton(page, orders).click();
    await page.locator('#importing').getByText(`${orders} orders imported`, { exact: true }).waitFor();
    return (await stored()).map(({ product }) => product);
  }

  test('previews a file, lets the user correct the columns, imports it and publishes its orders', async () => {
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

  test('imports the first row of a file without a header', async () => {
    const page = await open('Tea,2.50\nMug,3.00\n');
    await list(page, 'Product').selectOption({ label: 'Column 1: Tea' });
    await list(page, 'Price').selectOption({ label: 'Column 2: 2.50' });
    await page.getByText('The file seems to have no column names').waitFor();
    await expectAccessible(page);
    await expectNoTextOverAnother(page);
    expect(await importAll(page, 2)).toEqual(['Tea', 'Mug']);
  });

  test('names an order above the column names, and can include it', async () => {
    const page = await open('Tea,2.50\nproduct,price\nMug,3.00\n');
    await page.getByText('Line 1 looks like an order').waitFor();
    await list(page, 'Column names').selectOption({ label: 'Not in this file' });
    await list(page, 'Product').selectOption('#1');
    await list(page, 'Price').selectOption('#2');
    expect(await importAll(page, 2)).toEqual(['Tea', 'Mug']);
  });

  test('shows a row that it takes for a total, and can include it', async () => {
    const page = await open('product,price\nTea,1\nMug,2\nTotal Recall,3\nTotal,9\n');
    await startButton(page, 3).waitFor();
    await page.getByRole('row', { name: /"Total" looks like a total/ }).waitFor();
    await list(page, 'Rows that look like totals').selectOption({ label: 'Import them' });
    expect(await importAll(page, 4)).toEqual(['Tea', 'Mug', 'Total Recall', 'Total']);
  });

  test('imports all lines of an order, and none of them twice', async () => {
    const file = 'No,product,price\n7,Tea,1\n7,Mug,2\n7,Mug,2\n';
    const page = await open(file);
    await list(page, 'Order number').selectOption('No');
    await list(page, 'Rows with the same number').selectOption({ label: 'Import only the first' });
    await startButton(page, 1).waitFor();
    await page.getByRole('row', { name: /^3 Mug No "7" is already taken/ }).waitFor();
    await chooseFile(page, 'orders.csv', file);
    await list(page, 'Order number').selectOption('No');
    expect(await importAll(page, 3)).toEqual(['Tea', 'Mug', 'Mug']);
    await chooseFile(page, 'orders.csv', file);
    await list(page, 'Order number').selectOption('No');
    await page.getByText('3 rows imported before').waitFor();
  });

  test.each([
    ['a missing column', 'id,Description\n1,Tea\n', 'Select the marked columns below'],
    ['a repeated column', 'product,price,price\nTea,1,2\n', 'Several columns are named "price"'],
    ['an ambiguous price', 'product,price\nTea,1.234\n', 'Select the decimal separator below'],
    ['unreadable rows', 'product,price\nTea,cheap\n', 'Only 0 of 1 rows can be read'],
    ['a price of 10^13', 'product,price\nTea,1\nYacht,10000000000000\n', 'It must be below one trillion'],
  ])('explains %s without naming a query parameter', async (_, file, said) => {
    const page = await open(file);
    await page.getByText(said).first().waitFor();
    expect(await page.locator('main').innerText()).not.toMatch(/\w=|query|parameter/);
  });

  test('shows the first option of a list after it was chosen', async () => {
    const page = await open('Title,Amount\nTea,1\n');
    await list(page, 'Product').selectOption('Title');
    await list(page, 'Price').selectOption('Amount');
    await startButton(page, 1).waitFor();
    expect([await list(page, 'Product').inputValue(), await list(page, 'Price').inputValue()]).toEqual([
      'Title',
      'Amount',
    ]);
  });

  test('shows dates as the file has them, also west of UTC', async () => {
    const file = 'product,price,day\nTea,1,2024-01-16\nMug,2,2024-01-16T23:30:00.5-05:00\n';
    const page = await open(file, { timezoneId: 'America/Los_Angeles', locale: 'en-US' });
    await list(page, 'Order date').selectOption('day');
    await page.getByRole('row', { name: /Tea 1\.00 Jan 16, 2024, 12:00:00\sAM UTC$/ }).waitFor();
    await page.getByRole('row', { name: /Mug 2\.00 Jan 16, 2024, 11:30:00\sPM UTC-05:00$/ }).waitFor();
  });

  test('shows the result when the user tries again after a lost response', async () => {
    const page = await open('product,price\nLost,1\nFound,2\n');
    await startButton(page, 2).waitFor();
    await page.route(
      /wait=false/,
      async (route) => {
        // Playwright does not have the body of a file upload.
        const address = route.request().url().replace('wait=false', 'wait=true');
        await route.fetch({ url: address, postData: 'product,price\nLost,1\nFound,2\n' });
        await route.abort();
      },
      { times: 1 },
    );
    await startButton(page, 2).click();
    await page.getByRole('alert').getByText('The server is not responding').waitFor();
    expect(await stored()).toHaveLength(2);
    await page.getByRole('button', { name: 'Try again' }).click();
    await page.locator('#importing').getByText('2 orders imported', { exact: true }).waitFor();
    expect(await stored()).toHaveLength(2);
  });
});
