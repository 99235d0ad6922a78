// The behavior of PostgreSQL that the scheduler relies on. contributing/scheduler.md explains each trick under the name that its test has here.
// Most tests end with a control, which removes the trick and expects the opposite. All changes of the schema are rolled back.
import { randomUUID } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { pollLane } from './poll.ts';
import { registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();

/** Opens a lane that has been polled, and a transaction with the planner settings of a poll. */
async function open() {
  const name = randomUUID();
  await registerRules(pool, [laneOf(name)]);
  const lane = scriptScheduler(pool, name);
  await lane.poll();
  const client = await pool.connect();
  onTestFinished(async () => {
    await client.query('rollback');
    client.release(true);
  });
  await client.query(
    'begin; set local enable_seqscan = off; set local enable_bitmapscan = off; set local plan_cache_mode = force_generic_plan',
  );
  const column = async (text: string, values: unknown[] = []): Promise<unknown[]> =>
    (await rowsOf<Record<string, unknown>>(client, text, values)).map((row) => Object.values(row)[0]);
  return {
    ...lane,
    name,
    client,
    column,
    run: (text: string) => client.query(text),
    /** Returns the generic plan of a query, whose `$1` is a cursor. */
    planOf: async (query: string): Promise<string> => {
      await client.query(`prepare explained (cursors) as ${query}`);
      const lines = await column('explain (costs off) execute explained (null)');
      await client.query('deallocate explained');
      return lines.join('\n');
    },
    /** Replaces a text in the definition of one of our functions or indexes. */
    edit: async (object: string, text: string, replacement: string): Promise<void> => {
      const [definition] = await column(
        `select coalesce(pg_get_functiondef(to_regproc($1)), 'drop index ' || $1 || ';' || pg_get_indexdef(to_regclass($1)))`,
        [object],
      );
      expect(definition).toContain(text);
      await client.query(String(definition).replaceAll(text, replacement));
    },
  };
}

const UNSEEN = 'select * from unseen_entries($1, now())';
const MANY_IDS = 'unnest(array(select gen_random_uuid() from generate_series(1, 100))) i (id)';

describe('the planner', () => {
  test('planner settings: a poll scans no whole table, even if the statistics say that it is tiny', async () => {
    const { accept, name, client, column, run } = await open();
    await accept(['a1', 'a2', 'b1']);
    await pool.query('vacuum analyze arrivals, line, groups');
    await run('set local enable_seqscan = on; set local enable_bitmapscan = on; set local plan_cache_mode = auto');
    const SCANS = `select sum(pg_stat_get_xact_numscans(t))::int from unnest('{arrivals,line,groups}'::regclass[]) t`;
    async function scansOfPoll() {
      const [before] = await column(SCANS);
      const { granted } = await pollLane(client as unknown as Pool, { lane: name, room: 1, leaseTime: HOUR });
      expect(granted).toHaveLength(1);
      return Number((await column(SCANS))[0]) - Number(before);
    }
    expect(await scansOfPoll()).toBe(0);

    const resets = await column(`select format('alter function %s reset enable_seqscan', oid::regprocedure) from pg_proc
                                  where pronamespace = 'ingestion'::regnamespace and 'enable_seqscan=off' = any (proconfig)`);
    await run(`${resets.join(';')}; discard plans`);
    expect(await scansOfPoll()).toBeGreaterThan(0);
  });

  test.each([
    'unseen_entries($1, now())',
    'due_entries($1, now())',
    'unseen_xids($1.unseen, $1.unseen_from, $1.written_by)',
    `find_leases($1.lane, array[$1.lane::uuid], array[$1.n])`,
    `entries_in($1.lane, $1.backlog[1], now())`,
    `leases_of_lane($1.lane, $1.leases_from, now())`,
    `leases_of_group($1, 'a')`,
    `find_group($1, 'a')`,
    `first_waiting($1.lane, 'a', '{[1,5),[7,9)}', 10)`,
    `debounced_of($1, '${'0'.repeat(32)}')`,
  ])('inlined scan: the scans of %s become part of the calling query', async (call) => {
    const { planOf, run } = await open();
    const [name] = call.split('(');
    const query = `select * from ${call} limit 1`;
    expect(await planOf(query)).not.toContain(`Function Scan on ${name}`);
    await run(`alter function ${name} set jit = off`);
    expect(await planOf(query)).toContain(`Function Scan on ${name}`);
  });

  test('index by collation: a comparison can only use an index that has its collation', async () => {
    const { planOf, run } = await open();
    const byXid = (collation: string) =>
      planOf(`select from arrivals where lane collate "${collation}" = $1.lane and xid >= $1.unseen_from`);
    expect(await planOf(UNSEEN)).toContain('arrivals_by_xid');
    expect(await byXid('POSIX')).toMatch(/arrivals_by_xid.*\n *Index Cond: .*lane/);
    await run('drop index arrivals_by_xid');
    expect(await byXid('POSIX')).not.toContain('Index Cond');
    expect(await byXid('C')).toMatch(/arrivals_pkey.*\n *Index Cond: .*lane/);
  });

  test('index by predicate: only a query that says "stream >= 0" can use arrivals_by_stream', async () => {
    const { planOf, run, edit } = await open();
    expect(await planOf('select * from entries_in($1.lane, $1.backlog[1], now())')).toContain('arrivals_by_stream');
    await run('drop index arrivals_by_xid');
    expect(await planOf(UNSEEN)).not.toContain('arrivals_by_stream');
    await edit('arrivals_by_stream', 'WHERE (stream >= 0)', '');
    expect(await planOf(UNSEEN)).toContain('arrivals_by_stream');
  });

  test.each([
    [`arrivals where lane || '' = $1.lane`, 'arrivals where lane = $1.lane', 'lane ='],
    [
      'debounced where coalesce(moved_to, n) >= $1.debounced_from',
      'debounced where coalesce(moved_to, n) + 0 >= $1.debounced_from',
      '+ 0',
    ],
    [
      'line where lane = $1.lane and lease is not null and until >= now()',
      'line where lane = $1.lane and case when lease is not null then until end >= now()',
      'CASE',
    ],
  ])(
    'index by expression: an expression that changes no value still decides the index for %s',
    async (other, matching, condition) => {
      const { planOf, run } = await open();
      await run('drop index debounced_keys, line_leases');
      const conditionsOf = async (query: string) =>
        (await planOf(`select from ${query}`)).match(/Index Cond: .*/g)?.join();
      expect(await conditionsOf(matching)).toContain(condition);
      expect(await conditionsOf(other)).toBeUndefined();
    },
  );

  test('fence: the query around "offset 0" has no say in how the subquery is read', async () => {
    const { planOf } = await open();
    const earliest = (fence: string) =>
      planOf(`select min(at) from (select at from arrivals where lane = $1.lane ${fence}) a`);
    const due = (fence: string) =>
      planOf(`select from (select at from arrivals where lane = $1.lane ${fence}) a where at <= now()`);
    expect(await earliest('offset 0')).not.toContain('Limit');
    expect(await due('offset 0')).not.toMatch(/Index Cond: .*now/);
    expect(await earliest('')).toContain('Limit');
    expect(await due('')).toMatch(/Index Cond: .*now/);
  });

  test('lateral lookup: "limit 1" leaves only one lookup for each row, however costly that seems', async () => {
    const { planOf, run } = await open();
    await run('set local enable_nestloop = off');
    const lookup = (limit: string) =>
      planOf(`select e.* from ${MANY_IDS}, lateral (select * from line where message_id = i.id ${limit}) e`);
    expect(await lookup('limit 1')).toMatch(/^Nested Loop.*line_pkey.*Index Cond: \(message_id = i\.id\)/s);
    expect(await lookup('')).toMatch(/^(Hash|Merge) Join/);
  });

  test('ctid array: a write fetches the chosen rows directly, without a join', async () => {
    const { planOf } = await open();
    const chosen = 'select spot from leases_of_lane($1.lane, $1.leases_from, now())';
    const plan = await planOf(`delete from line where ctid = any (array(${chosen}))`);
    expect(plan).toContain('Tid Scan on line');
    expect(plan).not.toMatch(/Join|Nested Loop/);
    expect(await planOf(`delete from line where ctid in (${chosen})`)).toMatch(/Join|Nested Loop/);
  });

  test('update by conflict: an upsert finds its rows without a scan that the planner could choose', async () => {
    const { planOf } = await open();
    const upsert = `insert into debounced (message_id, key, since) select id, id, now() from ${MANY_IDS}
                    on conflict (message_id) do update set since = excluded.since`;
    expect(await planOf(upsert)).not.toMatch(/Scan.* on debounced/);
    expect(await planOf(`update debounced set since = now() from ${MANY_IDS} where message_id = id`)).toMatch(
      /Scan.* on debounced/,
    );
  });

  test('full join: two lists are never matched in a nested loop, however cheap that seems', async () => {
    const { planOf, run } = await open();
    await run('set local enable_hashjoin = off; set local enable_mergejoin = off');
    const join = (type: string) =>
      planOf(`with gone as (delete from arrivals where ctid = any ('{}') returning ctid as spot)
              select * from gone ${type} join unnest('{"(0,1)"}'::tid[]) s (spot) using (spot)`);
    expect(await join('full')).not.toContain('Nested Loop');
    expect(await join('left')).toContain('Nested Loop');
  });

  test('hashed list: "is true" turns a subquery into a hash table instead of a join', async () => {
    const { planOf } = await open();
    const among = (test: string) =>
      planOf(`select from arrivals where lane = $1.lane and (message_id in (select id from ${MANY_IDS})) ${test}`);
    expect(await among('is true')).toContain('hashed SubPlan');
    expect(await among('')).toMatch(/Join|Nested Loop/);
  });

  test('newest first: reading a cursor visits none of its old versions', async () => {
    const { name, column, run, edit } = await open();
    // Nothing can remove the versions of an open transaction.
    for (let n = 0; n < 20; n += 1) await run(`update cursors set n = n + 1 where lane = '${name}'`);
    const ENTRIES = `select pg_stat_get_xact_tuples_returned('cursors_pkey'::regclass)::int`;
    async function entriesRead() {
      const [before] = await column(ENTRIES);
      await column('select cursor_of($1)', [name]);
      return Number((await column(ENTRIES))[0]) - Number(before);
    }
    expect(await entriesRead()).toBe(1);
    await edit('cursor_of', 'order by n desc', 'order by n');
    expect(await entriesRead()).toBeGreaterThan(20);
  });
});

describe('the order of evaluation', () => {
  test('kept order: rows keep their order through "union all", a lateral join, an insert and an aggregate', async () => {
    const { name, column, run } = await open();
    await run(
      `insert into arrivals (lane, message_id, stream) select '${name}', gen_random_uuid(), s from generate_series(1, 6) s order by s desc`,
    );
    expect(await column('select stream from arrivals where lane = $1 order by n', [name])).toEqual([6, 5, 4, 3, 2, 1]);
    const streams = `select array_agg(e.stream) from unnest(array[(4, '-infinity', 0, 6), (1, '-infinity', 0, 3)]::stretch[]) s,
                            lateral (select * from entries_in('${name}', s, now()) limit 10) e`;
    expect(await column(streams)).toEqual([[4, 5, 6, 1, 2, 3]]);
  });

  test('row at a time: a materialized CTE computes its next row only when a reader asks for it', async () => {
    const { column, run } = await open();
    await run('create temporary sequence clock');
    const times = (order: string) =>
      column(`with judged as materialized (select nextval('clock')::int as at from generate_series(1, 3))
              select nextval('clock')::int - at from (select * from judged ${order}) j`);
    expect(await times('')).toEqual([1, 1, 1]);
    expect(await times('order by at')).toEqual([3, 3, 3]);
  });

  test('unread writes last: a CTE that writes runs after the main query, unless that reads it', async () => {
    const { column, run } = await open();
    await run('create temporary sequence clock; create temporary table written (at bigint)');
    const write = `with w as (insert into written values (nextval('clock')) returning at) select nextval('clock')::int`;
    expect(await column(write)).toEqual([1]);
    expect(await column(`${write} from w`)).toEqual([4]);
  });

  test('shared snapshot: the functions that choose pending entries see no commit that follows their call', async () => {
    const { name, accept, column, run } = await open();
    async function chosenAfter(message: string) {
      // The statement gets its snapshot here, but only runs when it is fetched.
      await run(
        `declare choice cursor for select cardinality((choose_pending(l, cursor_of(name), now(), 10)).spots) from lanes l where name = '${name}'`,
      );
      await accept([message]);
      const [count] = await column('fetch choice');
      await run('close choice');
      return count;
    }
    await accept(['_1']);
    expect(await chosenAfter('_2')).toBe(1);
    await run('alter function choose_pending volatile');
    expect(await chosenAfter('_3')).toBe(3);
  });

  test('fresh snapshot: a poll reads a leased message as it is then, not as it was when the statement began', async () => {
    const { accept, idOf, column, run } = await open();
    await accept(['_1']);
    async function readAfter(cycle: number) {
      await run(`declare leased cursor for select (message).cycle from read_leased('{${idOf('_1')}}')`);
      await pool.query('update messages set cycle = $2 where message_id = $1', [idOf('_1'), cycle]);
      const [read] = await column('fetch leased');
      await run('close leased');
      return read;
    }
    expect(await readAfter(1)).toBe(1);
    await run('alter function read_leased stable');
    expect(await readAfter(2)).toBe(1);
  });

  test('own xmin: a cursor stays valid when its table is frozen and rewritten, but not when its row is copied', async () => {
    const { name } = await open();
    const read = () => rowsOf(pool, 'select polled_at is not null as "isValid" from cursor_of($1)', [name]);
    await pool.query('vacuum (full, freeze) cursors');
    expect(await read()).toEqual([{ isValid: true }]);
    await pool.query(
      'with dumped as (delete from cursors where lane = $1 returning *) insert into cursors table dumped',
      [name],
    );
    expect(await read()).toEqual([{ isValid: false }]);
  });

  test('table size: has_waits notices a wait that its snapshot hides, and then skips its lock', async () => {
    const { column, run } = await open();
    const LOCKS = `select count(*)::int from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`;
    await run('rollback; begin isolation level repeatable read; savepoint empty');
    expect([await column('select has_waits()'), await column(LOCKS)]).toEqual([[false], [1]]);
    await run('rollback to empty');
    await pool.query('insert into waits values (gen_random_uuid(), gen_random_uuid(), 0, 0, 0, false)');
    expect(await column('select id from waits')).toEqual([]);
    expect([await column('select has_waits()'), await column(LOCKS)]).toEqual([[true], [0]]);
  });
});
