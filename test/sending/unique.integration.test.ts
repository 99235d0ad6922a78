import { readFileSync } from 'node:fs';
import { cancelIn, defineKind, findMessages, outcome, sendIn, Type, waitFor } from 'order-ingestion';
import { describe, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { holdFirst, openApplication } from '../jobs/jobs.fixture.ts';

const data = Type.Object({ n: Type.Integer() });
const same = () => 'birch';

describe('the table of uniqueness in coming-from.md', () => {
  /** Jobs 2 and 3 are sent while job 1 runs, and job 4 when all have ended. `early` lists those that start while job 1 runs. */
  const ROWS = [
    { row: '`jobId` | `id`', keyOf: same, runs: [1] },
    { row: 'the policy `exclusive`', options: { unique: same }, runs: [1, 4] },
    { row: 'the policy `stately`', options: { debounce: { key: same, wait: '0s' } }, runs: [1, 3, 4] },
    { row: 'the policy `short`', options: { debounce: { key: same, wait: '0s' } }, runs: [1, 3, 4] },
    {
      row: 'the policy `singleton`',
      options: { group: same, lane: { perGroup: { concurrency: 1 } } },
      runs: [1, 2, 3, 4],
    },
    { row: 'the policy `key_strict_fifo`', options: { group: same, ordered: true }, runs: [1, 2, 3, 4] },
    { row: 'the policy `standard`', runs: [1, 2, 3, 4], early: [2, 3] },
    { row: '`sendThrottled`', keyOf: (n: number) => `birch:${n < 3 ? 'May' : 'June'}`, runs: [1, 3], early: [3] },
    { row: '`sendDebounced`', options: { debounce: { key: same, wait: '50ms', maxWait: '50ms' } }, runs: [1, 3, 4] },
    { row: '`replace`', options: { debounce: { key: same, wait: '50ms' } }, runs: [1, 3, 4] },
  ];

  test('has a test for each row', () => {
    const page = readFileSync(new URL('../../docs/coming-from.md', import.meta.url), 'utf8');
    const rows = /## Uniqueness\n.*?\n## /s.exec(page)?.[0].match(/^\|.*/gm) ?? [];
    expect(rows.slice(2)).toEqual(ROWS.map(({ row }) => expect.stringContaining(row) as string));
  });

  test.each(ROWS)('is right about $row', async ({ options, keyOf, runs, early = [] }) => {
    const { pool, start, ended, untilSeen } = await openApplication();
    const { started, handle, finish, untilStarted } = holdFirst();
    const kind = defineKind({ name: 'rotate', data, handle, ...(options as object) });
    await start(kind);
    const send = (n: number) => sendIn(pool, kind, { n }, { key: keyOf?.(n) });
    const ids = [await send(1)];
    await untilStarted();
    ids.push(await send(2), await send(3));
    await untilSeen();
    await eventually(() => expect(started).toEqual([1, ...early]));
    finish();
    await Promise.all(ids.map(ended));
    await ended(await send(4));
    expect(started).toEqual(runs);
  });
});

test('a dropped job names the job that stands for it, and a parent gets the outcome of that one', async () => {
  const { pool, start, ended } = await openApplication();
  const { handle, finish, untilStarted } = holdFirst();
  const rotate = defineKind({ name: 'rotate', data, handle, unique: same });
  const seen: unknown[] = [];
  const parent = defineKind({
    name: 'parent',
    data,
    steps: {
      ask: (job, { send }) => waitFor([send(rotate, job)], { timeout: '1h' }),
      read: (_, { results }) => void seen.push(results.ask),
    },
  });
  await start(rotate, parent);
  const first = await sendIn(pool, rotate, { n: 1 });
  await untilStarted();
  const replaced = { state: 'replaced', replacedBy: first };
  expect(await ended(await sendIn(pool, rotate, { n: 2 }))).toMatchObject(replaced);
  const waiter = await sendIn(pool, parent, { n: 3 });
  await eventually(async () =>
    expect((await findMessages(pool, { state: 'replaced' })).messages).toMatchObject([replaced, replaced]),
  );
  finish();
  await ended(waiter);
  expect(seen).toMatchObject([{ outcomes: [{ id: first, state: 'stored' }] }]);
  expect(await ended(first)).not.toHaveProperty('replacedBy');
});

test('a job holds its key while it is scheduled and while store runs, but not after a cancel', async () => {
  const { pool, start, ended } = await openApplication();
  const { started, handle: store, finish, untilStarted } = holdFirst();
  const rotate = defineKind({ name: 'rotate', data, store, unique: same });
  await start(rotate);
  const scheduled = await sendIn(pool, rotate, { n: 0 }, { delay: '1d' });
  expect(await ended(await sendIn(pool, rotate, { n: 2 }))).toMatchObject({ replacedBy: scheduled });
  await cancelIn(pool, scheduled);
  const first = await sendIn(pool, rotate, { n: 1 });
  await untilStarted();
  // No poll sees this job until the first one has ended and released its lease.
  const late = await sendIn(pool, rotate, { n: 3 }, { delay: '1d' });
  const tx = await pool.connect();
  await tx.query(`begin; select ingestion.lock_lane('rotate')`);
  const unseen = await sendIn(pool, rotate, { n: 4 });
  finish();
  await ended(first);
  const afterward = await sendIn(pool, rotate, { n: 5 });
  await tx.query('commit').finally(() => tx.release());
  const others = [{ replacedBy: first }, { replacedBy: first }, { state: 'stored' }];
  expect(await Promise.all([late, unseen, afterward].map(ended))).toMatchObject(others);
  expect(started).toEqual([1, 5]);
});

test.each(['send', 'sendIn'])('a job can send its successor with %s', async (way) => {
  const { pool, start } = await openApplication();
  const started: number[] = [];
  const chain = defineKind({
    name: 'chain',
    data,
    unique: same,
    async store({ n }, { client, send }): Promise<void> {
      if (started.push(n) < 3) await (way === 'send' ? send(chain, { n: n + 1 }) : sendIn(client, chain, { n: n + 1 }));
    },
  });
  await start(chain);
  await sendIn(pool, chain, { n: 1 });
  await eventually(() => expect(started).toEqual([1, 2, 3]));
});

test('keys can have any length', async () => {
  const { pool, start, ended } = await openApplication();
  const pathOf = ({ n }: { n: number }) => `${'文件/'.repeat(3_000)}${n % 2}`;
  const handle = () => undefined;
  const unique = defineKind({ name: 'unique', data, handle, unique: pathOf, group: pathOf });
  const debounced = defineKind({ name: 'debounced', data, handle, debounce: { key: pathOf, wait: '0s' } });
  const jobs = [{ n: 0 }, { n: 1 }, { n: 2 }];
  const key = (job: { n: number }) => pathOf(job) + String(job.n);
  const ids = [...(await sendIn(pool, unique, jobs, { key })), ...(await sendIn(pool, debounced, jobs, { key }))];
  await start(unique, debounced);
  const replacedBy = (await Promise.all(ids.map(ended))).map((job) => job.replacedBy);
  expect(replacedBy).toEqual([undefined, undefined, ids[0], ids[5], undefined, undefined]);
  expect(await outcome(pool, { kind: unique, key: key({ n: 1 }) })).toMatchObject({ id: ids[1], state: 'stored' });
  expect((await findMessages(pool, { kind: unique, group: pathOf({ n: 1 }) })).messages).toMatchObject([
    { id: ids[1] },
  ]);
});
