// Table `erasures` lists the messages that still have to be removed from the stores besides the destination.
import type { ErasedCycles } from '../../../messages/erased.ts';
import { hasRow, type Pool, type PoolClient, rowsOf } from '../../pool.ts';

export interface PendingErasure {
  message_id: string;
  cycle: number;
  request: number;
  has_died: boolean;
}

/** `isUrgent`: an operator waits for one of them. Undefined if none is due. */
export async function readDue(pool: Pool): Promise<{ isUrgent: boolean } | undefined> {
  const text = `select bool_or(request > 0 and not is_cleaned) as "isUrgent" from ingestion.erasures where due_at <= now() having count(*) > 0`;
  return (await rowsOf<{ isUrgent: boolean }>(pool, { name: 'read_due_erasures', text }))[0];
}

/** Those that an operator waits for come first. */
export const takeDue = (client: PoolClient, limit: number): Promise<PendingErasure[]> =>
  rowsOf(
    client,
    `select message_id, cycle, request::float8, has_died from ingestion.erasures where due_at <= now()
      order by request > 0 and not is_cleaned desc, due_at limit $1`,
    [limit],
  );

const TAKEN = `json_to_recordset($1) as i (message_id uuid, cycle integer, request bigint)`;
const IS_TAKEN = `(e.message_id, e.cycle, e.request) = (i.message_id, i.cycle, i.request)`;

/** Makes them due again after `delay` ms if this was their first cleaning, and deletes the others. */
export async function noteCleaned(client: PoolClient, taken: readonly PendingErasure[], delay: number): Promise<void> {
  await client.query(
    `with finished as (delete from ingestion.erasures e using ${TAKEN} where ${IS_TAKEN} and is_cleaned)
     update ingestion.erasures e set is_cleaned = true, problem = null, due_at = now() + $2 * interval '1 ms'
       from ${TAKEN} where ${IS_TAKEN} and not is_cleaned`,
    [JSON.stringify(taken), delay],
  );
}

/** Makes them due again after `delay` ms. */
export async function noteProblem(
  client: PoolClient,
  taken: readonly PendingErasure[],
  problem: string,
  delay: number,
): Promise<void> {
  await client.query(
    `update ingestion.erasures e set problem = $2, due_at = now() + $3 * interval '1 ms' from ${TAKEN} where ${IS_TAKEN}`,
    [JSON.stringify(taken), problem, delay],
  );
}

/** Counts the messages of a request that have not been cleaned once. Undefined if there is no such request. */
export async function readProgress(
  pool: Pool,
  request: number,
): Promise<{ pending: number; problem: string | null } | undefined> {
  const text = `
    select e.* from ingestion.audit a,
           (select count(*)::int as pending, min(problem) as problem from ingestion.erasures where request = $1 and not is_cleaned) e
     where a.id = $1 and a.action = 'erase'`;
  return (await rowsOf<{ pending: number; problem: string | null }>(pool, text, [request]))[0];
}

export const hasPending = (pool: Pool): Promise<boolean> => hasRow(pool, 'select from ingestion.erasures limit 1', []);

/** Finds those of some messages that were erased, or whose source row was deleted. */
export async function readErasedCycles(pool: Pool, messageIds: readonly string[]): Promise<ErasedCycles> {
  const rows = await rowsOf<[string, number]>(pool, {
    name: 'read_erased_cycles',
    rowMode: 'array',
    text: `
      select message_id, max(cycle) from (
        select message_id, greatest(erased_cycle, case when state = 'deleted' and content is null then cycle - 1 end) as cycle
          from ingestion.messages where message_id = any ($1::uuid[])
        union all select message_id, cycle from ingestion.erasures where message_id = any ($1::uuid[])
      ) erased where cycle is not null group by message_id`,
    values: [messageIds],
  });
  return new Map(rows);
}
