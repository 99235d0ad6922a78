import { randomUUID } from 'node:crypto';
import fc from 'fast-check';
import { cancelIn, defineKind, sendIn, Type } from 'order-ingestion';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { idsOfKey } from '../../messages/outgoing.ts';
import { readReceivedBalance } from '../../db/destination/totals.ts';
import { inTransaction, rowsOf } from '../../db/pool.ts';
import { openEndput } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';

const { pool } = await openEndput();
await pool.query(`insert into kinds values ('note', 'notes', false)`);

const kindOf = (name: string) =>
  defineKind({
    name,
    data: Type.Object({ key: Type.String(), text: Type.String() }),
    title: ({ text }) => text,
    group: ({ text }) => text,
    handle: () => undefined,
  });
const KINDS = { note: kindOf('note'), unregistered: kindOf('unregistered') };
const LANES = { note: 'notes', unregistered: '?unregistered' };
const LEVELS = ['read committed', 'repeatable read', 'serializable'];
const keyOf = ({ key }: { key: string }) => key;
const idOf = (key: string, kind: keyof typeof KINDS = 'note') => idsOfKey(KINDS[kind].name, key).id;

async function clear() {
  await pool.query('delete from messages; delete from arrivals; delete from commands; delete from received_totals');
}
beforeEach(clear);

async function begin(level = 'read committed') {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(`begin isolation level ${level}; select 1`);
  return client;
}

function send(client: Parameters<typeof sendIn>[0], keys: string[], text: string) {
  const list = keys.map((key) => ({ key, text }));
  return sendIn(client, KINDS.note, list, { key: keyOf });
}

/** Returns keys in the order of their IDs. */
const ascending = (length: number) =>
  Array.from({ length }, (_, n) => String(n)).sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1));

const BLOCKED = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
const untilBlocked = (count: number) => eventually(async () => expect(await rowsOf(pool, BLOCKED)).toHaveLength(count));
const TEXT = `convert_from(body, 'utf8')::json #>> '{data,text}'`;
const readEntries = () =>
  rowsOf<{ id: string; text: string }>(
    pool,
    `select message_id as id, a.lane, at > now() as "isLater", ${TEXT} as text
       from arrivals a join messages using (message_id) left join message_bodies using (message_id) where state = 'waiting' order by n`,
  );

/** Applies sends and cancels one at a time. */
class Model {
  messages = new Map<string, { state: string; text: string }>();
  entries: { id: string; lane: string; isLater: boolean }[] = [];
  uncommitted: Model['entries'] = [];
  duplicates = 0;

  send(id: string, text: string, lane: string, isLater: boolean) {
    if (this.messages.has(id) && this.messages.get(id)?.state !== 'discarded') {
      this.duplicates += 1;
      return;
    }
    this.messages.set(id, { state: 'waiting', text });
    // The timed entry of a canceled message stays until it is due.
    this.entries = this.entries.filter((entry) => entry.id !== id || entry.isLater);
    this.uncommitted.push({ id, lane, isLater });
  }

  end(id: string, state: string) {
    const message = this.messages.get(id);
    if (message?.state === 'waiting') message.state = state;
    this.uncommitted = this.uncommitted.filter((entry) => entry.id !== id);
  }

  commit() {
    this.entries.push(...this.uncommitted.splice(0));
  }
}

async function expectSameAs({ messages, entries, duplicates }: Model) {
  const rows = `select message_id as id, state, title, group_key, ${TEXT} as text from messages full join message_bodies using (message_id) order by 1`;
  expect(await rowsOf(pool, rows)).toEqual(
    [...messages]
      .map(([id, { state, text }]) => ({ id, state, text, title: text, group_key: text }))
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
  );
  expect(await readEntries()).toMatchObject(entries.filter(({ id }) => messages.get(id)?.state === 'waiting'));
  const waiting = [...messages.values()].filter(({ state }) => state === 'waiting').length;
  if (messages.size > 0)
    expect(await readReceivedBalance(pool, [])).toMatchObject([{ received: messages.size, waiting, duplicates }]);
  expect(await rowsOf(pool, 'table sends')).toEqual([]);
}

test('any mix of arrays and cancels has the effect of handling one message at a time', async () => {
  const key = fc.constantFrom('a', 'b', 'c', 'd');
  const call = fc.record({
    action: fc.constantFrom('send', 'send', 'cancel', 'cancel', 'send without keys'),
    kind: fc.constantFrom('note', 'note', 'unregistered'),
    keys: fc.array(key, { minLength: 1, maxLength: 5 }),
    suffix: fc.constantFrom('', ' "é😀\\'),
    isLater: fc.boolean(),
  });
  const transaction = fc.record({
    level: fc.constantFrom(...LEVELS),
    constraints: fc.constantFrom('deferred', 'immediate'),
    calls: fc.array(call, { maxLength: 8 }),
    stored: fc.option(key, { freq: 2 }),
  });
  const property = fc.asyncProperty(fc.array(transaction, { minLength: 1, maxLength: 4 }), async (transactions) => {
    await clear();
    const model = new Model();
    for (const { level, constraints, calls, stored } of transactions) {
      await inTransaction(pool, async (client) => {
        await client.query(`set transaction isolation level ${level}; set constraints all ${constraints}`);
        for (const { action, kind, keys, suffix, isLater } of calls) {
          if (action === 'cancel') {
            for (const id of keys.map((key) => idOf(key, kind))) {
              await cancelIn(client, id);
              model.end(id, 'discarded');
            }
            continue;
          }
          const list = keys.map((key) => ({ key, text: randomUUID() + suffix }));
          const options = { key: action === 'send' ? keyOf : undefined, ...(isLater && { delay: '1h' as const }) };
          const ids = await sendIn(client, KINDS[kind], list, options);
          for (const [n, id] of ids.entries()) model.send(id, list[n]?.text ?? '', LANES[kind], isLater);
        }
      });
      model.commit();
      await expectSameAs(model);
      if (stored === null) continue;
      const store = `update messages set state = 'stored', due_at = null where message_id = $1 and state = 'waiting'`;
      await pool.query(store, [idOf(stored)]);
      model.end(idOf(stored), 'stored');
    }
  });
  await fc.assert(property, { numRuns: 60 });
});

test('concurrent arrays with overlapping keys create each message once, in the order of the array that wins it', async () => {
  const keys = ascending(300);
  for (const id of await send(
    pool,
    keys.filter((_, n) => n % 20 === 7),
    'canceled',
  ))
    await cancelIn(pool, id);
  const lists = [keys, ...fc.sample(fc.shuffledSubarray(keys, { minLength: 200 }), 3)];
  const blocker = await begin();
  await send(blocker, keys.slice(100, 210), 'rolled back');
  await blocker.query('set constraints all immediate');
  const sent = Promise.all(lists.map((list, n) => send(pool, list, String(n))));
  await untilBlocked(lists.length);
  await blocker.query('rollback');
  const ids = await sent;

  const entries = await readEntries();
  expect(entries.map(({ id }) => id).sort()).toEqual(ids[0]);
  for (const [n, own] of ids.entries()) {
    const won = entries.filter(({ text }) => text === String(n)).map(({ id }) => id);
    expect(won).toEqual(own.filter((id) => won.includes(id)));
  }
  const mixedUp = `select from messages left join message_bodies using (message_id) where title is distinct from ${TEXT}`;
  expect(await rowsOf(pool, mixedUp)).toEqual([]);
  expect(await readReceivedBalance(pool, [])).toMatchObject([
    { received: 300, waiting: 300, duplicates: lists.flat().length - 300 },
  ]);
});

test('a commit that waits for a key has neither locked nor judged the higher IDs', async () => {
  const [low = '', contested = '', reused = '', canceled = '', settling = ''] = ascending(5);
  await send(pool, [reused, canceled], 'old');
  await cancelIn(pool, idOf(reused));
  const [blocker, sender, consumer] = [await begin(), await begin(), await begin()];
  await send(blocker, [contested], 'blocker');
  await blocker.query('set constraints all immediate');
  await cancelIn(sender, idOf(canceled));
  await send(sender, [settling, reused, contested, low], 'sender');
  const commit = sender.query('commit');
  await untilBlocked(1);

  expect(await rowsOf(pool, 'select from messages for update skip locked')).toHaveLength(2);
  await send(pool, [settling], 'other');
  await consumer.query('update messages set attempt = 1 where message_id = $1', [idOf(settling)]);
  await blocker.query('commit');
  await commit;
  expect(await readEntries()).toMatchObject([
    { id: idOf(contested), text: 'blocker' },
    { id: idOf(settling), text: 'other' },
    { id: idOf(reused), text: 'sender' },
    { id: idOf(low), text: 'sender' },
  ]);
});

test.each(LEVELS.slice(1))('a %s transaction fails if its snapshot hides a key of its array', async (level) => {
  const client = await begin(level);
  await send(pool, ['b'], 'first');
  await send(client, ['a', 'b', 'c'], 'second');
  await expect(client.query('commit')).rejects.toThrow('could not serialize');
  expect(await readEntries()).toMatchObject([{ text: 'first' }]);
});

test('a transaction with immediate constraints still takes its keys only at the commit', async () => {
  const client = await begin();
  await client.query('set constraints all immediate');
  await send(client, ascending(100), 'new');
  expect(await rowsOf(client, 'table messages')).toEqual([]);
  await client.query('commit');
  expect(await readEntries()).toHaveLength(100);
});

test('one statement inserts an array, even with a cancel and a reused key in the middle', async () => {
  const keys = ascending(100);
  const ids = await send(pool, keys.slice(50, 51), 'old');
  await inTransaction(pool, async (client) => {
    for (const id of ids) await cancelIn(client, id);
    await send(client, keys, 'new');
  });
  expect(await readEntries()).toHaveLength(100);
  expect(await rowsOf(pool, 'select distinct cmin::text from messages where revision = 0')).toHaveLength(1);
});
