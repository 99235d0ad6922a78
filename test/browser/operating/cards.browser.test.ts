import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible } from '../browser.ts';
import { describeOperating } from './describe-operating.ts';

const cards = (page: Page) => page.locator('#operations .operation');
const untilCard = (page: Page, nth: number, pattern: RegExp) =>
  eventually(async () => {
    const said = await cards(page).nth(nth).innerText();
    expect(said).toMatch(pattern);
    return said;
  });

const QUEUES = ['paused', 'busy', 'crowded', 'named', 'chosen', 'twice', 'canary', 'canceled', 'worded'];

describeOperating('the cards of operations', QUEUES, (desk) => {
  /** Its queue has no consumer, so the redrive cannot finish. */
  async function startStuckRedrive(queue: string, letters: number) {
    const { service, ids } = await desk().kill(queue, letters);
    await service.stop();
    const id = await desk().start('redrive', { selection: { message_ids: ids.slice(0, 3) }, canary: {} });
    await desk().untilOperation(id, { waits_for_queue: queue });
    return { id, ids };
  }

  async function discardEach(ids: readonly string[]) {
    for (const id of ids) await desk().start('discard', { selection: { message_ids: [id] }, reason: 'test data' });
  }

  test('a queue shows its paused redrive, and none of the later operations of another queue', async () => {
    const { id } = await startStuckRedrive('paused', 3);
    await desk().post(`/v0/operations/${id}/pause`, {});
    await discardEach((await desk().kill('busy', 9)).ids);
    const { page } = await desk().open('/desk?queue=paused');
    await untilCard(page, 0, /Paused.*Queue: paused/s);
    expect(await cards(page).count()).toBe(1);
  });

  test('newer operations of the same queue do not push out a paused one', async () => {
    const { id, ids } = await startStuckRedrive('crowded', 12);
    await desk().post(`/v0/operations/${id}/pause`, {});
    await discardEach(ids.slice(3));
    const { page } = await desk().open('/desk?queue=crowded');
    await cards(page).first().getByRole('button', { name: 'Resume' }).waitFor();
    expect(await cards(page).count()).toBe(9);
  });

  test('a card names the queue, the cause and the fields of its conditions, but not their values', async () => {
    await desk().kill('named', 2);
    const { groups } = await desk().get('/v0/dead-letters/groups?queue=named');
    const [{ cause_key: key, cause }] = groups as [{ cause_key: string; cause: string }];
    const filter = { queue: 'named', cause_key: key, where: ['body.city=Bern'] };
    await desk().untilOperation(await desk().start('discard', { selection: { filter }, reason: 'old' }), { cause });
    const { page } = await desk().open('/desk?queue=named');
    const said = await untilCard(page, 0, /Queue: named.*Condition on body\.city \(values are not recorded\)/s);
    expect(said).toContain(`Cause: ${cause}`);
    expect(said).not.toMatch(new RegExp(`Bern|${key}`));
    await expectAccessible(page);
  });

  test('a card names the queue of letters that were selected by their IDs', async () => {
    const { ids } = await desk().kill('chosen', 2);
    await desk().start('discard', { selection: { message_ids: ids }, reason: 'old' });
    const { page } = await desk().open('/desk');
    await cards(page).filter({ hasText: 'Queue: chosen' }).getByText('2 selected individually').waitFor();
  });

  test('a finished redrive keeps its outcome if a later one sends its letter again, which then dies', async () => {
    const { service, ids } = await desk().kill('twice', 1);
    const selection = { message_ids: ids };
    service.isMended = true;
    const first = await desk().start('redrive', { selection });
    await desk().untilOperation(first, { messages: { stored: 1 } });
    service.isMended = false;
    await desk().start('redrive', { selection, again: true });
    const { page } = await desk().open('/desk?queue=twice');
    await untilCard(page, 0, /Done.*dead again\s+1/s);
    expect(await untilCard(page, 1, /not seen again\s+1/)).not.toContain('dead again');
    expect(await desk().get(`/v0/operations/${first}/messages`)).toMatchObject({ messages: [{ state: 'stored' }] });
  });

  test('a resumed canary says that a later redrive has taken its dead letter', async () => {
    const { service } = await desk().kill('canary', 2);
    const selection = { filter: { queue: 'canary' } };
    const old = await desk().start('redrive', { selection, canary: {} });
    await desk().untilOperation(old, { state: 'stopped' });
    service.isMended = true;
    await desk().untilOperation(await desk().start('redrive', { selection }), { messages: { stored: 2 } });
    const { page } = await desk().open('/desk?queue=canary');
    await cards(page).getByRole('button', { name: 'Resume' }).click();
    await desk().untilOperation(old, { state: 'done' });
    await untilCard(page, 1, /Done.*1 of those that came back has since been redriven or discarded/s);
  });

  test('a canceled redrive has no waiting letters, and the timeline of its letter names the cancel', async () => {
    const { id } = await startStuckRedrive('canceled', 3);
    const { page } = await desk().open('/desk?queue=canceled');
    await cards(page).getByRole('button', { name: 'Cancel' }).click();
    await page.getByRole('button', { name: 'Cancel operation' }).click();
    expect(await untilCard(page, 0, /Canceled.*not sent\s+1\s+left unchanged\s+2/s)).not.toMatch(/waiting/);

    const { messages } = await desk().get(`/v0/operations/${id}/messages`);
    await page.goto(`${page.url()}#letter=${(messages as [{ message_id: string }])[0].message_id}`);
    await page.locator('#message-dialog .attempt', { hasText: 'its redrive was canceled' }).waitFor();
  });

  test('a letter that is erased while we watch it does not count as dead again', async () => {
    const { service, ids } = await desk().kill('long', 1);
    service.isMended = true;
    await desk().start('redrive', { selection: { message_ids: ids } });
    await eventually(() => expect(service.received).toHaveLength(1));
    await desk().post('/v0/erasures', { selection: { message_ids: ids }, reason: 'asked' });
    const { page } = await desk().open('/desk?queue=long');
    expect(await untilCard(page, 0, /erased\s+1/)).not.toContain('dead again');
  });

  test('the dialog, the notice and the card do not call letters jobs', async () => {
    const { service, ids } = await desk().kill('worded', 1);
    service.isMended = true;
    const { page } = await desk().open(`/desk?queue=worded#letter=${ids.join()}`);
    await page.locator('#message-dialog').getByRole('button', { name: 'Redrive', exact: true }).click();
    const form = page.getByRole('dialog', { name: 'Redrive dead letters' });
    await form.getByText('A redrive sends each letter back to its queue, once.').waitFor();
    expect(await form.innerText()).not.toMatch(/job/i);
    await form.getByRole('button', { name: 'Redrive 1' }).click();
    await page.locator('.notice', { hasText: 'Redriving 1 message.' }).waitFor();
    expect(await untilCard(page, 0, /1 message/)).not.toMatch(/job/i);
  });
});
