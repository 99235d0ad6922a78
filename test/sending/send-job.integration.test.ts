import { cancelIn, defineKind, InvalidMessageError, outcome, sendIn, Type } from 'order-ingestion';
import { sentIn } from 'order-ingestion/testing';
import type pg from 'pg';
import { expect, test } from 'vitest';
import { withLock } from '../../db/destination/locks.ts';
import { eventually } from '../harness/eventually.ts';
import { holdFirst, openApplication } from '../jobs/jobs.fixture.ts';

const data = Type.Object({ n: Type.Integer() });
const valuesOf = async (pool: pg.Pool, text: string, values?: unknown[]): Promise<string[]> =>
  (await pool.query<[string]>({ text, values: values ?? [], rowMode: 'array' })).rows.flat();
const sendJob = async (pool: pg.Pool, given: string, values?: unknown[]) =>
  String(await valuesOf(pool, `select ingestion.send_job(${given})`, values));

test('a job from a trigger commits with its row, and takes a row, JSON or text as its data', async () => {
  const { pool, start, ended } = await openApplication();
  const started: number[] = [];
  const title = ({ n }: { n: number }) => `number ${n}`;
  await start(defineKind({ name: 'count', data, title, handle: ({ n }) => void started.push(n) }));
  await pool.query(`
    create table public.numbers (n integer);
    create function public.announce() returns trigger language plpgsql as $$ begin perform ingestion.send_job('count', new); return null; end $$;
    create trigger announce after insert on public.numbers for each row execute function public.announce()`);
  await pool.query('begin; insert into public.numbers values (0); rollback; insert into public.numbers values (1)');
  for (const given of [`'{"n": 2}'`, `jsonb_build_object('n', 3)`, `json_build_object('n', 4), key => null`])
    await sendJob(pool, `'count', ${given}`);
  await sendJob(pool, '$1, $2, $3, $4', ['count', { n: 5 }, null, null]);
  await Promise.all((await valuesOf(pool, 'select id from ingestion.jobs')).map(ended));
  expect(started.toSorted()).toEqual([1, 2, 3, 4, 5]);
  expect(await valuesOf(pool, 'select title from ingestion.jobs order by 1')).toEqual(
    [1, 2, 3, 4, 5].map((n) => title({ n })),
  );
});

test('SQL shares its keys with sendIn, also after a rename and a cancel', async () => {
  const { pool, start, ended } = await openApplication();
  const renamed = defineKind({ name: 'new', aliases: ['old'], data, handle: (job) => job, keep: { result: '1h' } });
  await (await start(renamed)).stop();
  for (const key of ['k', 'é😀"\\/\n\u0001\u007f\u2028', 'x'.repeat(10_000)])
    expect(await sendJob(pool, `'new', '{"n": 1}', $1, now() + '1 h'`, [key])).toBe(
      await sendIn(pool, renamed, { n: 2 }, { key }),
    );
  expect(await valuesOf(pool, 'select state from ingestion.jobs')).toEqual(Array(3).fill('scheduled'));
  // An autoscaler has to start a consumer for them.
  expect(await valuesOf(pool, `select ingestion.runnable_messages('*')`)).toEqual([3]);
  await cancelIn(pool, { kind: renamed, key: 'k' });
  const id = await sendJob(pool, `'old', '{"n": 3}', 'k'`);
  await start(renamed);
  expect(await ended(id)).toMatchObject({ result: { n: 3 } });
  expect(await outcome(pool, { kind: renamed, key: 'x'.repeat(10_000) })).toMatchObject({ state: 'scheduled' });
});

test('a consumer warns if its aliases would change the IDs of keys', async () => {
  const { start } = await openApplication();
  async function warningsWith(name: string, aliases: string[]) {
    const consumer = await start(defineKind({ name, aliases, data, handle: () => undefined }));
    await consumer.stop();
    return consumer.log.lines.filter((line) => line.includes('count as new'));
  }
  expect([await warningsWith('old', []), await warningsWith('new', ['old'])]).toEqual([[], []]);
  expect(await warningsWith('new', [])).toEqual([expect.stringContaining('old')]);
});

test('jobs that were sent before their kind existed get its priority and its order', async () => {
  const { pool, start, ended } = await openApplication();
  const started: Record<string, number[]> = { ranked: [], ordered: [] };
  const kindOf = (name: string, options: object) =>
    defineKind({ name, data, handle: ({ n }) => void started[name]?.push(n), ...options });
  const ranked = kindOf('ranked', { priority: ({ n }: { n: number }) => n, lane: { total: { concurrency: 1 } } });
  const ordered = kindOf('ordered', { group: ({ n }: { n: number }) => n % 50, ordered: true });
  const sendMany = (kind: string, count: number) =>
    valuesOf(pool, `select ingestion.send_job($1, json_build_object('n', n)) from generate_series(1, ${count}) n`, [
      kind,
    ]);
  const ids = [...(await sendMany('ranked', 3)), ...(await sendMany('ordered', 600))];
  await Promise.all([start(ranked, ordered), start(ranked, ordered)]);
  await Promise.all(ids.map(ended));
  expect(started.ranked).toEqual([3, 2, 1]);
  const byGroup = (numbers: number[] = []) => numbers.toSorted((a, b) => (a % 50) - (b % 50));
  expect(byGroup(started.ordered)).toEqual(byGroup(Array.from({ length: 600 }, (_, n) => n + 1)));
});

test('a job from SQL is unique, and invalid data makes a dead letter', async () => {
  const { pool, start, ended } = await openApplication();
  const { handle, finish, untilStarted } = holdFirst();
  function check({ n }: { n: number }): void {
    if (n < 0) throw new InvalidMessageError('it is negative');
  }
  const rotate = defineKind({ name: 'rotate', data, handle, unique: () => 'birch', check });
  await start(rotate);
  const first = await sendIn(pool, rotate, { n: 1 });
  await untilStarted();
  const repeated = await sendJob(pool, `'rotate', '{"n": 2}', run_at => now() + '1 h'`);
  finish();
  expect(await ended(repeated)).toMatchObject({ state: 'replaced', replacedBy: first });
  for (const [given, error] of [
    [`'{"n": "one"}'`, /integer/],
    [`'{"n": -1}'`, /it is negative/],
    ['null', /data/],
    [`json_build_object('n', 1, 'text', repeat('x', 300000))`, /the limit is/],
  ] as const)
    expect(await ended(await sendJob(pool, `'rotate', ${given}`))).toMatchObject({
      state: 'dead',
      error: expect.stringMatching(error) as string,
    });
});

/** Sends the numbers one after the other: the odd ones from SQL, and the even ones with `sendIn`. */
async function sendMixed(pool: pg.Pool, kindFor: (n: number) => Parameters<typeof sendIn>[1], numbers: number[]) {
  const ids: string[] = [];
  for (const n of numbers)
    ids.push(
      n % 2 === 1 ? await sendJob(pool, '$1, $2', [kindFor(n).name, { n }]) : await sendIn(pool, kindFor(n), { n }),
    );
  return ids;
}

test.each([
  ['debounce', { debounce: { key: () => 'one', wait: '0s' } }, [4]],
  ['unique', { unique: () => 'one' }, [1]],
  ['group', { group: (): string => 'one', lane: { perGroup: { concurrency: 1 } } }, [1, 2, 3, 4]],
  ['ordered', { group: (): string => 'one', ordered: true }, [1, 2, 3, 4]],
] as const)(
  'with %s, jobs take effect in the order of their commits, however they were sent',
  async (_, options, runs) => {
    const { pool, start, ended } = await openApplication();
    const started: number[] = [];
    const kind = defineKind({ name: 'mixed', data, handle: ({ n }) => void started.push(n), ...options });
    // The kind is not registered in the first round, and is in the second.
    for (const round of [1, 2]) {
      const ids = await sendMixed(pool, () => kind, [1, 2, 3, 4]);
      const consumer = await start(kind);
      await Promise.all(ids.map(ended));
      await consumer.stop();
      expect(started.splice(0), `round ${round}`).toEqual(runs);
    }
  },
);

test('a job from SQL that is not placed yet holds back only the later jobs that could share its order', async () => {
  const { pool, start, ended } = await openApplication();
  const started: number[] = [];
  const handle = ({ n }: { n: number }) => void started.push(n);
  const shared = (name: string) =>
    defineKind({ name, data, handle, group: () => 'one', ordered: true, lane: { name: 'shared' } });
  const [first, second] = [shared('first'), shared('second')];
  const other = defineKind({ name: 'other', data, handle, group: () => 'one' });
  await start(first, second, other);
  let ids: string[] = [];
  // This lock keeps the consumer from placing jobs.
  await withLock(pool, 'jobs from SQL', async () => {
    ids = await sendMixed(pool, (n) => (n === 1 ? first : second), [0, 1, 2]);
    ids.push(await sendIn(pool, second, { n: 3 }, { delay: '50ms' }));
    await ended(String(ids[0]));
    await ended(await sendIn(pool, other, { n: 9 }, { delay: '500ms' }));
    expect(started).toEqual([0, 9]);
  });
  await Promise.all(ids.map(ended));
  expect(started).toEqual([0, 9, 1, 2, 3]);
});

test('a job that reuses the key of a canceled job from SQL does not inherit its place', async () => {
  const { pool, start, ended } = await openApplication();
  const started: number[] = [];
  const kind = defineKind({
    name: 'mixed',
    data,
    handle: ({ n }) => void started.push(n),
    group: () => 'one',
    ordered: true,
  });
  await cancelIn(pool, await sendJob(pool, `'mixed', '{"n": 0}', 'k'`));
  const ids = [await sendJob(pool, `'mixed', '{"n": 1}'`), await sendJob(pool, `'mixed', '{"n": 2}', 'k'`)];
  await start(kind);
  await Promise.all(ids.map(ended));
  expect(started).toEqual([1, 2]);
});

test('a job from SQL never runs without its key, although an older schema has rejected its data', async () => {
  const { pool, start, ended } = await openApplication();
  const started: number[] = [];
  const versionWith = (maximum: number) =>
    defineKind({
      name: 'rotate',
      data: Type.Object({ n: Type.Integer({ maximum }) }),
      handle: ({ n }) => void started.push(n),
      unique: () => 'one',
    });
  const old = await start(versionWith(0));
  // The old version places the jobs, but gets no attempt.
  await pool.query(`update ingestion.lanes set paused_at = now()`);
  const due = await sendJob(pool, `'rotate', '{"n": 1}'`);
  const scheduled = await valuesOf(
    pool,
    `select ingestion.send_job('rotate', json_build_object('n', n), run_at => now() + '1 h') from generate_series(2, 4) n`,
  );
  await eventually(async () => expect(await valuesOf(pool, 'select ingestion.unplaced_kinds()')).toEqual([]));
  await old.stop();
  await pool.query(`update ingestion.lanes set paused_at = null`);
  await start(versionWith(9));
  expect(await ended(due)).toMatchObject({ state: 'dead', error: expect.stringContaining('<= 0') as string });
  for (const id of scheduled.slice(1)) expect(await ended(id)).toMatchObject({ replacedBy: scheduled[0] });
  expect(await outcome(pool, String(scheduled[0]))).toMatchObject({ state: 'scheduled' });
  expect(started).toEqual([]);
});

test('a dead letter from SQL without a group is not mistaken for a change of the groups', async () => {
  const { pool, start, ended } = await openApplication();
  const versionWith = (maximum: number) =>
    defineKind({
      name: 'post',
      data: Type.Object({ n: Type.Integer({ maximum }) }),
      handle: () => undefined,
      group: () => 'one',
      ordered: true,
    });
  const old = await start(versionWith(0));
  await ended(await sendJob(pool, `'post', '{"n": 1}'`));
  await old.stop();
  expect((await start(versionWith(1))).log.lines.join()).not.toContain('another group');
});

test('a scheduled job from SQL that every consumer rejects dies when it is due, or when it is run now', async () => {
  const { pool, start, ended } = await openApplication();
  await start(defineKind({ name: 'rotate', data, handle: () => undefined, unique: () => 'one' }));
  const [soon = '', later = ''] = await Promise.all(
    ['1 s', '1 h'].map((delay) => sendJob(pool, `'rotate', '{}', run_at => now() + $1::interval`, [delay])),
  );
  expect(await ended(soon)).toMatchObject({ state: 'dead' });
  expect(await outcome(pool, later)).toMatchObject({ state: 'scheduled' });
  await pool.query(`select ingestion.run_message_now($1, 0, 0, 'test', null, null)`, [later]);
  expect(await ended(later)).toMatchObject({ state: 'dead' });
});

test('send_job refuses a wrong argument', async () => {
  const { pool } = await openApplication();
  for (const [given, error] of Object.entries({
    [`''`]: 'kind must be',
    null: 'kind must be',
    [`'mail', key => ''`]: 'key must not be empty',
    [`'mail', run_at => 'infinity'`]: 'more than a year ahead',
    [`'mail', '{"n": 1} x'`]: 'invalid input syntax for type json',
  }))
    await expect(sendJob(pool, given)).rejects.toThrow(error);
});

test('a test sees the jobs of its open transaction', async () => {
  const { pool } = await openApplication();
  const mail = defineKind({ name: 'mail', data, hide: ['n'], handle: () => undefined });
  const at = new Date(Date.now() + 3_600_000);
  await sendIn(pool, mail, { n: 0 });
  await expect(sentIn(pool)).rejects.toThrow('needs an open transaction');
  const tx = await pool.connect();
  try {
    await tx.query(`begin; select ingestion.send_job('other', '{"text": "é"}')`);
    const [id, canceled = ''] = await sendIn(tx, mail, [{ n: 1 }, { n: 2 }], { at, key: ({ n }) => String(n) });
    await sendIn(tx, mail, { n: 3 }, { key: '1' });
    await cancelIn(tx, canceled);
    expect(await sentIn(tx)).toEqual([
      { id: expect.any(String) as string, kind: 'other', data: { text: 'é' } },
      { id, kind: 'mail', data: { n: 1 }, at },
    ]);
  } finally {
    tx.release(true);
  }
});
