// Finds messages to erase by unindexed criteria. Each query may take seconds on a large destination.
import { UUID_TEXT } from '../../../messages/body.ts';
import { inTransaction, type Pool, rowsOf } from '../../pool.ts';
import { hashOfGroup, KEEPS_PARENT } from './lineage.ts';

/** Regex for the message ID in the envelope at the start of a single-message body. Works in both JavaScript and PostgreSQL. */
export const CLAIMED_ID = String.raw`^\s*\{[^{]*"message_id"\s*:\s*"(${UUID_TEXT})"`;
/** How many leading bytes of a body are searched for `CLAIMED_ID`. */
export const ENVELOPE_BYTES = 512;

const scan = (pool: Pool, text: string, values: unknown[]): Promise<string[]> =>
  inTransaction(pool, async (client) => {
    await client.query('set local enable_seqscan to on; set local enable_hashjoin to on');
    return (await rowsOf<[string]>(client, { text, values, rowMode: 'array' })).flat();
  });

/** The letters of other programs have no group, so the queue in which they died stands for it. */
export const findInGroup = (pool: Pool, kinds: readonly string[], group: string): Promise<string[]> =>
  scan(pool, 'select message_id from ingestion.messages where coalesce(died_in, group_key) = $2 and kind = any ($1)', [
    kinds,
    group,
  ]);

/** Finds the runs of these keyed schedules. */
export const findRuns = (pool: Pool, kinds: readonly string[], schedules: readonly string[]): Promise<string[]> =>
  scan(
    pool,
    'select message_id from ingestion.messages where kind = any ($1) and ingestion.schedule_of(group_key, debounce) = any ($2::uuid[])',
    [kinds, schedules],
  );

const MAY_HAVE_CONTENT = `
  m.erased_cycle is distinct from m.cycle and (
    num_nonnulls(m.title, m.owner, m.row_key) > 0 or m.cycle > 0 or m.attempt > 1
    or exists (select from ingestion.message_bodies where message_id = m.message_id)
    or exists (select from ingestion.results where message_id = m.message_id)
    or exists (select from ingestion.follow_ups where parent_id = m.message_id))`;

/** Finds messages that may belong to a group without being stored under it: those with no group, runs, and those whose body contains the group's key. */
export const findNearGroup = (pool: Pool, kinds: readonly string[], group: string): Promise<string[]> =>
  scan(
    pool,
    `select message_id from ingestion.messages m left join ingestion.message_bodies b using (message_id)
      where kind = any ($1) and died_in is null
        and case when group_key is null then ${MAY_HAVE_CONTENT} else group_key <> $2 and (position($3 in b.body) > 0 or ingestion.is_schedule(group_key) and b.body is not null) end`,
    [kinds, group, Buffer.from(group)],
  );

const descendsFrom = (group: string) =>
  `deleted_groups && array(select ${hashOfGroup('name', group)} from unnest($1::text[]) as name)`;

/** Finds follow-ups whose ancestor was in this group but has been deleted by retention. */
export const findOrphans = (pool: Pool, kinds: readonly string[], group: string): Promise<string[]> =>
  scan(pool, `select message_id from ingestion.follow_ups where ${descendsFrom('$2::text')}`, [kinds, group]);

/** Finds follow-ups that erasure cannot trace to a group: a deleted ancestor had no group, or is gone without a record. */
export const findUntraceable = (pool: Pool, kinds: readonly string[]): Promise<string[]> =>
  scan(
    pool,
    `select message_id from ingestion.follow_ups f join ingestion.messages m using (message_id)
      where (${descendsFrom('null')}
             or (${KEEPS_PARENT} and not exists (select from ingestion.messages where message_id = f.parent_id)))
        and ${MAY_HAVE_CONTENT}`,
    [kinds],
  );

/** Finds messages by source row key, without querying the source. `key` holds the primary key values. */
export const findByRowKey = (pool: Pool, kinds: readonly string[], key: readonly string[]): Promise<string[]> =>
  scan(
    pool,
    `select message_id from ingestion.messages
      where kind = any ($1) and case when strpos(row_key, $3) > 0 then array(select value from json_each_text(row_key::json)) = $2 end`,
    [kinds, key, JSON.stringify(key[0])],
  );

/** Finds invalid messages whose body claims one of these IDs. Such messages are stored under a content hash instead of the claimed ID. */
export function findInvalid(pool: Pool, claimedIds: readonly string[]): Promise<string[]> {
  // The regex is 100 times slower than splitting the string, so it only confirms a match. The CASE expression stops the planner from
  // running either check on the bodies of valid messages.
  const claims = (body: string) => {
    const envelope = `encode(substring(${body} for ${ENVELOPE_BYTES}), 'escape')`;
    return `reason = 'invalid_message' and case when reason = 'invalid_message' and exists (
              select from string_to_table(${envelope}, '"message_id"') as rest where split_part(rest, '"', 2) = any ($1::text[])
            ) then substring(${envelope} from $2) = any ($1::text[]) end`;
  };
  return scan(
    pool,
    `select message_id from ingestion.messages join ingestion.message_bodies b using (message_id)
      where died_at is not null and ${claims('b.body')}
     union select message_id from ingestion.acts where ${claims('body_before')}`,
    [claimedIds, CLAIMED_ID],
  );
}
