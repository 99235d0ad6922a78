import { expect, onTestFinished, test } from 'vitest';
import { startPathProxy } from '../harness/path-proxy.ts';
import { OPERATOR } from '../harness/secret.ts';
import { call, startSystemWithOwnKind } from '../harness/system.ts';
import { installedBroker } from '../harness/vhosts.ts';
import { expectAccessible, expectNoTextOverAnother, expectNothingOver } from './browser.ts';
import { fillLogin, logIn } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('the pages of a project with only its own kind of message', (chromium) => {
  test('show its first message, and its dead letter is edited and stored, also behind a proxy under a path', async () => {
    const system = await startSystemWithOwnKind(installedBroker());
    const { storefront } = system;
    const proxy = await startPathProxy(storefront.url, '/team/ops');
    onTestFinished(async () => {
      await chromium.closePages();
      proxy.close();
      await system.stop();
    });
    const { page, errors } = await chromium.visit(`${proxy.url}/`);
    const phone = { locale: 'pt-BR', colorScheme: 'dark', viewport: { width: 390, height: 844 } } as const;
    const { page: portuguese, errors: errorsOnPhone } = await chromium.visit(storefront.url, phone);
    await page.getByRole('heading', { name: 'No messages yet' }).waitFor();
    await portuguese.getByRole('heading', { name: 'Nenhuma mensagem ainda' }).waitFor();
    for (const one of [page, portuguese]) {
      await expectAccessible(one);
      await expectNothingOver(one, ['body', '.empty']);
    }
    expect(await page.locator('#sample').innerText()).toBe(
      `curl ${proxy.url}/readings -H 'content-type: application/json' -d '{"sensor":"cellar","celsius":11.5}'`,
    );

    await call(storefront, 'POST', '/readings', { sensor: 'cellar', celsius: 11.5 });
    await call(storefront, 'POST', '/readings', { sensor: 'attic', celsius: -300 });
    await page.locator('#message-stream .row', { hasText: 'cellar' }).getByText('Stored').waitFor();
    await portuguese.locator('#message-stream .row', { hasText: 'cellar' }).getByText('Gravada').waitFor();
    for (const one of [page, portuguese]) {
      expect(await one.locator('body').innerText()).not.toMatch(/\b(order|product|shop|pedido|produto|loja)/i);
      await expectAccessible(one);
      await expectNoTextOverAnother(one);
    }
    await page.locator('#message-stream .row', { hasText: 'attic' }).click();
    await page.getByRole('dialog', { name: 'Message' }).getByText('-300 °C is below absolute zero').first().waitFor();
    await page.keyboard.press('Escape');

    await page.getByRole('link', { name: 'Dead-letter desk' }).click();
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await page.locator('.letter-row', { hasText: 'attic' }).click();
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByText('reading', { exact: true }).first().waitFor();
    await letter.getByRole('button', { name: 'Edit and redrive' }).click();
    const edit = page.getByRole('dialog', { name: 'Edit and redrive' });
    const json = edit.getByLabel('Full message');
    expect(await edit.getByLabel('Price').count()).toBe(0);
    const body = await json.inputValue();
    await json.fill(body.replace('-300', '"cold"'));
    await edit.getByRole('button', { name: 'Save and redrive' }).click();
    await edit.locator('.field', { hasText: 'data.celsius must be number' }).waitFor();
    await json.fill(body.replace('-300', '-3'));
    await edit.getByRole('button', { name: 'Save and redrive' }).click();
    await letter.locator('.message-state', { hasText: 'Stored' }).waitFor();
    expect(await system.endput('select sensor, celsius::float8 from readings order by celsius')).toEqual([
      { sensor: 'attic', celsius: -3 },
      { sensor: 'cellar', celsius: 11.5 },
    ]);
    expect([...errors(), ...errorsOnPhone()]).toEqual([]);
    expect(proxy.strays).toEqual([]);

    await page.goto(`${proxy.url}?x#flow`, { waitUntil: 'commit' });
    await page.waitForURL(`${proxy.url}/?x#flow`);
  });

  test('name the kind only after a login by default, in the sample command and in Swagger UI', async () => {
    const system = await startSystemWithOwnKind(installedBroker(), { DESK_READING: '' });
    const proxy = await startPathProxy(system.storefront.url, '/team/ops');
    onTestFinished(async () => {
      await chromium.closePages();
      proxy.close();
      await system.stop();
    });
    const { page } = await chromium.visit(`${proxy.url}/docs`);
    await page.getByText('Failed to load API definition').waitFor();
    await page.goto(`${proxy.url}/`);
    expect(await page.content()).not.toContain('/readings');

    await fillLogin(page, OPERATOR.name, OPERATOR.password);
    await page.locator('#sample', { hasText: `curl ${proxy.url}/readings` }).waitFor();
    await page.locator('nav a[href="./docs"]').click();
    await page.getByText('Send a message of kind reading').waitFor();
  });
});
