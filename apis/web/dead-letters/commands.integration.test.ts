import { randomUUID } from 'node:crypto';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { receive } from '../../../db/destination/messages/receive.ts';
import { receivedMessageOf, decodeJson } from '../../../messages/incoming.ts';
import { defineKind } from '../../../messages/define-kind.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { installedBroker, messagesIn } from '../../../test/harness/vhosts.ts';
import { ErrorAnswer } from '../../http/errors.ts';
import { registerCommands } from './commands.ts';
import { DryRunAnswer } from './dry-run.ts';
import { bodyOf, createDeskWithLetters, kinds, openGuard, serve } from './letters.fixture.ts';
import { Operation } from './operation-view.ts';
import { OperationMessagePage, OperationPage, registerOperations } from './operations.ts';

async function setUp(
  known = kinds,
  masking = { isDone: () => Promise.resolve(true), requireDone: () => Promise.resolve() },
) {
  const desk = await createDeskWithLetters(installedBroker());
  onTestFinished(() => desk.stop());
  const { app, ask } = await serve((server) => {
    registerCommands(server, { kinds: known, deskPool: desk.pool, guard: openGuard });
    registerOperations(server, { kinds: known, pool: desk.pool, guard: openGuard, masking });
  });
  const refused = async (status: number, code: string, url: string, payload?: object) => {
    const { code: said, message } = await ask(ErrorAnswer, status, 'POST', url, payload);
    expect(said, message).toBe(code);
    return message;
  };
  return { desk, app, ask, refused };
}

const LETTERS = '/v0/dead-letters';

test('an operation can be started, read, paused, resumed and cancelled, and is in the audit table', async () => {
  const { desk, ask, refused } = await setUp();
  const ids = await desk.addLetters(3);
  const all = { selection: { filter: { reason: 'attempts_exhausted', died_from: '2020-01-01T00:00:00Z' } } };
  expect(await ask(DryRunAnswer, 200, 'POST', `${LETTERS}/redrive`, { ...all, dry_run: true })).toMatchObject({
    count: 3,
    sources: [{ source: 'system_1', count: 3 }],
    causes: [{ cause: 'the shop is closed', count: 3 }],
  });
  expect(await ask(OperationPage, 200, 'GET', '/v0/operations')).toEqual({ operations: [], next: null });

  const redrive = await ask(Operation, 202, 'POST', `${LETTERS}/redrive`, {
    ...all,
    rate: 5,
    canary: {},
    comment: 'try',
  });
  expect(redrive).toMatchObject({
    ...{ kind: 'redrive', state: 'running', actor: 'ada', comment: 'try', rate: 5 },
    filter: { reason: 'attempts_exhausted', died_from: '2020-01-01T00:00:00.000Z' },
    canary: { max_dead_share: 0, step: 1 },
    messages: { total: 3, waiting: 3, sent: 0 },
  });
  const own = `/v0/operations/${redrive.id}`;
  expect(await ask(Operation, 200, 'POST', `${own}/pause`)).toMatchObject({ state: 'paused' });
  expect(await refused(409, 'OPERATION_STATE', `${own}/pause`)).toContain('is paused');
  expect(await ask(Operation, 200, 'POST', `${own}/resume`)).toMatchObject({ state: 'running' });
  expect(await ask(Operation, 200, 'POST', `${own}/cancel`)).toMatchObject({ state: 'cancelled' });
  await refused(409, 'OPERATION_STATE', `${own}/resume`);
  await refused(404, 'OPERATION_UNKNOWN', `/v0/operations/${randomUUID()}/pause`);

  const discard = await ask(Operation, 202, 'POST', `${LETTERS}/discard`, {
    selection: { message_ids: [ids[0]?.toUpperCase() ?? ''] },
    reason: 'test data',
  });
  expect(discard).toMatchObject({ kind: 'discard', comment: 'test data', filter: null, messages: { total: 1 } });
  desk.start();
  await eventually(async () => {
    const operation = await ask(Operation, 200, 'GET', `/v0/operations/${discard.id}`);
    expect(operation).toMatchObject({ state: 'done', messages: { sent: 1, waiting: 0, skipped: 0 } });
  });
  const rebuild = await ask(Operation, 202, 'POST', `${LETTERS}/rebuild`);
  await eventually(async () => {
    expect((await ask(Operation, 200, 'GET', `/v0/operations/${rebuild.id}`)).state).toBe('done');
  });
  expect(await messagesIn(desk.vhost.url, 'dlq_queue')).toBe(2);

  const first = await ask(OperationPage, 200, 'GET', '/v0/operations?limit=2');
  expect(first.operations.map(({ id }) => id)).toEqual([rebuild.id, discard.id]);
  const second = await ask(OperationPage, 200, 'GET', `/v0/operations?after=${encodeURIComponent(first.next ?? '')}`);
  expect(second).toMatchObject({ operations: [{ id: redrive.id }], next: null });
  // The discard selected its letter by ID.
  expect(discard.kinds).toEqual(['order']);
  expect((await ask(OperationPage, 200, 'GET', '/v0/operations?kind=order')).operations).toHaveLength(3);
  expect((await ask(OperationPage, 200, 'GET', '/v0/operations?kind=invoice')).operations).toEqual([]);
  expect(await desk.query('select actor, action from audit order by id')).toEqual(
    ['redrive', 'pause', 'resume', 'cancel', 'discard', 'rebuild'].map((action) => ({ actor: 'ada', action })),
  );
});

test('an operation with a filter by kind leaves the letters of other kinds alone', async () => {
  const { desk, ask, refused } = await setUp();
  const [invoice] = await desk.addLetters(3);
  await desk.query(`update messages set kind = 'invoice' where message_id = $1`, [invoice]);
  const discard = (filter: object, dry_run = false) => ({ selection: { filter }, reason: 'paid', dry_run });
  expect((await ask(DryRunAnswer, 200, 'POST', `${LETTERS}/discard`, discard({}, true))).kinds).toEqual([
    { kind: 'invoice', count: 1, sends_back: false },
    { kind: 'order', count: 2, sends_back: false },
  ]);
  const mistake = await refused(400, 'INVALID_REQUEST', `${LETTERS}/discard`, discard({ type: 'invoice' }));
  expect(mistake).toMatch(/^body "selection.filter": "type" is not known here, only state, source, kind, [^;]*$/);
  for (const selection of [{}, { filter: {}, message_ids: [invoice] }])
    await refused(400, 'INVALID_REQUEST', `${LETTERS}/discard`, { selection, reason: 'paid' });
  const { id, filter } = await ask(Operation, 202, 'POST', `${LETTERS}/discard`, discard({ kind: 'invoice' }));
  expect(filter).toEqual({ kind: 'invoice' });
  desk.start();
  await eventually(async () => expect((await ask(Operation, 200, 'GET', `/v0/operations/${id}`)).state).toBe('done'));
  expect(await desk.query(`select message_id from messages where state = 'discarded'`)).toEqual([
    { message_id: invoice },
  ]);
});

test('an operation reports why its canary stopped it, and the outcome of each message', async () => {
  const { desk, ask } = await setUp();
  const ids = await desk.addLetters(14);
  const redrive = await ask(Operation, 202, 'POST', `${LETTERS}/redrive`, {
    selection: { filter: {} },
    canary: { max_dead_share: 0.1 },
  });
  const own = `/v0/operations/${redrive.id}`;
  const sent = (count: number) =>
    eventually(async () => expect((await ask(Operation, 200, 'GET', own)).messages.sent).toBe(count));
  const messages = (query = '') => ask(OperationMessagePage, 200, 'GET', `${own}/messages${query}`);
  expect(await messages()).toEqual({ messages: [], next: null });
  desk.start();
  await sent(1);
  await desk.settle(ids.slice(0, 1), 'stored');
  await sent(11);
  await desk.settle(ids.slice(1, 8), 'stored');
  await desk.settle(ids.slice(8, 9), 'dead', 'out of stock');
  const states = new Map((await messages()).messages.map((one) => [one.message_id, one.state]));
  expect(ids.map((id) => states.get(id))).toEqual([
    ...Array.from({ length: 8 }, () => 'stored'),
    ...['dead_again', 'sent', 'sent', undefined, undefined, undefined],
  ]);
  await desk.settle(ids.slice(9, 11), 'dead', 'no 5 is broken');
  await eventually(async () =>
    expect(await ask(Operation, 200, 'GET', own)).toMatchObject({
      state: 'stopped',
      stopped_by: { sent: 10, dead_again: 3, error: 'no 5 is broken' },
      messages: { total: 14, waiting: 3, sent: 11, stored: 8, dead_again: 3, skipped: 0 },
    }),
  );

  const first = await messages('?state=dead_again&limit=2');
  const second = await messages(`?state=dead_again&limit=2&after=${first.next ?? ''}`);
  expect(second.next).toBeNull();
  const again = [...first.messages, ...second.messages];
  expect(again.map((one) => one.message_id)).toEqual(ids.slice(8, 11).sort());
  // The failure before the redrive, not the new one.
  expect(again[0]).toMatchObject({ cycle: 0, attempt: 5, error_message: 'the shop is closed' });
  expect(Date.parse(again[0]?.acted_at ?? '')).toBeGreaterThanOrEqual(Date.parse(redrive.started_at));
  expect((await messages('?state=marked')).messages).toEqual([]);
  expect(await ask(Operation, 200, 'POST', `${own}/resume`)).toMatchObject({ state: 'running', stopped_by: null });

  const wrong = async (status: number, code: string, url: string) =>
    expect((await ask(ErrorAnswer, status, 'GET', url)).code).toBe(code);
  await wrong(400, 'INVALID_REQUEST', `${own}/messages?state=lost`);
  await wrong(400, 'INVALID_REQUEST', `${own}/messages?after=x`);
  await wrong(404, 'OPERATION_UNKNOWN', `/v0/operations/${randomUUID()}/messages`);
  await wrong(404, 'OPERATION_UNKNOWN', `/v0/operations/${randomUUID()}`);
});

test('an impossible command is refused with the reason and changes nothing', async () => {
  const { desk, ask, refused } = await setUp();
  const [id = ''] = await desk.addLetters(1);
  const one = { selection: { message_ids: [id] } };
  expect(await refused(409, 'LETTER_STATE', `${LETTERS}/restore`, one)).toContain('these are dead');
  await refused(404, 'LETTER_UNKNOWN', `${LETTERS}/redrive`, { selection: { message_ids: [randomUUID()] } });
  await refused(400, 'NOTHING_SELECTED', `${LETTERS}/redrive`, { selection: { filter: { source: 'nobody' } } });
  // A command rejects the same times as a list.
  for (const died_from of ['soon', '5', '2026-01-01T00:00:00', 'Jan 1 2026'])
    await refused(400, 'INVALID_REQUEST', `${LETTERS}/redrive`, { selection: { filter: { died_from } } });
  await refused(400, 'INVALID_REQUEST', `${LETTERS}/discard`, { ...one, reason: ' ' });
  // PostgreSQL cannot store these.
  for (const text of ['a\0b', 'half of \ud83d', '\udc4d']) {
    const said = await Promise.all([
      refused(400, 'INVALID_REQUEST', `${LETTERS}/redrive`, { ...one, comment: text }),
      refused(400, 'INVALID_REQUEST', `${LETTERS}/discard`, { ...one, reason: text }),
      refused(400, 'INVALID_REQUEST', `${LETTERS}/restore`, { ...one, comment: text }),
      refused(400, 'INVALID_REQUEST', `${LETTERS}/${id}/edit`, { body: bodyOf(id), cycle: 0, comment: text }),
      refused(400, 'INVALID_REQUEST', `${LETTERS}/redrive`, { selection: { filter: { source: text } } }),
      refused(400, 'INVALID_REQUEST', `${LETTERS}/redrive`, { selection: { filter: { title: text } } }),
    ]);
    for (const message of said) expect(message).toMatch(/ Remove that character/);
  }
  const after = (at: string) => `/v0/operations?after=${encodeURIComponent(`${at}~${id}`)}`;
  for (const at of ['2026-02-31 00:00:00+00', '0000-01-01 00:00:00+00', '2026-01-01 00:00:00+99']) {
    const { code, message } = await ask(ErrorAnswer, 400, 'GET', after(at));
    expect([code, message]).toEqual(['INVALID_REQUEST', expect.stringContaining('Correct that value.')]);
  }
  expect(await ask(OperationPage, 200, 'GET', after('2026-01-01 00:00:00+00'))).toMatchObject({ operations: [] });
  expect(await desk.query('select from audit')).toEqual([]);
  expect(await desk.query('select from operations')).toEqual([]);
  // Complete surrogate pairs are stored.
  const kept = await ask(Operation, 202, 'POST', `${LETTERS}/redrive`, { ...one, comment: 'tea 🍵' });
  expect(kept.comment).toBe('tea 🍵');
});

test('a dry run is canceled in the database if its client disconnects', async () => {
  const { desk, app } = await setUp();
  await app.listen({ port: 0, host: '127.0.0.1' });
  const waiting = () =>
    desk.query(`select from pg_stat_activity where datname = current_database() and query like '%with fitting%'
                     and pid <> pg_backend_pid() and state = 'active'`);
  const locker = await desk.pool.connect();
  onTestFinished(() => locker.release());
  // The lock makes the query take as long as one with very many letters.
  await locker.query('begin; lock table messages in access exclusive mode');
  const giveUp = new AbortController();
  const asked = fetch(`http://127.0.0.1:${(app.server.address() as AddressInfo).port}${LETTERS}/redrive`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ selection: { filter: {} }, dry_run: true }),
    signal: giveUp.signal,
  });
  asked.catch(() => undefined);
  await eventually(async () => expect(await waiting()).toHaveLength(1));
  giveUp.abort();
  await eventually(async () => expect(await waiting()).toHaveLength(0));
  await locker.query('rollback');
});

test('an edit has to be valid for a consumer, and cannot store a row twice or assign the message to another row', async () => {
  const { desk, app, ask, refused } = await setUp();
  const [original = ''] = await desk.addLetters(1);
  const edit = (id: string, body: object, cycle = 0) => [`${LETTERS}/${id}/edit`, { body, cycle }] as const;
  const valid = bodyOf(original);
  expect(await refused(400, 'ORDER_INVALID', ...edit(original, bodyOf(original, '-1')))).toContain(
    'price "-1" is not a positive number',
  );
  expect(await refused(400, 'ORDER_INVALID', ...edit(original, bodyOf(randomUUID())))).toContain(
    'message_id has to stay',
  );
  await refused(400, 'ORDER_INVALID', ...edit(original, { ...valid, schema_version: 2 }));
  await refused(400, 'ORDER_INVALID', ...edit(original, bodyOf(original, '2.50', 'a\0b')));
  await refused(400, 'ORDER_INVALID', ...edit(original, { ...valid, more: 'x'.repeat(300_000) }));
  // Nested too deeply for `JSON.stringify`.
  const deep = JSON.stringify({ body: { ...valid, more: 0 }, cycle: 0 }).replace(
    '"more":0',
    `"more":${'['.repeat(10_000)}${']'.repeat(10_000)}`,
  );
  const nested = await app.inject({
    ...{ method: 'POST', url: `${LETTERS}/${original}/edit`, headers: { 'content-type': 'application/json' } },
    payload: deep,
  });
  expect(nested.json()).toMatchObject({ statusCode: 400, code: 'ORDER_INVALID' });
  expect(await refused(409, 'LETTER_CHANGED', ...edit(original, valid, 3))).toContain('is now at cycle 0');
  const stranger = randomUUID();
  await refused(404, 'LETTER_UNKNOWN', ...edit(stranger, bodyOf(stranger)));

  // A copy whose ID is the hash of its bytes.
  const [copy = ''] = await desk.addLetters(1, { body: () => Buffer.from(JSON.stringify(valid)) });
  expect(await refused(409, 'LETTER_IS_COPY', ...edit(copy, bodyOf(copy)))).toContain(original);
  // A message with a damaged ID whose row is already stored under the right one.
  const [stored = '', damaged = ''] = await desk.addLetters(2, {
    body: () => Buffer.from(JSON.stringify(bodyOf('damaged'))),
  });
  await desk.query(
    `update messages set state = 'waiting', cycle = 1, attempt = 0, died_at = null, due_at = now()
                     where message_id = $1`,
    [stored],
  );
  await desk.settle([stored], 'stored');
  expect(await refused(409, 'ORDER_STORED', ...edit(damaged, bodyOf(damaged)))).toContain(stored);
  expect(await refused(409, 'LETTER_STATE', ...edit(stored, bodyOf(stored)))).toContain('message is stored');
  await desk.query('delete from orders where message_id = $1', [stored]);

  const { origin, order } = bodyOf(damaged);
  for (const [what, moved] of [
    ['system', { origin: { ...origin, system: 'elsewhere' } }],
    ['source_id', { order: { ...order, id: 2 } }],
    ['created_at', { order: { ...order, created_at: '2026-01-02T00:00:00Z' } }],
  ] as const) {
    const message = await refused(400, 'ORDER_OF_ANOTHER_ROW', ...edit(damaged, { ...bodyOf(damaged), ...moved }));
    expect(message).toContain(`${what} has to stay`);
  }
  expect(await desk.query('select from operations')).toEqual([]);

  // If the message does not identify a valid row, an edit may add one.
  const [nameless = ''] = await desk.addLetters(1, {
    body: (id) => Buffer.from(JSON.stringify({ ...bodyOf(id), origin: { system: 'a\0b' }, order: { id: '1' } })),
  });
  for (const id of [damaged, nameless]) {
    const large = { ...bodyOf(id, '9.99'), message_id: id.toUpperCase(), more: 'x'.repeat(200_000) };
    expect(await ask(Operation, 202, 'POST', ...edit(id, large))).toMatchObject({
      kind: 'edit',
      messages: { total: 1 },
    });
  }
});

test('an edit of a large received message replaces its data, and keeps its source and metadata', async () => {
  const kind = defineKind({ name: 'payment', on: { paid: () => undefined } });
  const { desk, ask, refused } = await setUp(kindsOf(kind));
  const bytes = Buffer.alloc(300_000, '?');
  const metadata = { type: 'paid', headers: { note: 'a\0b' } };
  const dead = { reason: 'invalid_message', error: { kind: 'invalid_message', message: 'not JSON' } } as const;
  const arrival = receivedMessageOf({ kind, source: 'stripe', bytes, payload: decodeJson(bytes), metadata, dead });
  await receive(desk.pool, [arrival]);
  const { messageId: message_id } = arrival;
  const url = `${LETTERS}/${message_id}/edit`;
  await refused(400, 'ORDER_INVALID', url, { body: { message_id }, cycle: 0 });
  const body = { data: [1], origin: { system: 'elsewhere' }, received: { type: 'other' }, message_id };
  await ask(Operation, 202, 'POST', url, { body, cycle: 0 });
  expect(await desk.query(`select convert_from(body, 'UTF8') as text from operations`)).toEqual([
    { text: JSON.stringify({ message_id, origin: { system: 'stripe' }, data: [1], received: metadata }) },
  ]);
});

test('requests with the same idempotency key and body start one operation, even at the same time', async () => {
  const { desk, app } = await setUp();
  const ids = await desk.addLetters(2);
  async function discard(key: string, reason: string) {
    const [headers, payload] = [{ 'idempotency-key': key }, { selection: { message_ids: ids }, reason }];
    const answer = await app.inject({ method: 'POST', url: `${LETTERS}/discard`, headers, payload });
    expect(answer.statusCode).toBe(202);
    return answer.json<{ id: string }>().id;
  }
  const repeats = await Promise.all([1, 2, 3].map(() => discard('first', 'old')));
  expect(new Set(repeats).size).toBe(1);
  expect(new Set([...repeats, await discard('second', 'old'), await discard('first', 'wrong')]).size).toBe(3);
});

test('an operation can be paused while stored errors are being masked, but its answer does not quote the cause', async () => {
  let isMasked = true;
  const masking = { isDone: () => Promise.resolve(isMasked), requireDone: () => Promise.resolve() };
  const { desk, ask } = await setUp(kinds, masking);
  await desk.addLetters(3);
  const [filter] = await desk.query<{ cause_key: string }>('select cause_key from messages limit 1');
  // Without a consumer, the canary waits after its first letter.
  const { id } = await ask(Operation, 202, 'POST', `${LETTERS}/redrive`, { selection: { filter }, canary: {} });
  desk.start();
  await eventually(async () =>
    expect(await ask(Operation, 200, 'GET', `/v0/operations/${id}`)).toMatchObject({ cause: 'the shop is closed' }),
  );

  isMasked = false;
  const paused = await ask(Operation, 200, 'POST', `/v0/operations/${id}/pause`);
  expect(paused.state).toBe('paused');
  expect(JSON.stringify(paused)).not.toContain('shop');
});
