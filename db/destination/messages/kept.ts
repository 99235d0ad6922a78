// The data and results of messages that have succeeded. Trigger function `count_messages` deletes their rows when a message changes.
import { parsedOfKept } from '../../../messages/body.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import type { Attempt, KeptResult, Message } from '../../../messages/message.ts';
import { hashOfRules, maskStoredResult } from '../../../messages/result.ts';
import { bulkOf, columnsVia } from '../../bulk.ts';
import { hasRow, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { runTogether } from '../../together.ts';
import { withBodies } from '../dead-letters/bodies.ts';
import { referToOutcomes } from '../waits/references.ts';
import { keepBodies } from './bodies.ts';
import { ID } from './change.ts';

type Owner = Pick<Message, 'messageId' | 'kind' | 'cycle'>;
type Result = KeptResult & { message: Owner; hidden: number; refs?: string };

const OWNER = { ...ID, kind: ['text', ({ kind }: Owner) => kind] } as const;
const DATA = bulkOf<Owner>(OWNER);
const RESULTS = bulkOf<Result>({
  ...columnsVia<Result, Owner>(({ message }) => message, OWNER),
  cycle: ['int4', ({ message }) => message.cycle],
  hidden: ['int4', ({ hidden }) => hidden],
  result: ['json', ({ json }) => json],
  not_kept: ['text', ({ notKept }) => notKept],
  refs: ['json', ({ refs }) => refs],
});
const WHOLE_RESULT =
  '(case when refs is null then result else ingestion.with_outcomes(result, refs, stored_at) end)::text';

/** Writes what the attempts' kinds keep. Call inside the settling transaction. */
export async function keepContents(client: PoolClient, settled: readonly Attempt[]): Promise<void> {
  const keeping = settled.filter(({ outcome }) => 'keepsData' in outcome || 'keptResult' in outcome);
  if (keeping.length === 0) return;
  // An erasure cannot discard a first attempt from the broker, which has no row.
  const erased = await rowsOf<{ id: string; cycle: number }>(client, {
    name: 'read_pending_erasures',
    text: 'select message_id as id, cycle from ingestion.erasures where message_id = any ($1::uuid[])',
    values: bulkOf(ID).values(keeping.map(({ message }) => message)),
  });
  const withData: Message[] = [];
  const results: Result[] = [];
  for (const { message, outcome } of keeping) {
    if (
      outcome.state !== 'stored' ||
      erased.some(({ id, cycle }) => id === message.messageId && cycle >= message.cycle)
    )
      continue;
    if (outcome.keepsData) withData.push(message);
    const { kind, keptResult } = outcome;
    if (!keptResult) continue;
    const result = message.progress?.waited ? await referToOutcomes(client, keptResult) : keptResult;
    results.push({ ...result, message, hidden: hashOfRules(kind) });
  }
  if (withData.length + results.length === 0) return;
  const withoutBody = withData.filter(({ state }) => state === 'new');
  await keepBodies(client, withoutBody);
  const insert = <Item>(table: string, rows: ReturnType<typeof bulkOf<Item>>, items: Item[]) => {
    const text = `insert into ingestion.${table} (${rows.names}) select * from ${rows.unnest()} on conflict do nothing`;
    return items.length === 0 ? [] : [{ name: `insert_${table}`, text, values: rows.values(items) }];
  };
  await runTogether(client, [...insert('kept_data', DATA, withData), ...insert('results', RESULTS, results)]);
}

export async function readKept(pool: Pool, { messageId, cycle }: Owner) {
  const [result] = await rowsOf<{ json: string | null; notKept: 'too_large' | 'unwritable' | null; hidden: number }>(
    pool,
    `select ${WHOLE_RESULT} as json, not_kept as "notKept", hidden from ingestion.results where message_id = $1 and cycle = $2`,
    [messageId, cycle],
  );
  return { result, hasData: await hasRow(pool, 'select from ingestion.kept_data where message_id = $1', [messageId]) };
}

/** The data of a kind, or those of its results that were written with the same `hide`. */
export type KeptSet = { kind: string } & ({ part: 'data' } | { part: 'result'; hidden: number });

/** Selects the distinct values of `key`, with one index lookup for each. */
function distinct(table: string, ...key: string[]): string {
  const last = (condition: string) =>
    `(select ${key.join()} from ingestion.${table} where ${condition} order by ${key.join(' desc, ')} desc limit 1)`;
  const next = last(`(${key.join()}) < (s.${key.join(', s.')})`);
  return `(with recursive s as (${last('true')} union all select n.* from s, lateral ${next} n) table s) s`;
}

export const readKeptSets = (pool: Pool): Promise<KeptSet[]> =>
  rowsOf(
    pool,
    `select 'result' as part, kind, hidden from ${distinct('results', 'kind', 'hidden')}
      union all select 'data', kind, null from ${distinct('kept_data', 'kind')}`,
  );

const EXPIRED_AT_ONCE = 2_000;
const IS_AWAITED = 'exists (select from ingestion.awaited a where a.message_id = results.message_id offset 0)';

/** Deletes some of what is older than `age` ms. Resolves with true if there may be more. Never waits for a lock. */
export async function expireKept(pool: Pool, set: KeptSet, age: number): Promise<boolean> {
  const expire = (table: string, condition: string) => `
    delete from ingestion.${table} where message_id = any (array(
      select message_id from ingestion.${table} where kind = $1 and ${condition} and stored_at < now() - $2 * interval '1 ms'
       order by stored_at limit ${EXPIRED_AT_ONCE} for update skip locked))`;
  // `forgetBodies` gets the bodies that are locked, or that a rerun may need.
  const ofData = `
    with gone as (${expire('kept_data', 'true')} returning message_id), bodies as (
      delete from ingestion.message_bodies where message_id = any (array(
        select message_id from ingestion.message_bodies where message_id = any (array(table gone))
           and kept_cycle is null for update skip locked))
    ) select from gone`;
  const { rowCount } = await (set.part === 'data'
    ? pool.query(ofData, [set.kind, age])
    : pool.query(expire('results', `hidden = $3 and not ${IS_AWAITED}`), [set.kind, age, set.hidden]));
  return rowCount === EXPIRED_AT_ONCE;
}

/** Applies the kind's rules to some results that were written with others. Resolves with true if there may be more. */
export async function maskResults(pool: Pool, set: { kind: string; hidden: number }, kind: AnyKind): Promise<boolean> {
  const { hide } = kind;
  const rows = await rowsOf<Owner & Pick<Message, 'progress'> & { json: string | null; refers: boolean }>(
    pool,
    `select message_id as "messageId", kind, cycle, ${WHOLE_RESULT} as json, refs is not null as refers,
            (select progress from ingestion.message_bodies b where b.message_id = r.message_id) from ingestion.results r
      where kind = $1 and hidden = $2 order by stored_at desc limit 200`,
    [set.kind, set.hidden],
  );
  const masked: Result[] = [];
  for await (const [message, body] of withBodies(pool, rows, () => hide !== undefined)) {
    const { messageId, json, progress, refers } = message;
    let result: KeptResult = json === null ? {} : { json };
    if (json && hide) result = maskStoredResult(json, hide, body && parsedOfKept(messageId, body), progress);
    if (refers) result = await referToOutcomes(pool, result);
    masked.push({ ...result, message, hidden: hashOfRules(kind) });
  }
  const { rowCount } = await pool.query(
    `update ingestion.results r set result = i.result, refs = i.refs, not_kept = coalesce(i.not_kept, r.not_kept), hidden = i.hidden
       from ${RESULTS.unnest(2)} where (r.message_id, r.cycle) = (i.message_id, i.cycle) and r.message_id = any (array(
         select message_id from ingestion.results where message_id = any ($2::uuid[]) and hidden = $1 for update skip locked))`,
    [set.hidden, ...RESULTS.values(masked)],
  );
  return rowCount !== 0;
}
