// A waiting letter has a due time like a job, but only its send decides what happens next.
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { countWaiting } from '../../db/destination/by-kind.ts';
import { hasOverdue, sweepOverdue } from '../../db/destination/messages/messages.ts';
import { cancelOrAbort, type LaterContext, runNowForOperator } from '../../db/destination/scheduler/later.ts';
import { retryNow } from '../../db/destination/scheduler/retries.ts';
import { readDueWork } from '../../db/destination/status/waiting-work.ts';
import { readReceivedBalance } from '../../db/destination/totals.ts';
import { hasRow } from '../../db/pool.ts';
import { cancelIn, deadLettersOf } from '../../index.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { readRetrying } from './counts-by-queue.ts';
import { readNextSends } from './next-sends.ts';
import { insertRetriedLetter, rowsOfLetter } from './rows.fixture.ts';

const { pool } = await openEndput();
const kinds = kindsOf(deadLettersOf('billing.dlq', { name: 'letters' }));
const context: LaterContext = {
  ...{ pool, kinds, lanes: { of: () => 'letters' }, maxAttemptsOf: () => 1 },
  record: () => Promise.reject(new Error('a letter has no attempt records')),
};
const SENT = ['sending', 'queued', 'delivered', 'watching'] as const;
beforeEach(() => pool.query('delete from ingestion.messages; delete from ingestion.queues'));

const read = async (id: string) => ({
  message: (await rowsOfLetter(pool, 'messages', id))[0],
  sends: await rowsOfLetter(pool, 'letter_sends', id),
  others: [...(await rowsOfLetter(pool, 'arrivals', id)), ...(await rowsOfLetter(pool, 'unrecorded', id))],
});

describe.each([
  ['an operator', (id: string) => cancelOrAbort(id, 'ann', context), 'canceled', 'sent'],
  ['an application', (id: string) => cancelIn(pool, id), 'accepted', 'too_late'],
])('a cancel by %s', (_who, cancel, accepted, refused) => {
  test.each(['-1 hour', '1 hour'])(
    'discards a letter whose send is due in %s, and deletes that send',
    async (dueIn) => {
      const id = await insertRetriedLetter(pool, { dueIn });
      expect(await cancel(id)).toBe(accepted);
      expect(await read(id)).toMatchObject({
        message: { state: 'discarded', reason: 'canceled' },
        sends: [],
        others: [],
      });
    },
  );

  test.each(SENT)('is refused if the send is %s', async (send) => {
    const id = await insertRetriedLetter(pool, { send });
    const before = await read(id);
    expect(await cancel(id)).toBe(refused);
    expect(await read(id)).toEqual(before);
  });

  test('leaves a letter alone that the sender is claiming at that moment', async () => {
    const id = await insertRetriedLetter(pool);
    const sender = await pool.connect();
    onTestFinished(() => sender.release(true));
    await sender.query(`begin; update ingestion.letter_sends set state = 'sending'`);
    const canceling = cancel(id);
    const isBlocked = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
    await eventually(async () => expect(await hasRow(pool, isBlocked, [])).toBe(true));
    await sender.query('commit');
    await canceling;
    expect(await read(id)).toMatchObject({ message: { state: 'waiting' }, sends: [{ state: 'sending' }] });
  });
});

describe('"run now"', () => {
  const IS_DUE = `select from ingestion.messages m join ingestion.letter_sends s using (message_id)
                   where message_id = $1 and s.due_at <= now() and m.due_at = s.due_at and m.lane is null`;

  test('makes the send due, without the scheduler', async () => {
    const id = await insertRetriedLetter(pool, { dueIn: '1 hour' });
    expect(await runNowForOperator(id, 'ann', context)).toBe('due');
    expect(await hasRow(pool, IS_DUE, [id])).toBe(true);
    expect((await read(id)).others).toEqual([]);
  });

  test.each(SENT)('is refused if the send is %s', async (send) => {
    const id = await insertRetriedLetter(pool, { send });
    const before = await read(id);
    expect(await runNowForOperator(id, 'ann', context)).toBe('sent');
    expect(await read(id)).toEqual(before);
  });

  test('spreads the retries of a whole kind at the given rate', async () => {
    const first = await insertRetriedLetter(pool, { dueIn: '2 hours' });
    const second = await insertRetriedLetter(pool, { dueIn: '3 hours' });
    const kind = kinds.get('letters') ?? expect.unreachable();
    const { total, dueBy } = await retryNow(kind, { actor: 'ann', rate: 0.001 }, context);
    expect(total).toBe(2);
    expect(await hasRow(pool, IS_DUE, [first])).toBe(true);
    expect(await read(second)).toMatchObject({ message: { lane: null }, sends: [{ due_at: dueBy }], others: [] });
  });
});

test('the sweeper gives an overdue letter no ticket', async () => {
  await insertRetriedLetter(pool, { dueIn: '-1 hour' });

  expect(await hasOverdue(pool, 0)).toBe(false);
  expect(await sweepOverdue(pool, { overdue: 0, limit: 10 }, () => Promise.resolve())).toBe(0);
});

test('a watched letter is not work that stands still', async () => {
  await insertRetriedLetter(pool, { send: 'watching', dueIn: '-1 hour' });
  expect((await readDueWork(pool)).kinds).toMatchObject([{ kind: 'letters', waiting: 1, firstDue: null }]);
  expect(await readNextSends(pool)).toEqual(new Map());
});

test('a due letter is work that can stand still, unless its queue has a reason to wait', async () => {
  const id = await insertRetriedLetter(pool);
  await insertRetriedLetter(pool, { dueIn: '1 hour' });
  expect(await readNextSends(pool)).toEqual(new Map([['letters', `${id} 1`]]));
  await pool.query(`update ingestion.queues set retries_wait_for = 'it has no consumer'`);
  expect(await readNextSends(pool)).toEqual(new Map());
});

test('the backlog has the letters that are due to be sent, but not those that we watch', async () => {
  const due = await insertRetriedLetter(pool, { dueIn: '-1 minute' });
  await insertRetriedLetter(pool, { send: 'watching', dueIn: '-1 hour' });
  const dueSince = (await read(due)).message?.due_at;
  expect((await countWaiting(pool))[0]).toMatchObject({ due: 1, retries: 1, announced: 0, dueSince });
});

test('the list of retries shows no due time for a letter that is back in its queue', async () => {
  await insertRetriedLetter(pool, { send: 'queued', dueIn: '-1 minute' });
  await insertRetriedLetter(pool, { dueIn: '1 minute' });
  expect(await readRetrying(pool, ['letters'], 'billing', 5)).toMatchObject([
    { dueAt: null },
    { dueAt: expect.any(Date) as Date },
  ]);
});

test('the balance counts each repetition of a send', async () => {
  await insertRetriedLetter(pool, { send: 'not_seen_again' });
  await pool.query('update ingestion.letter_sends set repeats = 2');
  expect(await readReceivedBalance(pool, ['queue:billing.dlq'])).toMatchObject([{ stored: 1, repeated: 2 }]);
});
