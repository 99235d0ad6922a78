import { randomUUID } from 'node:crypto';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { JOB_STATES } from '../../messages/job-state.ts';
import { newMessage } from '../../messages/message.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { rowsOf } from '../pool.ts';
import { JOB_COLUMNS } from './jobs-view.ts';
import { reportRunning } from './running.ts';

const { pool } = await openEndput();

// The title of each message is the state that the view has to show.
beforeAll(async () => {
  await pool.query(`
    insert into ingestion.messages (message_id, kind, source, title, state, attempt, reason, error_kind, due_at, died_at, changed_at, group_key)
    select gen_random_uuid(), kind, 'app', title, state, attempt, reason, error_kind, now() + hours * (1 + n % 3) * interval '1 hour',
           case when state in ('dead', 'discarded') then now() end, now() - n % 3 * interval '1 ms', 'g' || n % 2
      from (values ('scheduled', 'waiting', 0, null, null, 1), ('waiting', 'waiting', 0, null, null, -1), ('waiting', 'waiting', 1, null, null, 1),
                   ('retrying', 'waiting', 1, null, 'transient', 1), ('retrying', 'waiting', 2, null, 'transient', -1),
                   ('running', 'waiting', 0, null, null, -1), ('running', 'waiting', 1, null, 'transient', -1),
                   ('stored', 'stored', 1, null, null, null), ('stored', 'deleted', 1, null, null, null),
                   ('replaced', 'deleted', 0, 'replaced', null, null), ('dead', 'dead', 5, 'attempts_exhausted', 'transient', null),
                   ('discarded', 'discarded', 0, 'canceled', 'canceled', null)) v (title, state, attempt, reason, error_kind, hours),
           unnest('{mail,email,fax}'::text[]) kind, generate_series(1, 7) n;
    -- Except for the running messages, these rows have expired, are of an earlier attempt, or belong to a message that has ended.
    insert into ingestion.running
    select message_id, gen_random_uuid(), kind, source, null, 0, attempt - (title = 'retrying')::int, now(),
           now() + case when title in ('scheduled', 'waiting') then interval '-1 s' else '1 day' end from ingestion.messages
     union all
    select gen_random_uuid(), gen_random_uuid(), 'mail', 'app', title, 0, 0, now(), now() + days * interval '1 day'
      from (values ('running', 1), ('unknown', -1)) v (title, days)`);
});

test('the view shows each message once, in its state', async () => {
  const rows = await rowsOf<{ title: string; state: string }>(pool, 'select title, state from ingestion.jobs');
  expect(rows.filter(({ title, state }) => title !== state)).toEqual([]);
  expect(rows).toHaveLength(12 * 3 * 7 + 1);
});

test.each([...JOB_STATES, null])('the pages of state %s have exactly the messages of the view', async (state) => {
  for (const [kinds, group] of [
    [null, null],
    [['mail', 'email'], null],
    [['mail'], 'g1'],
  ]) {
    const found: { id: string; at: string }[] = [];
    for (let length = -1; found.length > length;) {
      length = found.length;
      const values = [kinds, state, group, found.at(-1)?.at, found.at(-1)?.id];
      found.push(
        ...(await rowsOf<(typeof found)[0]>(pool, 'select * from ingestion.find_jobs($1, $2, $3, 4, $4, $5)', values)),
      );
    }
    const expected = await rowsOf<{ id: string }>(
      pool,
      `select id from ingestion.jobs j left join ingestion.messages m on message_id = id
        where ($1::text[] is null or j.kind = any ($1)) and ($2::text is null or j.state = $2) and ($3::text is null or group_key = $3)
        order by coalesce(j.due_at, ended_at, started_at), id`,
      [kinds, state, group],
    );
    expect(expected).not.toEqual([]);
    const ascends = JOB_STATES.slice(0, 4).some((one) => one === state);
    expect(found).toMatchObject(ascends ? expected : expected.toReversed());
  }
});

const FILTERS: unknown[][] = [
  [null, null],
  [['mail', 'email'], null],
  [['mail'], 'g1'],
  [null, 'g0'],
];

test.each(FILTERS)('the counts for kinds %j and group %j are those of the view', async (...values) => {
  const expected = await rowsOf(
    pool,
    `select json_object_agg(state, n) as counts from (
       select j.state, count(*) as n from ingestion.jobs j left join ingestion.messages m on message_id = id
        where ($1::text[] is null or j.kind = any ($1)) and ($2::text is null or group_key = $2)
          and j.state not in ('stored', 'replaced', 'discarded') group by 1) c`,
    values,
  );
  expect(await rowsOf(pool, 'select to_json(c) as counts from ingestion.count_jobs($1, $2) c', values)).toEqual(
    expected,
  );
});

test.each(FILTERS)('the count for kinds %j and group %j reads no finished job', async (...values) => {
  const client = await pool.connect();
  onTestFinished(() => client.query('rollback').then(() => client.release()));
  const readSoFar = async () => {
    const text = `select sum(pg_stat_get_xact_tuples_returned(oid))::int as n from pg_class
                   where oid = 'ingestion.messages'::regclass or oid in (select indexrelid from pg_index where indrelid = 'ingestion.messages'::regclass)`;
    return (await rowsOf<{ n: number }>(client, text))[0]?.n ?? NaN;
  };
  const entriesRead = async () => {
    const before = await readSoFar();
    await client.query('select ingestion.count_jobs($1, $2)', values);
    return (await readSoFar()) - before;
  };
  await client.query('begin');
  await entriesRead();
  const withFew = await entriesRead();
  await client.query(
    `insert into ingestion.messages (message_id, kind, source, state, attempt, died_at, group_key)
     select gen_random_uuid(), 'mail', 'app', state, 1, case when state in ('dead', 'discarded') then now() end, 'g' || n % 2
       from unnest($1::text[]) state, generate_series(1, 1000) n`,
    [['stored', 'deleted', 'discarded', ...(values[1] ? [] : ['dead'])]],
  );
  await client.query('analyze ingestion.messages');
  expect(withFew).toBeGreaterThan(0);
  // The planner also looks at the ends of an index.
  expect(await entriesRead()).toBeLessThan(withFew + 20);
});

test('the view has exactly the columns that the reference lists', async () => {
  const columns = await rowsOf<{ name: string; type: string }>(
    pool,
    `select attname::text as name, replace(format_type(atttypid, null), 'timestamp with time zone', 'timestamptz') as type
       from pg_attribute where attrelid = 'ingestion.jobs'::regclass and attnum > 0 order by attnum`,
  );
  expect(columns.map(({ name, type }) => [name, type])).toEqual(Object.entries(JOB_COLUMNS));
});

test.each(['join', 'left join'])('a %s by ID can use the primary key', async (join) => {
  const text = `explain select * from (select gen_random_uuid() as job) r ${join} ingestion.jobs j on j.id = r.job`;
  const plan = JSON.stringify(await rowsOf(pool, text));
  expect(plan).toMatch(
    /Index Scan using messages_pkey on messages .{0,120}Index Cond: \(message_id = \(gen_random_uuid/,
  );
  expect(plan).not.toContain('Seq Scan');
});

test('a report deletes what has ended or expired, and never hides a later attempt', async () => {
  const [one, other, messageId] = [randomUUID(), randomUUID(), randomUUID()];
  const message = newMessage({ messageId, kind: 'pdf', source: 'app', traceparent: undefined, body: () => undefined });
  const read = () => rowsOf(pool, `select attempt from ingestion.running where kind = 'pdf' or until < now()`);
  await reportRunning(pool, one, [messageId], [{ message: { ...message, attempt: 1 }, elapsed: 0 }]);
  await pool.query(`update ingestion.running set until = 'infinity' where kind = 'pdf'`);
  await reportRunning(pool, other, [messageId], [{ message, elapsed: 0 }]);
  await reportRunning(pool, other, [], []);
  expect(await read()).toEqual([{ attempt: 1 }]);
  await reportRunning(pool, one, [], []);
  expect(await read()).toEqual([]);
});
