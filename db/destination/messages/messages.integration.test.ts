import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { dead, stored, waiting } from '../../../test/harness/settlements.ts';
import { createPool } from '../../pool.ts';
import type { Attempt, KeptMessage } from '../../../messages/message.ts';
import { insertAllWaiting } from './accept.ts';
import { prepareDestination } from '../prepare.ts';
import { expectCrash, takeCrashBack } from './crashes.ts';
import { forgetBodies } from './bodies.ts';
import { readMessages, sweepOverdue } from './messages.ts';
import { settle } from './settle.ts';

const dueIn = (message: KeptMessage | undefined) => (message?.dueAt?.getTime() ?? NaN) - Date.now();
const logger = pino({ level: 'silent' });
const { pool, url } = await openEndput();

const standing = async (id: string) => {
  const row = (await readMessages(pool, [id])).get(id);
  return row && { state: row.state, cycle: row.cycle, attempt: row.attempt };
};
/** True if the message was at the position at which the attempt started. */
const moves = async (settlement: Attempt) => (await settle(pool, [settlement])).length === 1;

test.each([
  ['counts from the end of the attempt', 200, 9_800],
  ['is whole if the clock has jumped ahead', 3_600_000, 10_000],
  ['is whole if the clock was set back', -3_600_000, 10_000],
])('a delay %s', async (_what, ago, left) => {
  vi.setSystemTime(Date.now());
  onTestFinished(() => void vi.useRealTimers());
  const messageId = randomUUID();
  for (const at of [undefined, { cycle: 0, attempt: 1 }]) {
    const attempt = waiting({ messageId, delay: 10_000, ...(at && { at }) });
    expect(await moves({ ...attempt, endedAt: new Date(Date.now() - ago) })).toBe(true);
    const { rows } = await pool.query<{ left: number }>(
      'select extract(epoch from due_at - changed_at)::float8 * 1000 as left from messages where message_id = $1',
      [messageId],
    );
    expect(rows[0]?.left).toBeCloseTo(left, -1);
  }
});

test('an attempt is settled only from the current position of its message, and only once', async () => {
  const messageId = randomUUID();
  expect(await moves(waiting({ messageId, at: { cycle: 0, attempt: 0 } }))).toBe(false);
  expect(await moves(waiting({ messageId }))).toBe(true);
  for (const wrong of [undefined, { cycle: 0, attempt: 0 }, { cycle: 0, attempt: 2 }, { cycle: 1, attempt: 1 }]) {
    for (const settlement of [waiting, dead, stored]) {
      expect(await moves(settlement({ messageId, ...(wrong && { at: wrong }) }))).toBe(false);
    }
  }
  expect(await standing(messageId)).toEqual({ state: 'waiting', cycle: 0, attempt: 1 });
  expect(await moves(dead({ messageId, at: { cycle: 0, attempt: 1 } }))).toBe(true);
  for (const attempt of [1, 2]) expect(await moves(stored({ messageId, at: { cycle: 0, attempt } }))).toBe(false);
  expect(await standing(messageId)).toEqual({ state: 'dead', cycle: 0, attempt: 2 });
  expect((await pool.query('select from orders where message_id = $1', [messageId])).rowCount).toBe(0);
});

describe.each([
  ['few', 1],
  ['many', 600],
])('when %s rows are expected', (_, expected) => {
  const read = (ids: string[], from = pool) => readMessages(from, ids, expected);

  test('a message is read as it was written, and its body byte for byte', async () => {
    const bodies = [
      Buffer.from(Array.from({ length: 256 }, (_, n) => n)),
      Buffer.of(),
      Buffer.from('{"a\\\\b": "\\ud83e 🫖"}'),
    ];
    const settlements = bodies.map((body) => dead({ body, why: '' }));
    await settle(pool, settlements);
    const rows = await read(settlements.map(({ messageId }) => messageId));
    expect(settlements.map(({ messageId }) => rows.get(messageId)?.body())).toEqual(bodies);
    expect(rows.get(settlements[0]?.messageId ?? '')).toMatchObject({
      kind: 'order',
      source: 'system_1',
      reason: 'attempts_exhausted',
      error: { kind: 'transient', message: '' },
    });
    expect(await read([randomUUID()])).toEqual(new Map());
  });

  test('bodies that are text keep their bytes, and only those of ASCII are offered as text', async () => {
    const texts = ['{"a": "tea"}', '{"a": "\\n"}', '', '{"a": "thé 🫖"}', '\uFEFF{}', '\uFFFD'];
    const settlements = texts.map((text) => dead({ body: Buffer.from(text) }));
    await settle(pool, settlements);
    const ids = settlements.map(({ messageId }) => messageId);
    const rows = await read(ids);
    expect(ids.map((id) => rows.get(id)?.body())).toEqual(texts.map((text) => Buffer.from(text)));
    expect(ids.flatMap((id) => rows.get(id)?.asciiBody ?? [])).toEqual(texts.slice(0, 3));
  });

  test.each([
    ['a NUL', Buffer.from('a\0b')],
    ['Latin-1', Buffer.from('thé', 'latin1')],
    ['half of a surrogate pair', Buffer.of(0xed, 0xa0, 0x80)],
  ])('a body with %s is read together with others', async (_, odd) => {
    const bodies = [Buffer.from('{"a": "thé"}'), odd];
    const settlements = bodies.map((body) => dead({ body }));
    await settle(pool, settlements);
    const ids = settlements.map(({ messageId }) => messageId);
    const rows = await read(ids);
    expect(ids.map((id) => rows.get(id)?.body())).toEqual(bodies);
  });

  test('a body keeps its bytes in a database whose encoding would change a character', async () => {
    const japanese = new URL(url);
    const name = `${japanese.pathname.slice(1)}_jp`;
    japanese.pathname = name;
    await pool.query(`create database ${name} template template0 encoding 'EUC_JP' locale_provider libc locale 'C'`);
    const other = createPool(japanese.href, { name: 'test', logger });
    onTestFinished(async () => {
      await other.end();
      await pool.query(`drop database ${name} with (force)`);
    });
    await prepareDestination(japanese.href, new Map(), logger);
    const body = Buffer.from('{"a": "¦"}');
    const letter = dead({ body });
    await settle(other, [letter]);
    expect((await read([letter.messageId], other)).get(letter.messageId)?.body()).toEqual(body);
  });

  test('a message that waits is due when the database says so, even if the clock of this process is wrong', async () => {
    const retry = waiting();
    await settle(pool, [retry]);
    await pool.query(`update messages set due_at = now() + '1 hour' where message_id = $1`, [retry.messageId]);
    vi.setSystemTime(Date.now() + 600_000);
    onTestFinished(() => void vi.useRealTimers());
    expect(Math.round(dueIn((await read([retry.messageId])).get(retry.messageId)) / 60_000)).toBe(60);
  });

  test('bodies keep their bytes when the result is larger than what the socket reads at once', async () => {
    const texts = Array.from({ length: 600 }, () => randomUUID().repeat(30));
    const letters = texts.map((text) => dead({ body: Buffer.from(text) }));
    await settle(pool, letters);
    const rows = await read(letters.map(({ messageId }) => messageId));
    expect(letters.map(({ messageId }) => rows.get(messageId)?.body()?.toString())).toEqual(texts);
  });

  test('messages without a body or with a huge one are read, and bodies without a message are not', async () => {
    const [bodiless, huge, orphan] = [stored(), dead(), randomUUID()];
    await settle(pool, [bodiless, huge]);
    const grow = `update message_bodies set body = convert_to(repeat('a', 17 * 1024 * 1024), 'UTF8') where message_id = $1`;
    await pool.query(grow, [huge.messageId]);
    await pool.query(`insert into message_bodies (message_id, body) values ($1, 'a')`, [orphan]);
    const rows = await read([bodiless.messageId, huge.messageId, orphan]);
    expect(Object.fromEntries([...rows].map(([id, { state, body }]) => [id, [state, body()]]))).toEqual({
      [bodiless.messageId]: ['stored', undefined],
      [huge.messageId]: ['dead', undefined],
    });
  });
});

test('of a group, only the messages that had not moved on are settled', async () => {
  const [ahead, behind, known] = [waiting(), waiting(), waiting()];
  await settle(pool, [ahead, behind, known]);
  const second = ({ messageId }: { messageId: string }) => waiting({ messageId, at: { cycle: 0, attempt: 1 } });
  await settle(pool, [second(ahead)]);
  const [fresh, next] = [stored(), second(behind)];
  const settled = await settle(pool, [second(ahead), next, waiting({ messageId: known.messageId }), fresh]);
  expect(settled).toEqual([fresh, next]);
});

test('a new message gets its row although a retry in the same group had moved on', async () => {
  const ahead = waiting();
  const again = waiting({ messageId: ahead.messageId, at: { cycle: 0, attempt: 1 } });
  for (const attempt of [ahead, again]) await settle(pool, [attempt]);
  const fresh = stored();
  expect(await settle(pool, [again, fresh])).toEqual([fresh]);
  expect((await pool.query('select from orders where message_id = $1', [fresh.messageId])).rowCount).toBe(1);
});

test('an error may contain the characters that separate values', async () => {
  const why = 'a\tb\\c\\N\r\n\\.\nd';
  const settlement = dead({ why, title: why });
  await settle(pool, [settlement, stored()]);
  const text = 'select error_message, title from ingestion.messages where message_id = $1';
  const { rows } = await pool.query(text, [settlement.message.messageId]);
  expect(rows).toEqual([{ error_message: why, title: why }]);
});

test('when several processes settle the same messages at once, each message moves once, without a deadlock', async () => {
  // PostgreSQL looks for a deadlock only after this time.
  const patient = createPool(url, { name: 'test', logger, max: 8 });
  const known = Array.from({ length: 60 }, () => waiting());
  await settle(patient, known);
  const fresh = Array.from({ length: 60 }, () => randomUUID());
  const shuffled = <T>(list: readonly T[]) => list.toSorted(() => Math.random() - 0.5);
  const moved = await Promise.all(
    Array.from({ length: 8 }, () =>
      settle(patient, [
        ...shuffled(fresh).map((messageId) => stored({ messageId })),
        ...shuffled(known).map(({ messageId }) => dead({ messageId, at: { cycle: 0, attempt: 1 } })),
      ]),
    ),
  );
  await patient.end();
  expect(
    moved
      .flat()
      .map(({ message }) => message.messageId)
      .sort(),
  ).toEqual([...fresh, ...known.map(({ messageId }) => messageId)].sort());
});

test('the row counts the crashes of consumers, and every settlement resets the counter', async () => {
  const { message, messageId } = waiting();
  expect(await expectCrash(pool, message)).toBe(0);
  expect(await expectCrash(pool, message)).toBe(1);
  const known = (await readMessages(pool, [messageId])).get(messageId);
  expect(known).toMatchObject({ state: 'waiting', cycle: 0, attempt: 0 });
  expect(known?.body()).toEqual(message.body());
  await takeCrashBack(pool, message);
  expect(await expectCrash(pool, message)).toBe(1);
  expect(await moves(waiting({ messageId }))).toBe(true);
  // It has moved on.
  expect(await expectCrash(pool, message)).toBeUndefined();
  expect(await expectCrash(pool, { ...message, attempt: 1 })).toBe(0);
});

test('messages that are sent to another lane wait for their first attempt, and those that exist stay as they are', async () => {
  const [known, fresh] = [waiting(), waiting()];
  await settle(pool, [known]);
  await insertAllWaiting(pool, [fresh.message, known.message]);
  await insertAllWaiting(pool, [fresh.message]);
  expect(await standing(known.messageId)).toEqual({ state: 'waiting', cycle: 0, attempt: 1 });
  expect(await standing(fresh.messageId)).toEqual({ state: 'waiting', cycle: 0, attempt: 0 });
  expect((await readMessages(pool, [fresh.messageId])).get(fresh.messageId)?.body()).toEqual(fresh.message.body());
  expect(await moves(stored({ messageId: fresh.messageId }))).toBe(true);
});

test('an overdue message is swept once, by one process at a time, and keeps its due time if it was attempted meanwhile', async () => {
  const [late, tried, punctual] = [waiting(), waiting(), waiting()];
  await settle(pool, [late, tried, punctual]);
  const ids = [late, tried].map(({ messageId }) => messageId);
  await pool.query(`update messages set due_at = now() - interval '1 hour' where message_id = any ($1::uuid[])`, [ids]);
  const swept = await sweepOverdue(pool, { overdue: 60_000, limit: 10 }, async (messages) => {
    expect(messages.map(({ messageId }) => messageId).sort()).toEqual(ids.sort());
    expect(
      await sweepOverdue(pool, { overdue: 60_000, limit: 10 }, () => Promise.reject(new Error('two sweep at once'))),
    ).toBe(0);
    await settle(pool, [waiting({ messageId: tried.messageId, at: { cycle: 0, attempt: 1 }, delay: 500_000 })]);
  });
  expect(swept).toBe(2);
  const rows = await readMessages(pool, [...ids, punctual.messageId]);
  expect(dueIn(rows.get(late.messageId))).toBeGreaterThan(-60_000);
  expect(dueIn(rows.get(tried.messageId))).toBeGreaterThan(400_000);
  expect(
    await sweepOverdue(pool, { overdue: 60_000, limit: 10 }, () => Promise.reject(new Error('nothing is late'))),
  ).toBe(0);
});

test('a message that could not be published is swept again', async () => {
  const { messageId } = waiting({ delay: 0 });
  await settle(pool, [waiting({ messageId, delay: 0 })]);
  await pool.query(`update messages set due_at = now() - interval '1 hour' where message_id = $1`, [messageId]);
  await expect(
    sweepOverdue(pool, { overdue: 60_000, limit: 10 }, () => Promise.reject(new Error('gone'))),
  ).rejects.toThrow('gone');
  const without = { overdue: 60_000, limit: 10, except: ['order'] };
  expect(await sweepOverdue(pool, without, () => Promise.reject(new Error('this kind is left out')))).toBe(0);
  expect(await sweepOverdue(pool, { overdue: 60_000, limit: 10 }, () => Promise.resolve())).toBe(1);
});

test('a body is deleted some time after its message was stored, and together with its message', async () => {
  const [retried, living, deleted] = [waiting(), dead(), waiting()];
  await settle(pool, [retried, living, deleted]);
  await settle(pool, [stored({ messageId: retried.messageId, at: { cycle: 0, attempt: 1 } })]);
  const bodies = async () => {
    const { rows } = await pool.query<{ message_id: string }>(
      'select message_id from message_bodies where message_id = any ($1::uuid[])',
      [[retried, living, deleted].map(({ messageId }) => messageId)],
    );
    return rows.map((row) => row.message_id).sort();
  };
  await pool.query('delete from messages where message_id = $1', [deleted.messageId]);
  await forgetBodies(pool, 60_000, new AbortController().signal);
  expect(await bodies()).toEqual([retried.messageId, living.messageId].sort());
  await forgetBodies(pool, -60_000, new AbortController().signal);
  expect(await bodies()).toEqual([living.messageId]);
});
