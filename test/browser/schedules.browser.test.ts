import { expect, onTestFinished, test } from 'vitest';
import { defineKind, RetryLater, scheduleIn, Type } from '../../index.ts';
import { OPERATOR } from '../harness/secret.ts';
import { createStage, digest } from '../schedules/schedules.fixture.ts';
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

describeInChromium('the schedules of an application', (chromium) => {
  test('are listed by kind, and an operator finds, runs and removes one', async () => {
    const stage = await createStage({ broker: false });
    onTestFinished(() => chromium.closePages());
    const kindOf = (name: string) => defineKind({ name, data: Type.Object({}), handle: () => undefined });
    for (const [name, key] of [
      ['sync', 'ana'],
      ['sync', 'bo'],
      ['former', 'cy'],
    ] as const)
      await scheduleIn(stage.pool, kindOf(name), {}, { key, cron: '0 0 29 2 *' });
    const { page } = await chromium.visit(`${(await stage.web([kindOf('sync')])).url}/desk`);
    await page.getByText('No consumer has this kind').waitFor();
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await page.getByRole('button', { name: '2 schedules sync' }).click();
    const list = page.getByRole('dialog', { name: 'Schedules of sync' });
    await list.getByRole('button', { name: 'Run now ana' }).click();
    await list.getByText('(not ended)').waitFor();
    await expectAccessible(page);

    await list.getByRole('searchbox').fill('B');
    await page.keyboard.press('Enter');
    await list.getByText('1 schedule', { exact: true }).waitFor();
    await list.getByRole('button', { name: 'Remove bo' }).click();
    await page.getByRole('dialog', { name: 'Remove this schedule?' }).getByRole('button', { name: 'Remove' }).click();
    await list.getByText('0 schedules').waitFor();
    expect(await stage.column('select key from ingestion.keyed_schedules order by key')).toEqual(['ana', 'cy']);
  });
});
