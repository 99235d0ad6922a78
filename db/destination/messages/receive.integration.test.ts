import { randomUUID } from 'node:crypto';
import Type from 'typebox';
import { expect, onTestFinished, test, vi } from 'vitest';
import { receivedMessageOf, decodeJson, type Incoming, placedMessageOf } from '../../../messages/incoming.ts';
import { defineKind } from '../../../messages/define-kind.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { readLetterGroups } from '../dead-letters/dead-letters.ts';
import { readMessages } from './messages.ts';
import { createReceiver, receive } from './receive.ts';
import { readReceivedBalance } from '../totals.ts';

const { pool } = await openEndput();
const kind = defineKind({ name: 'payment', on: { paid: () => undefined } });

/** Each test has a source of its own, and keys of its own. */
function openSource() {
  const source = randomUUID();
  const arrive = (key: string, more: Partial<Incoming> = {}, bytes = Buffer.from('{}')) =>
    receivedMessageOf({
      kind,
      source,
      key: source + key,
      bytes,
      payload: decodeJson(bytes),
      metadata: { type: 'paid' },
      ...more,
    });
  const counted = async () => (await readReceivedBalance(pool, [])).find((total) => total.source === source);
  return { source, arrive, counted };
}

test('the first message with a key is stored, and the others are counted', async () => {
  const { arrive, counted } = openSource();
  const first = arrive('a', {}, Buffer.from('"first"'));
  const batch = [first, arrive('a'), arrive('b', { metadata: { type: 'other' } }), arrive('b')];
  const receipts = [...(await receive(pool, batch)), ...(await receive(pool, [arrive('a')]))];
  expect(receipts.map(({ status }) => status)).toEqual(['new', 'duplicate', 'ignored', 'new', 'duplicate']);
  expect(receipts.map(({ needsTicket }) => needsTicket)).toEqual([true, false, false, true, false]);
  expect(await counted()).toMatchObject({ received: 2, duplicates: 2, ignored: 1 });
  const stored = (await readMessages(pool, [first.messageId])).get(first.messageId);
  expect(stored).toMatchObject({ state: 'waiting', attempt: 0 });
  expect(stored?.body()).toEqual(first.body());
});

test('ignored events are counted by type, for up to 100 types with any characters', async () => {
  const { arrive, counted } = openSource();
  const ignore = (types: string[]) =>
    receive(
      pool,
      types.map((type) => arrive('a', { metadata: { type } })),
    );
  await Promise.all([ignore(['payed', 'payed', '€\0']), ignore(['payed']), ignore(['paid'])]);
  await ignore(['payed']);
  expect((await counted())?.ignoredTypes).toEqual({ payed: 4, '\\u20ac\\u0000': 1 });
  await ignore(Array.from({ length: 300 }, (_, n) => `user.${n}`));
  const book = await counted();
  expect(book).toMatchObject({ ignored: 305, ignoredTypes: { payed: 4 } });
  expect(Object.keys(book?.ignoredTypes ?? {})).toHaveLength(100);
});

test('a key is recognized after its kind was renamed', async () => {
  const { arrive } = openSource();
  const [before] = await receive(pool, [arrive('a')]);
  const renamed = { ...kind, name: 'invoice', aliases: ['payment'] };
  expect(await receive(pool, [arrive('a', { kind: renamed })])).toEqual([
    { messageId: before?.messageId, status: 'duplicate', needsTicket: false },
  ]);
});

test('a redelivery needs another ticket as long as its message has had no attempt', async () => {
  const { arrive } = openSource();
  const [, attempted] = await receive(pool, [arrive('a'), arrive('b')]);
  await pool.query('update messages set attempt = 1 where message_id = $1', [attempted?.messageId]);
  const again = ['a', 'a', 'b'].map((key) => arrive(key, { redelivered: true }));
  expect((await receive(pool, again)).map(({ needsTicket }) => needsTicket)).toEqual([true, false, false]);
});

test('dead letters are grouped by cause, whatever characters their errors have', async () => {
  const { source, arrive } = openSource();
  const letters = [1, 2].map((n) => {
    const error = { kind: 'transient', message: `no account ${n}\0`, stack: '\0\ud83d' } as const;
    return arrive(String(n), { dead: { reason: 'attempts_exhausted', error }, metadata: { type: 'other' } });
  });
  expect(await receive(pool, letters)).toMatchObject(Array(2).fill({ status: 'new', needsTicket: false }));
  expect(await readLetterGroups(pool, { scope: null, filter: { source } }, 10, undefined)).toMatchObject([
    { cause: 'no account #', letters: 2, example: { title: 'payment other' } },
  ]);
});

test('a message that the destination refuses does not fail its neighbors', async () => {
  const { arrive, counted } = openSource();
  const batch = [arrive('a'), arrive('b'), arrive('c', { traceparent: '\0' }), arrive('d'), arrive('a')];
  const receipts = await receive(pool, batch);
  expect(receipts.map(({ status }) => status)).toEqual(['new', 'new', 'refused', 'new', 'duplicate']);
  expect(await counted()).toMatchObject({ received: 3, duplicates: 1 });
});

test('processes that receive the same messages in different orders store each once', async () => {
  const { arrive, counted } = openSource();
  const batch = Array.from({ length: 500 }, (_, n) => arrive(String(n)));
  const orders = [batch, batch.toReversed(), batch, batch.toReversed()];
  const receipts = (await Promise.all(orders.map((order) => receive(pool, order)))).flat();
  expect(receipts.filter(({ status }) => status === 'new')).toHaveLength(500);
  expect(await counted()).toMatchObject({ received: 500, duplicates: 1_500 });
});

test('requests that arrive together share a transaction', async () => {
  const { source, arrive } = openSource();
  const receiveOne = createReceiver(pool);
  const arrivals = Array.from({ length: 100 }, (_, n) => arrive(String(n)));
  const receipts = await Promise.all(arrivals.map(receiveOne));
  expect(receipts.map(({ messageId }) => messageId)).toEqual(arrivals.map(({ messageId }) => messageId));
  const { rows } = await pool.query('select distinct xmin::text from messages where source = $1', [source]);
  expect(rows).toHaveLength(1);
});

test('when a batch fails, only as many messages keep waiting as fit into the next one', async () => {
  const { arrive } = openSource();
  const query = vi.spyOn(pool, 'query').mockRejectedValueOnce(new Error('timeout'));
  onTestFinished(() => query.mockRestore());
  const large = Buffer.from(`"${'x'.repeat(9_000_000)}"`);
  const arrivals = ['a', 'b', 'c'].map((key) => arrive(key, {}, large));
  const results = await Promise.allSettled(arrivals.map(createReceiver(pool)));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled']);
});

test('messages join the line in the order of their batch, and those without a valid group or time get no place', async () => {
  const account = defineKind({
    name: 'account',
    data: Type.Object({ id: Type.String(), wait: Type.Optional(Type.String()) }),
    group: ({ id }) => id,
    later: ({ wait }) => (wait === undefined ? undefined : { delay: wait }),
    handle: () => undefined,
  });
  const lanes = lanesOf(kindsOf(kind, account));
  const arrive = (data: object) =>
    placedMessageOf(
      { kind: account, source: 'placed', key: randomUUID(), bytes: Buffer.alloc(0), payload: { data }, metadata: {} },
      lanes,
    );
  const ordered = Array.from({ length: 20 }, (_, n) => arrive({ id: `a${n % 3}` }));
  const others = [arrive({ id: 'b', wait: '1d' }), arrive({ id: '' }), arrive({ id: 'c', wait: 'soon' })];
  const receipts = await receive(pool, [...ordered, ...others, ...ordered]);
  expect(receipts.slice(19, 24).map(({ needsTicket }) => needsTicket)).toEqual([true, false, true, false, false]);

  const { rows } = await pool.query(
    `select message_id, m.lane, group_key, at > now() + interval '23 h' and at = due_at as is_later
       from ingestion.arrivals a join ingestion.messages m using (message_id) order by n`,
  );
  expect(rows).toEqual([
    ...ordered.map(({ messageId }, n) => ({
      message_id: messageId,
      lane: 'account',
      group_key: `a${n % 3}`,
      is_later: false,
    })),
    { message_id: others[0]?.messageId, lane: 'account', group_key: 'b', is_later: true },
  ]);
  const failed = others[2]?.messageId ?? '';
  expect((await readMessages(pool, [failed])).get(failed)?.error?.message).toMatch(
    /^the function later has failed: delay must be/,
  );
});
