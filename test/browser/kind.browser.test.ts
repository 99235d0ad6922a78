import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { startPathProxy } from '../harness/path-proxy.ts';
import { OPERATOR } from '../harness/secret.ts';
import { expectAccessible, expectNothingCutOff } from './browser.ts';
import { logIn } from './desk/parts-of-the-desk.ts';
import { startDozenKinds } from './dozen-kinds.ts';
import { describeInChromium } from './in-chromium.ts';

/** Saves a screenshot if SCREENSHOTS names a folder. The manual uses `overview` and `kind`. */
async function capture(page: Page, name: string, fullPage = false) {
  const folder = process.env.SCREENSHOTS;
  if (folder) await page.screenshot({ path: `${folder}/${name}.png`, fullPage });
}

/** Expects no word of a feature that needs a broker. */
async function expectOnlyJobs(page: Page) {
  expect(await page.locator('body').innerText()).not.toMatch(
    /\b(messages?|stored|destination|scheduler|broker|publish\w*|sources?|balanced?|tables|transactions)\b/i,
  );
}

describeInChromium('the pages of a project with a dozen kinds of jobs', (chromium) => {
  test('answer each question of an operator within three clicks, also under a path', async () => {
    const system = await startDozenKinds();
    const proxy = await startPathProxy(system.url, '/ops');
    onTestFinished(async () => {
      await chromium.closePages();
      proxy.close();
    });
    const { page, errors } = await chromium.visit(`${proxy.url}/`, { viewport: { width: 1440, height: 1100 } });
    const home = () => page.goto(`${proxy.url}/`);
    const link = (name: string | RegExp) => page.getByRole('link', { name });
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    const rows = page.locator('#found .row');
    const message = page.locator('#message-dialog');
    async function find(words: string) {
      await page.getByRole('searchbox', { name: 'Find any job' }).fill(words);
      await page.keyboard.press('Enter');
    }
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await page.getByRole('button', { name: 'Log out' }).waitFor();
    for (const figure of ['invoice, Dead: 3', 'export, Running: 2', 'export, Waiting: 3', 'export, Retrying: 0'])
      await link(figure).waitFor();
    expect(await page.locator('#toasts').count()).toBe(0);
    await expectOnlyJobs(page);
    await capture(page, 'overview');

    // Why did this customer's job fail?
    await find('cus_7056');
    await link(/^Invoice 1008/).click();
    await message.locator('.letter-why', { hasText: /TypeError\s+Cannot read properties/ }).waitFor();
    await message.locator('#message-data', { hasText: 'cus_7056' }).waitFor();
    expect(await message.textContent()).not.toContain('DE0212');
    await expectOnlyJobs(page);
    await capture(page, 'dead');

    // Which job has the short ID that a colleague has read from the list?
    await page.keyboard.press('Escape');
    await find(await rows.filter({ hasText: 'Invoice 1008' }).locator('code').innerText());
    await rows.filter({ hasText: /Invoice 1008.*matches the ID/s }).waitFor();

    // What did this job get and return?
    await find('Invoice 1003');
    await link(/^Invoice 1003/).click();
    await page.reload();
    await message.locator('#message-data', { hasText: 'cus_7021' }).waitFor();
    await message.locator('#message-result', { hasText: 'invoices/1003.pdf' }).waitFor();
    await capture(page, 'stored');
    await message.getByRole('link', { name: 'mail' }).click();
    await message.getByText("keep: { result: '7d' }").waitFor();

    // What is waiting or running?
    await home();
    await link('export, Running: 2').click();
    await rows
      .filter({ hasText: /running for.*40%/s })
      .nth(1)
      .waitFor();
    await capture(page, 'running');
    await link('Waiting 3').click();
    await rows.filter({ hasText: 'Waiting' }).nth(2).waitFor();
    await page.goBack();
    await rows.filter({ hasText: 'running for' }).first().click();
    await click('Cancel job');
    await page.locator('.dialog-foot').getByRole('button', { name: 'Cancel job' }).click();
    await message.locator('.message-state', { hasText: 'Canceled' }).waitFor();

    // How do I pause a kind while its service is down?
    await home();
    await link(/^webhook$/).click();
    await page.locator('#lanes').getByText('0 waiting · 0 running · 1 retrying').waitFor();
    await click('Pause webhook');
    await link(/paused lane webhook/).waitFor();
    await expectOnlyJobs(page);
    await home();
    await link(/paused lane webhook/).click();
    await click('Resume webhook');
    await page.getByRole('button', { name: 'Pause webhook' }).waitFor();

    // Is this kind slower than yesterday?
    await home();
    await link(/^invoice$/).click();
    await link('Slower than yesterday').waitFor();
    await link('Week').click();
    await page.locator('#chart-throughput').getByText('per 1 hr').waitFor();
    await rows.nth(19).waitFor();
    await capture(page, 'kind');
    await expectAccessible(page);
    await page.locator('#chart-duration svg').hover();
    await page.locator('#chart-duration .legend', { hasText: /Median\s+3\d\d ms/ }).waitFor();
    await click('Show as a table');
    await page.locator('#history-table tbody tr').nth(167).waitFor();
    await page.keyboard.press('Escape');
    await click('Next page');
    await eventually(async () => expect(await rows.count()).toBe(7));

    const small = { locale: 'pt-BR', colorScheme: 'dark', viewport: { width: 390, height: 844 } } as const;
    const { page: phone, close } = await chromium.visit(`${proxy.url}/kind?name=invoice&state=dead&period=day`, small);
    await phone.getByText('Mais lento que ontem').waitFor();
    await phone.locator('#found .row').nth(2).waitFor();
    await capture(phone, 'phone-kind', true);
    await expectNothingCutOff(phone);
    await phone.goto(`${proxy.url}/desk`);
    expect((await phone.locator('.group').first().boundingBox())?.y).toBeLessThan(400);
    await capture(phone, 'phone-desk', true);
    await phone.goto(`${proxy.url}/`);
    const idle = phone.locator('.kinds tr', { hasText: 'crm_sync' });
    expect((await idle.boundingBox())?.height).toBeLessThan(50);
    await close();

    await page.goto(`${proxy.url}/desk`);
    await page.locator('.letter').nth(2).waitFor();
    await page.getByText('No missing jobs found').waitFor();
    await expectOnlyJobs(page);
    await expectAccessible(page);
    await page.getByText('No missing jobs found').click();
    await page.locator('.book [data-progress=dead] dd', { hasText: '3' }).waitFor();

    // Retry these after a fix.
    system.fix();
    await home();
    await link('invoice, Dead: 3').click();
    await click('Redrive');
    await click('Redrive 3');
    await link('Succeeded 26').waitFor();
    await capture(page, 'redriven');

    await link('Scheduled 1').click();
    await link(/^Invoice 1027/).click();
    await click('Run now');
    await message.locator('#message-result', { hasText: 'invoices/1027.pdf' }).waitFor();
    expect(await system.column(`select distinct state from ingestion.jobs where kind = 'invoice'`)).toEqual(['stored']);

    // Don't wait for the backoff after an outage.
    await page.goto(`${proxy.url}/kind?name=webhook&state=retrying`);
    await click('Retry all now');
    await page.getByLabel('Maximum rate').fill('5');
    await expectAccessible(page);
    await capture(page, 'retry');
    await click('Retry now');
    await rows.filter({ hasText: 'attempt 2' }).waitFor();
    expect(await system.column(`select detail from ingestion.audit where action = 'retry_now'`)).toEqual([
      { kind: 'webhook', total: 1, rate: 5 },
    ]);
    expect([...errors(), ...proxy.strays]).toEqual([]);
  });
});
