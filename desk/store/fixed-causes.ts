// Remembers the causes that a redrive has fixed, so that their return can be reported as a regression. All plain rejections have one
// `cause_key`, so a cause is fixed, and comes back, in one queue.
import { IS_KNOWN } from '../../db/destination/dead-letters/known.ts';
import { TOTALS_NOW } from '../../db/destination/totals.ts';
import { type Database, inTransaction, type Pool, type PoolClient, rowsOf } from '../../db/pool.ts';
import { causeKey } from '../../messages/cause.ts';

/** A cause that comes back later than this is reported as a new one. */
const REMEMBERED = `interval '30 days'`;

/** Selects the redrives whose letters have all reached an outcome. */
const UNREVIEWED = `
  select id from ingestion.operations o
   where ordered_at > now() - ${REMEMBERED} and act = 'redrive' and not again and finished_at is not null and not is_reviewed
     and (select coalesce(sum(messages), 0) from ${TOTALS_NOW} t where operation = o.id and state = 'waiting') = 0
   order by ordered_at limit 10 for no key update skip locked`;

/** A review must not delay notifications, so it only reads this many letters of a redrive. Their IDs make them a random sample. */
const MAX_REVIEWED = 10_000;

const OUTCOMES = `
  select m.died_in as queue, a.reason, a.error_kind as "errorKind", a.error_message as error,
         every(m.state = 'stored' and m.operation = a.operation) as "isClean", max(m.changed_at)::text as "endedAt"
    from (select * from ingestion.acts where operation = $1 order by message_id limit ${MAX_REVIEWED}) a join ingestion.messages m using (message_id)
   where m.died_in is not null and a.error_message is not null group by 1, 2, 3, 4 order by max(m.changed_at)`;

type Outcome = Record<'queue' | 'reason' | 'errorKind' | 'error' | 'endedAt', string> & { isClean: boolean };

/** A redrive of only some letters has not fixed their cause, so the queue must not have others that were dead by then. */
const RECORD = `
  with outcomes as (
    select *, is_clean and not exists (
             select from ingestion.messages m where m.died_in = o.queue and m.died_at is not null and m.state = 'dead'
                and m.cause_key = o.cause_key and m.first_seen_at <= o.ended_at and not ${IS_KNOWN}) as is_fixed
      from jsonb_to_recordset($2) as o (cause_key uuid, queue text, is_clean boolean, ended_at timestamptz)
  ), failed as (
    delete from ingestion.fixed_causes f
     where fixed_at < now() - ${REMEMBERED} and (cause_key, queue) not in (select cause_key, queue from outcomes)
        or (cause_key, queue) in (select cause_key, queue from outcomes where not is_fixed)
  ), reviewed as (
    update ingestion.operations set is_reviewed = true where id = $1 returning ordered_at
  )
  insert into ingestion.fixed_causes select cause_key, queue, $1, (table reviewed), ended_at from outcomes where is_fixed
      on conflict (cause_key, queue) do update set operation = $1, redriven_at = excluded.redriven_at, fixed_at = excluded.fixed_at`;

async function review(client: PoolClient, operation: string): Promise<void> {
  const causes = new Map<string, { cause_key: string; queue: string; is_clean: boolean; ended_at: string }>();
  for (const { queue, reason, errorKind, error, isClean, endedAt } of await rowsOf<Outcome>(client, OUTCOMES, [
    operation,
  ])) {
    const key = causeKey(reason, errorKind, error);
    const wasClean = causes.get(key + queue)?.is_clean ?? true;
    causes.set(key + queue, { cause_key: key, queue, is_clean: wasClean && isClean, ended_at: endedAt });
  }
  await client.query(RECORD, [operation, JSON.stringify([...causes.values()])]);
}

/** Records the causes that the latest redrives have fixed. */
export const reviewRedrives = (pool: Pool): Promise<void> =>
  inTransaction(pool, async (client) => {
    // The check of another channel has to wait for this review, or it would miss a regression.
    await client.query('lock table ingestion.fixed_causes in exclusive mode');
    for (const { id } of await rowsOf<{ id: string }>(client, UNREVIEWED)) await review(client, id);
  });

export interface Regression {
  causeKey: string;
  queue: string;
  redrivenAt: Date;
}

// RabbitMQ records a death in whole seconds and by its own clock, so `died_at` only narrows the scan.
const deadSinceRedrive = (condition: string) => `exists (
  select from ingestion.messages m where m.died_in = f.queue and m.died_at > f.redriven_at - interval '1 minute' and m.state = 'dead'
     and m.cause_key = f.cause_key and ${condition})`;

const REGRESSIONS = `
  select cause_key as "causeKey", queue, redriven_at as "redrivenAt" from ingestion.fixed_causes f
   where cause_key = any ($1::uuid[]) and ($2::text[] is null or queue = any ($2)) and fixed_at > now() - ${REMEMBERED}
     and ${deadSinceRedrive(`m.first_seen_at > f.fixed_at and m.operation is null and ($3::text[] is null or m.kind = any ($3)) and not ${IS_KNOWN}`)}
     and not ${deadSinceRedrive('m.operation = f.operation')}
   order by queue`;

/** Finds the fixed causes among `causeKeys` that have new dead letters. A letter of the redrive that dies late shows that nothing was fixed. */
export const findRegressions = async (
  database: Database,
  causeKeys: readonly string[],
  { queues, kinds }: Record<'queues' | 'kinds', readonly string[] | undefined>,
): Promise<Regression[]> => (causeKeys.length === 0 ? [] : rowsOf(database, REGRESSIONS, [causeKeys, queues, kinds]));
