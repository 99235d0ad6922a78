import { expect, test } from 'vitest';
import { sendOf } from '../../../apis/web/desk/sends.fixture.ts';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible, pollNow } from '../browser.ts';
import { pt } from '../left-over-english.ts';
import { ID } from '../fake-id.ts';
import { ALIVE, attemptOf, fakeLetter } from '../fake-letters.ts';
import type { MadeUpLetter } from '../fake-state.ts';
import { describeDesk } from './describe-desk.ts';
import { fillLogin } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('shows the letter of another program, and keeps polling it while its history is ahead of its state', async () => {
    const original = { encoding: 'base64', text: '/wCA', bytes: 3, cut: false } as const;
    const received = { original_routing_key: 'invoice.eu', headers: { tenant: 'acme' }, properties: {}, original };
    const redrive = { queue: 'billing', consumers: 3 };
    desk.state.letters = [fakeLetter({ message_id: ID, ifRedriven: 'stored', received, sends_back: true, redrive })];
    desk.state.tornReads = 1;
    const { page, errors } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'ana', 'right');
    await letter.getByText('invoice.eu').waitFor();
    expect(await letter.locator('#letter-headers dd').textContent()).toBe('acme');
    expect(await letter.locator('#letter-original code').textContent()).toBe('/wCA');
    await letter.getByText('A redrive sends it to billing, which has 3 consumers.').waitFor();
    await letter.getByRole('button', { name: 'Redrive', exact: true }).click();
    await page.getByRole('row', { name: 'billing 3 1' }).waitFor();
    await page.getByRole('button', { name: 'Redrive 1' }).click();
    await letter.getByText('History of changes').waitFor();
    await letter.getByText('Sent back, and not seen again').first().waitFor();
    expect(desk.state.tornReads).toBe(0);
    expect(errors()).toEqual([]);
  });

  test('sends only what an operator has changed in the letter of another program', async () => {
    desk.state.letters = [fakeLetter({ message_id: ID, sends_back: true })];
    const { page } = await desk.open({ viewport: { width: 360, height: 740 } }, '/desk');
    await page.getByRole('button', { name: 'Log in' }).first().click();
    await fillLogin(page, 'ana', 'right');
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
    await page.goto(new URL(`#letter=${ID}`, page.url()).href);
    const headers = { tenant: 'a', old: '1', same: 's', unlisted: 'u' };
    const draft = { text: 'a\r\nb', refusal: null, headers, queues: ['<b>eu'] };
    await page.route('**/draft', (route) => route.fulfill({ json: draft }));
    const asked: unknown[] = [];
    await page.route('**/edit', (route) => {
      asked.push(route.request().postDataJSON());
      return route.fulfill({ status: 400, json: { code: 'INVALID_REQUEST', message: 'The edit is refused.' } });
    });
    await page.getByRole('button', { name: 'Edit and redrive' }).click();
    const form = page.getByRole('dialog', { name: 'Edit and redrive' });
    const save = () => form.getByRole('button', { name: 'Save and redrive' }).click();
    await save();
    await form.getByText('Nothing has changed yet.').waitFor();
    await expectAccessible(page);
    await form.getByLabel('Body').fill('a\nc');
    await form.getByLabel('Headers').fill('{"tenant":"b","old":null,"same":"s"}');
    await form.getByLabel('Send to another queue').fill('<b>eu');
    await save();
    await form.getByText('The edit is refused.').waitFor();
    const changes = { text: 'a\r\nc', headers: { tenant: 'b', old: null }, queue: '<b>eu' };
    expect(asked).toEqual([{ changes, cycle: 0 }]);
  });

  test('offers to send a stored letter of another program again, and says why that would fail', async () => {
    desk.state.letters = [{ ...fakeLetter({ message_id: ID, sends_back: true }), ...ALIVE, state: 'stored' }];
    const { page } = await desk.open({}, '/desk');
    await page.getByRole('button', { name: 'Log in' }).first().click();
    await fillLogin(page, 'ana', 'right');
    await page.getByRole('button', { name: 'Log out' }).waitFor();
    await page.goto(new URL(`#letter=${ID}`, page.url()).href);
    const refusals = [{ reason: 'queue billing does not exist', count: 1 }];
    const kinds = [{ kind: 'billing.dlq', count: 1, sends_back: true }];
    const asked: unknown[] = [];
    await page.route('**/dead-letters/redrive', (route) => {
      asked.push(route.request().postDataJSON());
      return route.fulfill({ json: { count: 1, sources: [], kinds, causes: [], refusals } });
    });
    await page.getByRole('dialog').getByRole('button', { name: 'Redrive', exact: true }).click();
    await page.getByText('queue billing does not exist').waitFor();
    expect(await page.getByText('Sent to queue').count()).toBe(0);
    expect(asked).toEqual([{ selection: { message_ids: [ID] }, again: true, dry_run: true, canary: {} }]);
  });

  test('offers to cancel a retry or to run it now only until it is sent', async () => {
    const inAnHour = new Date(Date.now() + 3_600_000).toISOString();
    const waiting: MadeUpLetter = { ...fakeLetter({ message_id: ID, sends_back: true }), state: 'waiting', cycle: 1 };
    desk.state.letters = [{ ...waiting, sends: [sendOf(1, 'retry', 'due', inAnHour)] }];
    const { page, allErrors } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByText(/^Next retry: in /).waitFor();
    expect(await letter.locator('.letter-actions button').allInnerTexts()).toEqual(['Run now', 'Cancel message']);
    desk.state.letters = [{ ...waiting, sends: [sendOf(1, 'retry', 'queued', inAnHour)] }];
    await pollNow(page);
    await letter.locator('.message-state', { hasText: 'Waiting for a consumer' }).waitFor();
    expect(await letter.locator('.letter-actions').count()).toBe(0);
    expect(allErrors()).toEqual([]);
  });

  test('says why the redrive of a letter has not been sent yet', async () => {
    const sends = [sendOf(1, 'redrive', 'due', new Date().toISOString(), 'queue billing has no consumer')];
    desk.state.letters = [
      { ...fakeLetter({ message_id: ID, sends_back: true }), ...ALIVE, state: 'waiting', cycle: 1, sends },
    ];
    const { page } = await desk.open({}, `/desk#letter=${ID}`);
    await page.locator('.message-state', { hasText: 'Waiting to be sent' }).waitFor();
    await page.locator('.attempt', { hasText: 'queue billing has no consumer' }).waitFor();
  });

  test('shows changes by others in an open letter', async () => {
    const dead = fakeLetter({ message_id: ID });
    desk.state.letters = [dead];
    const { page, allErrors } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByText('Attempts exhausted').waitFor();
    const { reason, error_kind, error_message, cycle, attempt } = dead;
    const before = { reason, error_kind, error_message, cycle, attempt };
    const at = new Date().toISOString();
    const redriven = { at, actor: 'bea', action: 'redriven' as const, operation_id: null, comment: null };
    const history = [{ ...redriven, before, body_before: null, body_after: null }];
    const alive: MadeUpLetter = { ...dead, ...ALIVE, state: 'waiting', cycle: 1, attempt: 0, history };
    desk.state.letters = [alive];
    await letter.locator('.message-state', { hasText: 'Waiting' }).waitFor();
    // Outdated details disappear, and there are no actions.
    expect(await letter.locator('.message-reason, .letter-why, .letter-actions').count()).toBe(0);
    desk.state.letters = [{ ...alive, state: 'stored', attempt: 1, title: null, died_at: null, body: null }];
    await letter.locator('.message-state', { hasText: 'Stored' }).waitFor();
    expect(await letter.locator('.is-unread, #letter-body').count()).toBe(0);
    expect(await letter.locator('dt', { hasText: 'Died' }).count()).toBe(0);
    await letter.getByText('bea').waitFor();
    expect(await letter.locator('.attempt[data-record=recorded]').count()).toBe(5);
    await expectAccessible(page);
    expect(allErrors()).toEqual([]);
  });

  test('keeps focus, scroll positions, open sections and selected text when an open letter changes', async () => {
    const dead = fakeLetter({ message_id: ID, error_message: 'a long error\n'.repeat(400) });
    desk.state.letters = [dead];
    const { page, allErrors } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByText('Body', { exact: true }).click();
    await page.evaluate(`(() => {
      const error = document.querySelector('.letter-message');
      error.focus();
      error.scrollTop = 100;
      document.querySelector('dialog[open] .dialog-body').scrollTop = 60;
      getSelection().selectAllChildren(document.querySelector('#letter-body code'));
    })()`);
    const place = () =>
      page.evaluate(`[document.activeElement.className, document.activeElement.scrollTop,
        document.querySelector('dialog[open] .dialog-body').scrollTop, document.querySelector('#letter-body').open,
        getSelection().toString().includes('White mug')]`);
    const before = await place();
    expect(before).toEqual(['letter-message', 100, 60, true, true]);
    // It was redriven and is waiting for its second attempt.
    const timeline = [...dead.timeline, attemptOf(1, 1, 'retrying', new Date().toISOString(), dead.error_message)];
    desk.state.letters = [{ ...dead, state: 'waiting', cycle: 1, attempt: 1, reason: null, timeline }];
    await pollNow(page);
    await letter.locator('.message-state', { hasText: 'Waiting' }).waitFor();
    expect(await letter.locator('.attempt').count()).toBe(6);
    expect(await letter.getByRole('button', { name: 'Discard' }).count()).toBe(0);
    expect(await place()).toEqual(before);
    await expectAccessible(page);
    expect(allErrors()).toEqual([]);
  });

  test('updates only the changed parts of an open letter', async () => {
    const dead = fakeLetter({ message_id: ID });
    desk.state.letters = [dead];
    const { page } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByText('Timeline', { exact: true }).waitFor();
    await page.evaluate(`(() => {
      window.drawn = [];
      new MutationObserver((records) => window.drawn.push(...records.map(({ target }) => target.nodeName)))
        .observe(document.querySelector('dialog[open] .dialog-body'), { subtree: true, childList: true, attributes: true, characterData: true });
    })()`);
    await Promise.all([
      page.waitForResponse((answer) => answer.url().endsWith(ID)).then((answer) => answer.finished()),
      pollNow(page),
    ]);
    dead.title = 'Blue mug';
    await pollNow(page);
    await letter.getByText('Blue mug', { exact: true }).waitFor();
    expect(await page.evaluate('window.drawn')).toEqual(['#text']);
  });

  test('moves the focus to the title if the focused element disappears', async () => {
    desk.state.letters = [fakeLetter({ message_id: ID })];
    const { page, allErrors } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'ana', 'right');
    const focused = () => page.evaluate<string>('document.activeElement.textContent');
    const discard = letter.locator('button[data-key=discard]:not([aria-disabled])');
    await discard.focus();
    await page.keyboard.press('Enter');
    await page.getByRole('dialog', { name: 'Discard dead letters' }).getByText('1 will be discarded.').waitFor();
    await page.getByRole('textbox', { name: 'Reason' }).fill('a test order');
    await page.getByRole('button', { name: 'Discard 1' }).press('Enter');
    await letter.getByRole('button', { name: 'Restore' }).waitFor();
    expect(await focused()).toBe('Dead letter');
    // Someone else restores it in the meantime, so the button that had the focus is gone.
    await letter.getByRole('button', { name: 'Restore' }).press('Enter');
    const restore = page.getByRole('dialog', { name: 'Restore discarded messages' });
    await restore.waitFor();
    for (const each of desk.state.letters) each.state = 'dead';
    await letter.locator('button[data-key=discard]').waitFor();
    await page.keyboard.press('Escape');
    await restore.waitFor({ state: 'detached' });
    await eventually(async () => expect(await focused()).toBe('Dead letter'));
    expect(allErrors()).toEqual([]);
  });

  test.each([
    [
      'en-US',
      'Dead letter',
      /^Showing data as of .* Update failed: The destination database is unavailable\..* Retrying automatically\.$/,
    ],
    [
      'pt-BR',
      pt('state.dead'),
      /^Dados de .*: O banco de dados de destino está indisponível\..* A página continua tentando\.$/,
    ],
  ])('shows how old the details are while the API is unavailable, in %s', async (locale, title, said) => {
    desk.state.letters = [fakeLetter({ message_id: ID })];
    const { page } = await desk.open({ locale }, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: title });
    const stale = letter.locator('#message-stale');
    await letter.locator('.message-title').waitFor();
    expect(await stale.count()).toBe(0);
    await letter.locator('.letter-message').focus();
    desk.state.isAway = true;
    await pollNow(page);
    await stale.filter({ hasText: said }).waitFor();
    expect(await letter.locator('.message-title').innerText()).toBe('White mug');
    await expectAccessible(page);
    desk.state.isAway = false;
    await stale.waitFor({ state: 'detached' });
    expect(await page.evaluate('document.activeElement.className')).toBe('letter-message');
  });

  test('says that an open letter no longer exists', async () => {
    desk.state.letters = [fakeLetter({ message_id: ID })];
    const { page } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.locator('.message-title').waitFor();
    desk.state.letters = [];
    await pollNow(page);
    await letter.locator('#message-stale', { hasText: /Update failed: There is no such message\. Retrying/ }).waitFor();
    expect(await letter.locator('.message-title').innerText()).toBe('White mug');
  });
});
