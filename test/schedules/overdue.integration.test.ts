import { expect, test } from 'vitest';
import type { Overview } from '../../apis/web/status/schema.ts';
import { findOverdue } from '../../db/destination/scheduler/keyed-schedules.ts';
import { defineKind, scheduleIn, Type } from '../../index.ts';
import { idOfSchedule } from '../../messages/runs.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { createStage } from './schedules.fixture.ts';

const kindOf = (name: string, more: object = {}) =>
  defineKind({ name, data: Type.Object({}), lane: { concurrency: 2 }, handle: () => undefined, ...more });

async function open() {
  const stage = await createStage({ broker: false });
  const { pool } = stage;
  return {
    ...stage,
    add: (name: string) => scheduleIn(pool, kindOf(name), {}, { key: 'a', cron: '0 0 29 2 *' }),
    delay: (minutes: number) =>
      pool.query(
        'update ingestion.keyed_schedules set next_at = now() - $1::interval, check_at = now() - $1::interval',
        [`${minutes} min`],
      ),
    overdue: async (lanes = {}) => (await findOverdue(pool, 300, lanes)).map(({ kind }) => kind),
  };
}

test('the overview names the kinds whose schedules no consumer runs, also those that are gone', async () => {
  const stage = await open();
  for (const name of ['gone', 'former', 'unserved']) await stage.add(name);
  await stage.delay(4);
  expect(await stage.overdue()).toEqual([]);
  await stage.delay(6);
  const web = await stage.web([kindOf('renamed', { aliases: ['former'] }), kindOf('unserved'), kindOf('unused')]);
  const { kinds } = (await call(web, 'GET', '/v0/overview', undefined, (await logIn(web)).token)).body as Overview;
  const texts = kinds.flatMap(({ problems }) =>
    problems.flatMap((one) => (one.code === 'schedule_overdue' ? one.text : [])),
  );
  expect(texts).toEqual([
    expect.stringMatching(/kind gone .* The config lacks this kind/),
    expect.stringMatching(/kind renamed .* Check that a consumer/),
    expect.stringMatching(/kind unserved .* Check that a consumer/),
  ]);
});

test('a schedule is not overdue while its kind is paused, unless that kind is gone', async () => {
  const stage = await open();
  await stage.add('sync');
  await stage.delay(6);
  await stage.pool.query(`insert into ingestion.lanes (name, paused_at) values ('sync', now())`);
  expect([await stage.overdue({ sync: 'sync' }), await stage.overdue()]).toEqual([[], ['sync']]);
});

test('a schedule is not overdue while its run waits or has just ended, but it is if consumers keep skipping it', async () => {
  const { pool, ...stage } = await open();
  const kind = kindOf('sync');
  await stage.add('sync');
  const web = await stage.web([kind]);
  await call(web, 'POST', `/v0/keyed-schedules/${idOfSchedule(kind, 'a')}/run`, undefined, (await logIn(web)).token);
  await stage.delay(6);
  expect(await stage.overdue()).toEqual([]);

  await pool.query(`update ingestion.keyed_schedules set time_zone = 'Mars/Gale'`);
  await stage.consumer([kind]);
  await eventually(async () => {
    expect(await stage.column('select state from ingestion.messages')).toEqual(['stored']);
    expect(await stage.column('select from ingestion.line')).toEqual([]);
    expect(await stage.column('select check_at > now() from ingestion.keyed_schedules')).toEqual([true]);
  });
  expect(await stage.overdue()).toEqual([]);
  await pool.query(`update ingestion.messages set changed_at = now() - interval '6 min'`);
  expect(await stage.overdue()).toEqual(['sync']);
});

test('the search reads only a few of many schedules, whether they are on time or overdue', async () => {
  const { pool, ...stage } = await open();
  await stage.add('sync');
  await pool.query(`
    insert into ingestion.keyed_schedules
    select gen_random_uuid(), kind, n, cron, time_zone, body, null, since, next_at, check_at
      from ingestion.keyed_schedules, generate_series(1, 5000) n`);
  /** The counters belong to a transaction, so this reads them before the search commits. */
  async function rowsRead(): Promise<number> {
    const client = await pool.connect();
    const text = `select sum(pg_stat_get_xact_tuples_fetched(oid))::int as n from pg_class where starts_with(relname, 'keyed_schedules')`;
    const counts: number[] = [];
    const query = client.query.bind(client) as (...given: unknown[]) => Promise<{ rows: { n: number }[] }>;
    const counting = new Proxy(client, {
      get: (target, name) =>
        name === 'query'
          ? async (...given: unknown[]) => {
              counts.push(Number((await query(text)).rows[0]?.n));
              return query(...given);
            }
          : (Reflect.get(target, name) as unknown),
    });
    await findOverdue({ connect: () => Promise.resolve(counting) } as never, 300, {});
    return Number(counts.at(-1)) - Number(counts.at(-2));
  }
  expect(await rowsRead()).toBeLessThan(10);
  await stage.delay(6);
  expect(await rowsRead()).toSatisfy((n: number) => n > 0 && n < 10);
});
