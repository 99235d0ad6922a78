import { addHistory, addTime, emptySums } from '../../db/destination/history.ts';
import { createPool } from '../../db/pool.ts';
import { defineConfig, defineKind, findMessages, outcome, startConsumer, startWeb, Type } from '../../index.ts';
import { JOB_STATES } from '../../messages/job-state.ts';
import { OPERATOR } from '../../test/harness/secret.ts';
import { inWords, say } from '../figures.ts';
import type { Servers, Table } from './servers.ts';

const kindNamed = (name: string) =>
  defineKind({ name, data: Type.Object({}), group: () => 'tenant1', keep: { data: '7d' }, handle: () => undefined });
const [large, small] = [kindNamed('large'), kindNamed('small')];
const idOf = (n: number) => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`;

/** The oldest 1,000 messages are of the small kind. Of every 1,000, 10 wait, 10 are scheduled, 1 is retrying, 1 is dead, and 100 have a group. */
const FILL = `
  with added as (
    insert into ingestion.messages (message_id, kind, source, state, attempt, changed_at, due_at, died_at, reason, cause_key, error_kind, error_message, lane, group_key)
    select ('00000000-0000-4000-8000-' || lpad(n::text, 12, '0'))::uuid, case when n < 1000 then 'small' else 'large' end, 'app',
           case when r < 21 then 'waiting' when r = 21 then 'dead' else 'stored' end, (r >= 20)::int, at,
           case when r < 10 then at when r < 21 then at + interval '30 days' end, case when r = 21 then at end,
           case when r = 21 then 'invalid' end, case when r = 21 then md5('')::uuid end, case when r in (20, 21) then 'invalid' end,
           case when r in (20, 21) then 'the card was declined' end, case when r < 100 then 'primary' end, case when r < 100 then 'tenant' || n % 97 end
      from generate_series($1::int, $2::int - 1) n, mod(n, 1000) r, lateral (select now() - interval '1 day' + n / 100 * interval '100 ms' as at) t
    returning message_id, kind, state)
  insert into ingestion.message_bodies (message_id, body)
  select message_id, convert_to(json_build_object('message_id', message_id, 'data', json_build_object('customer', 'cus_' || right(message_id::text, 8)))::text, 'utf8')
    from added where state <> 'stored'`;
const FILL_HISTORY = `
  insert into ingestion.history
  select kind, minutes, since - n * minutes * interval '1 min', succeeded * minutes, failed, dead, durations, waits
    from ingestion.history, generate_series(1, case minutes when 1 then 48 * 60 else 168 end) n`;
const JOIN = 'select count(state)::int as found from reports left join ingestion.jobs on id = job';

export async function measureLookups({ database, options }: Servers, size: number): Promise<Table> {
  const { client } = database;
  const config = defineConfig({ kinds: [large, small] });
  await (await startConsumer(config, options)).stop();
  for (let n = 0; n < size; n += 100_000) await client.query(FILL, [n, Math.min(size, n + 100_000)]);
  const pool = createPool(database.url, { name: 'bench', logger: options.logger });
  const sums = { ...emptySums(), succeeded: 1_000 };
  for (let time = 10; time < 1_010; time += 1) for (const one of [sums.durations, sums.waits]) addTime(one, time);
  await addHistory(pool, new Map([['large', sums]])).finally(() => pool.end());
  await client.query(FILL_HISTORY);
  await client.query('create table reports as select message_id as job from ingestion.messages limit 100');
  await client.query('vacuum analyze');
  for (const name of ['messages_by_phase', 'history'])
    say(`${name}: ${inWords(await database.number(`select pg_total_relation_size('ingestion.${name}')`))} bytes`);

  const web = await startWeb(config, options);
  const json = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(OPERATOR) };
  const { token } = (await (await fetch(`${web.url}/v0/login`, json)).json()) as { token: string };
  const get = async (path: string): Promise<unknown> =>
    (await fetch(`${web.url}/v0/${path}`, { headers: { authorization: `Bearer ${token}` } })).json();

  const slowest = new Map<string, number>();
  async function time(label: string, expected: string, ask: () => Promise<unknown>): Promise<void> {
    const began = performance.now();
    const answer = JSON.stringify(await ask());
    slowest.set(label, Math.max(slowest.get(label) ?? 0, Math.ceil(performance.now() - began)));
    if (!answer.includes(expected)) throw new Error(`${label}: expected ${expected} in ${answer.slice(0, 500)}`);
  }
  const dead = size - 1_000 + 21;
  const customer = `cus_${idOf(dead).slice(-8)}`;
  await time('`outcome`', 'declined', () => outcome(client, idOf(dead)));
  await time('a join of 100 rows with the view', '100', async () => (await client.query<object>(JOIN)).rows);
  for (const kind of [large, small])
    for (const state of JOB_STATES) {
      const expected = ['running', 'discarded', 'replaced'].includes(state) ? '"messages":[]' : `"state":"${state}"`;
      await time('`findMessages`, any state', expected, () => findMessages(client, { kind, state }));
      await time('`findMessages` with a group', 'messages', () =>
        findMessages(client, { kind, state, group: 'tenant1' }),
      );
      await time('the list of a kind, any state', expected, () => get(`messages?kind=${kind.name}&job_state=${state}`));
    }
  await time('the first page', `"retrying":${size / 1_000 - 1}`, () => get('overview'));
  await time('a message with its data', customer, () => get(`messages/${idOf(dead)}?content=true`));
  await time('a week of history', '"succeeded":60000', () => get('history?kind=large&period=week'));
  await time('a search for a value in a dead letter', idOf(dead), () => get(`messages?q=${customer}`));
  await time('the same at the desk', idOf(dead), () => get(`dead-letters?q=${customer}`));
  await time('a search in the small kind', idOf(5), () => get('messages?kind=small&q=cus_00000005'));
  await web.stop();
  return { of: `with ${inWords(size)} messages`, head: ['lookup', 'slowest answer, ms'], rows: [...slowest] };
}
