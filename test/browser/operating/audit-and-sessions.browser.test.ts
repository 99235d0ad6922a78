import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { createWebClient } from '../../../cli/api-client/client.ts';
import { eventually } from '../../harness/eventually.ts';
import { OPERATOR } from '../../harness/secret.ts';
import { expectAccessible, expectNothingOver, expectNoTextOverAnother } from '../browser.ts';
import { fillLogin, rows } from '../desk/parts-of-the-desk.ts';
import { describeOperating } from './describe-operating.ts';

async function openAudit(page: Page) {
  await page.locator('#audit').getByRole('button').click();
  const audit = page.getByRole('dialog', { name: 'Audit log' });
  await audit.getByRole('table').waitFor();
  return audit;
}

const QUEUES = ['filtered', 'paused', 'phone', 'discarded', 'tabs', 'commanded', 'unread'];

describeOperating('the audit log and sessions', QUEUES, (desk, chromium) => {
  async function countRefusals() {
    const { entries } = await desk().get('/v0/audit?limit=200');
    return (entries as { action: string }[]).filter(({ action }) => action === 'refused').length;
  }

  test('opening the pages before a login records no refusal', async () => {
    for (const path of ['/', '/desk']) {
      const { page } = await chromium.visit(desk().url + path);
      await fillLogin(page, OPERATOR.name, OPERATOR.password);
      await page.locator('#who').getByRole('button', { name: 'Log out' }).waitFor();
    }
    expect(await countRefusals()).toBe(0);
  });

  test('a command that logs in with a password records no refusal', async () => {
    const { ids } = await desk().kill('commanded', 1);
    const env = { DESK_OPERATOR_NAME: OPERATOR.name, DESK_OPERATOR_PASSWORD: OPERATOR.password };
    await createWebClient(env, desk().url).get('/v0/dead-letters');
    const command = { selection: { message_ids: ids }, reason: 'old' };
    await createWebClient(env, desk().url).post('/v0/dead-letters/discard', command);
    expect(await countRefusals()).toBe(0);
  });

  test('an entry names the queue, the cause and the fields of its conditions, but not their values', async () => {
    await desk().kill('filtered', 2);
    const { groups } = await desk().get('/v0/dead-letters/groups?queue=filtered');
    const [{ cause_key: key, cause }] = groups as [{ cause_key: string; cause: string }];
    const filter = { cause_key: key, queue: 'filtered', where: ['body.city=Bern'] };
    const id = await desk().start('discard', { selection: { filter }, reason: 'test data' });
    await desk().untilOperation(id, { state: 'done' });
    const audit = await openAudit((await desk().open('/desk')).page);
    const said = await audit.getByRole('row').filter({ hasText: id }).innerText();
    expect(said).toContain(`2 messages · Queue: filtered · Cause: ${cause} · Condition on body.city`);
    expect(said).not.toMatch(new RegExp(`Bern|${key}`));
  });

  test('the entry of a pause says which operation it has paused', async () => {
    await (await desk().kill('paused', 2)).service.stop();
    const id = await desk().start('redrive', { selection: { filter: { queue: 'paused' } } });
    await desk().post(`/v0/operations/${id}/pause`, {});
    const audit = await openAudit((await desk().open('/desk')).page);
    await audit.getByRole('row', { name: /Pause Redrive · 2 messages · Queue: paused/ }).waitFor();
  });

  test('on a phone, the log needs no sideways scrolling, and its details get the whole width', async () => {
    await desk().kill('phone', 1);
    const filter = { queue: 'phone', where: ['body.city=Bern'] };
    await desk().start('discard', { selection: { filter }, reason: 'These came from the load test of last night.' });
    const { page } = await desk().open('/desk', { viewport: { width: 390, height: 800 } });
    const audit = await openAudit(page);
    await expectNothingOver(page, ['dialog[open] .rows']);
    expect((await audit.getByRole('cell', { name: /Queue: phone/ }).boundingBox())?.width).toBeGreaterThan(280);
    await expectNoTextOverAnother(page);
    await expectAccessible(page);
  });

  test('a discarded letter says who has discarded it and why, in the list and in its dialog', async () => {
    const { ids } = await desk().kill('discarded', 1);
    const id = await desk().start('discard', { selection: { message_ids: ids }, reason: 'refunded by hand' });
    await desk().untilOperation(id, { state: 'done' });
    const { page } = await desk().open('/desk?queue=discarded&state=discarded');
    const note = `Discarded by ${OPERATOR.name}: refunded by hand`;
    await rows(page).getByText(note).click();
    await page.locator('#message-dialog').getByText(note).waitFor();
  });

  test('a search does not ask an operator for a login when it cannot read a body', async () => {
    await desk().kill('unread', ['{"city":"Bern"}', 'not JSON']);
    const { page } = await desk().open('/desk?queue=unread&where=body.city%3DBern');
    expect(await page.getByText('We could not look into 1 letter.').innerText()).not.toContain('login');
  });

  test('a logout clears the letters from a second tab', async () => {
    const { ids } = await desk().kill('tabs', 1);
    const { page } = await desk().open('/desk?queue=tabs');
    const second = await page.context().newPage();
    await second.goto(`${page.url()}#letter=${ids.join()}`);
    await second.locator('#message-data').getByText('Bern').waitFor();
    await page.bringToFront();
    await page.locator('#who').getByRole('button', { name: 'Log out' }).click();
    await eventually(async () => expect(await second.content()).not.toContain('Bern'));
    await second.getByRole('dialog', { name: 'Log in' }).waitFor();
    expect(await rows(second).count()).toBe(0);
  });
});
