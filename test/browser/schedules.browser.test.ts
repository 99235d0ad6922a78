import { expect, onTestFinished, test } from 'vitest';
import { RetryLater } from '../../index.ts';
import { OPERATOR } from '../harness/secret.ts';
import { createStage, digest } from '../schedules.fixture.ts';
import { expectAccessible } from './browser.ts';
import { logIn } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('a schedule on the first page', (chromium) => {
  test('shows its last and next run, and an operator starts one', async () => {
    const stage = await createStage();
    onTestFinished(() => chromium.closePages());
    const kinds = [digest('0 0 29 2 *', { handle: () => Promise.reject(new RetryLater('1h')) })];
    await stage.consumer(kinds);
    const { page } = await chromium.visit((await stage.web(kinds)).url);
    const runNow = page.getByRole('button', { name: 'Run now digest' });
    await page.getByText('0 0 29 2 * UTC · no run yet · next run in').waitFor();
    expect(await runNow.count()).toBe(0);

    await logIn(page, OPERATOR.name, OPERATOR.password);
    await runNow.click();
    await page.getByRole('dialog', { name: 'Message' }).getByText('Schedules').waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: /last run .* \(not ended\)/ }).waitFor();
    await runNow.click();
    await page.getByText('Another run has not ended').waitFor();
    await expectAccessible(page);
  });
});
