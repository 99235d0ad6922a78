import type { Locator, Page, Route } from 'playwright-core';
import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { OPERATOR } from '../../harness/secret.ts';
import { expectAccessible } from '../browser.ts';
import { describeOperating, WATCHED_LONG } from './describe-operating.ts';

const LOW = { viewport: { width: 1280, height: 600 } };

/** Uses the keyboard alone: moves to a control with Tab, and presses Enter. */
async function press(page: Page, control: Locator) {
  await eventually(async () => expect(await control.isEnabled()).toBe(true));
  const focused = control.and(page.locator(':focus'));
  for (let tabs = 0; tabs < 60 && (await focused.count()) === 0; tabs += 1) await page.keyboard.press('Tab');
  expect(await focused.count()).toBe(1);
  await page.keyboard.press('Enter');
}

async function expectFocusInView(page: Page, text: RegExp) {
  await page.locator('[role=alert]:focus', { hasText: text }).waitFor();
  const isSeen = `(({ left, top, width, height }) => document.activeElement.contains(
    document.elementFromPoint(left + width / 2, top + height / 2)))(document.activeElement.getBoundingClientRect())`;
  expect(await page.evaluate(isSeen)).toBe(true);
}

/** Passes the first request that changes something on to the server, and then answers as `lose` does. */
async function loseAnswer(page: Page, path: string, lose: (route: Route) => Promise<void>) {
  let isLost = false;
  await page.route(`**${path}`, async (route) => {
    if (isLost || route.request().postData()?.includes('dry_run')) return route.continue();
    isLost = true;
    await route.fetch();
    return lose(route);
  });
}
const timeOut = (route: Route) => route.fulfill({ status: 504, contentType: 'text/html', body: '<h1>Timeout</h1>' });
const LOSSES: [string, string, (route: Route) => Promise<void>][] = [
  ['a 504 from a proxy', 'proxied', timeOut],
  ['a broken connection', 'broken', (route) => route.abort('connectionreset')],
  ['half of an answer', 'halved', (route) => route.fulfill({ status: 202, body: '{"id":' })],
];

const QUEUES = ['sender', 'mended', 'misled', 'failing', 'foreign', 'exact', 'refused', 'raced', 'edited', 'pausing'];

describeOperating('the dialogs that change letters', [...QUEUES, ...LOSSES.map(([, queue]) => queue)], (desk) => {
  async function openForm(id: string | undefined, action: string) {
    const { page } = await desk().open(`/desk#letter=${String(id)}`, LOW);
    const opener = page.locator('#message-dialog').getByRole('button', { name: action, exact: true });
    await press(page, opener);
    return { page, opener, form: page.locator('dialog[open]:has(form)') };
  }

  async function openRedirect(from: string, to: string) {
    const { page, form } = await openForm((await desk().kill(from, 1)).ids[0], 'Redrive');
    await form.getByLabel('Send to another queue').fill(to);
    return { page, form };
  }

  const operationsOf = async (queue: string) => (await desk().get(`/v0/operations?queue=${queue}`)).operations;

  test('a letter goes to another queue with the default canary, if we read its dead-letter queue', async () => {
    const service = Object.assign(await desk().serve('mended'), { isMended: true });
    const { page, form } = await openRedirect('sender', 'mended');
    await form.getByRole('row', { name: 'mended 1 1' }).waitFor();
    expect(await form.innerText()).not.toContain('do not read');
    await press(page, form.getByRole('button', { name: 'Redrive 1' }));
    await eventually(async () =>
      expect(await operationsOf('sender')).toMatchObject([{ canary: {}, messages: { stored: 1 } }]),
    );
    expect(service.received).toHaveLength(1);
  });

  test('such a canary stops if the other queue rejects the letter', async () => {
    const service = await desk().serve('failing');
    await desk().kill('misled', 3);
    const id = await desk().start('redrive', { selection: { filter: { queue: 'misled' } }, to: 'failing', canary: {} });
    await desk().untilOperation(id, { state: 'stopped', messages: { dead_again: 1, waiting: 2 } });
    expect(await desk().get(`/v0/operations/${id}/messages`)).toMatchObject({ messages: [{ state: 'dead_again' }] });
    expect(service.received).toHaveLength(1);
  });

  test('the preview says why a canary cannot go to a queue whose letters another kind reads', async () => {
    await desk().serve('long');
    const { form } = await openRedirect('foreign', 'long');
    const refusals = form.getByRole('table').filter({ hasText: 'will stay dead' });
    await refusals.getByText(`become a new letter of the kind that reads ${WATCHED_LONG}`).waitFor();
    await form.getByLabel('Start with a canary').uncheck();
    await form.getByRole('row', { name: 'long 1 1' }).waitFor();
    expect(await refusals.count()).toBe(0);
  });

  test('an edit shows JSON indented, and changes no byte that the operator has not edited', async () => {
    const body = '{"id": 12345678901234567890, "2": 1.50, "1":1e3, "name": "Jos\\u00e9", "currency": "CHX"}\n';
    const { service, ids } = await desk().kill('exact', [body]);
    const { page, form } = await openForm(ids[0], 'Edit and redrive');
    const shown = await form.getByLabel('Body').inputValue();
    expect(shown).toContain('{\n  "id": 12345678901234567890,\n  "2": 1.50,\n');
    await form.getByLabel('Body').fill(shown.replace('CHX', 'CHF'));
    await press(page, form.getByRole('button', { name: 'Save and redrive' }));
    await eventually(() => expect(service.received).toEqual([body.replace('CHX', 'CHF')]));
  });

  test('a refused edit moves the focus to its error, and keeps the text', async () => {
    const { page, form, opener } = await openForm((await desk().kill('refused', 1)).ids[0], 'Edit and redrive');
    await form.getByLabel('Body').fill('{"n": 1,');
    await press(page, form.getByRole('button', { name: 'Save and redrive' }));
    await expectFocusInView(page, /The edit is refused: the body was JSON/);
    expect(await form.getByLabel('Body').inputValue()).toBe('{"n": 1,');
    await expectAccessible(page);
    await page.keyboard.press('Escape');
    await opener.and(page.locator(':focus')).waitFor();
  });

  test('an edit that conflicts with a redrive keeps the text, which can then be sent', async () => {
    const { service, ids } = await desk().kill('raced', 1);
    const { page, form } = await openForm(ids[0], 'Edit and redrive');
    await form.getByLabel('Body').fill('{"n": 7}');
    const other = await desk().start('redrive', { selection: { message_ids: ids } });
    await desk().untilOperation(other, { messages: { dead_again: 1 } });
    const save = form.getByRole('button', { name: 'Save and redrive' });
    await press(page, save);
    await expectFocusInView(page, /changed while you were editing it/);
    await press(page, form.getByRole('button', { name: 'keep my text' }));
    await expectFocusInView(page, new RegExp(`dead letter again.*by ${OPERATOR.name}`));
    await press(page, save);
    await eventually(() => expect(service.received.at(-1)).toBe('{"n":7}'));
  });

  test.each(LOSSES)('after %s, a discard has an unknown outcome, and a repeat finds it', async (_, queue, lose) => {
    const { page, form } = await openForm((await desk().kill(queue, 1)).ids[0], 'Discard');
    await loseAnswer(page, '/v0/dead-letters/discard', lose);
    await form.getByLabel('Reason').fill('a duplicate');
    const submit = form.getByRole('button', { name: 'Discard 1' });
    await press(page, submit);
    await expectFocusInView(page, /may or may not have gone through/);
    expect(await form.innerText()).not.toContain('Nothing was changed');
    await eventually(async () => expect(await operationsOf(queue)).toMatchObject([{ state: 'done' }]));
    await press(page, submit);
    await page.locator('.notice', { hasText: 'Discarding 1 message.' }).waitFor();
    expect(await operationsOf(queue)).toHaveLength(1);
  });

  test('an edit that is repeated after a lost answer reaches the service once', async () => {
    const { service, ids } = await desk().kill('edited', 1);
    const { page, form } = await openForm(ids[0], 'Edit and redrive');
    await loseAnswer(page, '/edit', timeOut);
    await form.getByLabel('Body').fill('{"n": 7}');
    const save = form.getByRole('button', { name: 'Save and redrive' });
    await press(page, save);
    await expectFocusInView(page, /may or may not have gone through/);
    await eventually(async () => expect(await operationsOf('edited')).toMatchObject([{ messages: { dead_again: 1 } }]));
    await press(page, save);
    await form.waitFor({ state: 'detached' });
    expect([await operationsOf('edited'), service.received]).toMatchObject([[{ kind: 'edit' }], ['{"n":7}']]);
  });

  test('a pause whose answer is lost is not reported as failed', async () => {
    const { service, ids } = await desk().kill('pausing', 1);
    await service.stop();
    await desk().start('redrive', { selection: { message_ids: ids } });
    const { page } = await desk().open('/desk?queue=pausing');
    await loseAnswer(page, '/pause', timeOut);
    await page.locator('#operations').getByRole('button', { name: 'Pause' }).click();
    await page.locator('.notice', { hasText: 'may or may not have gone through' }).waitFor();
    await page.locator('#operations').getByRole('button', { name: 'Resume' }).waitFor();
    expect(await page.getByText('was not changed').count()).toBe(0);
  });
});
