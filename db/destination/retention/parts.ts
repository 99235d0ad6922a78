// SQL for retention. The statements scan by page range, because an index on the message timestamp would slow down every insert.
import { PRIMARY_LANE } from '../../../messages/lanes.ts';
import { KEYED_PREFIX } from '../../../messages/outgoing.ts';
import { type PoolClient, rowsOf } from '../../pool.ts';
import { IS_EDITED } from '../dead-letters/dead-letters.ts';
import { IS_SET_ASIDE } from '../dead-letters/letters-sql.ts';
import { RELINK_FOLLOW_UPS } from '../erasure/lineage.ts';
import { TOTALS_NOW } from '../totals.ts';
import { HORIZON } from './horizons.ts';
import { deleteOf } from '../messages/change.ts';

/** All times are in milliseconds, and null means forever. */
export interface Rules {
  /** One entry per kind name or alias. `history` is how long actions on successful messages are kept. */
  kinds: ({ kind: string; lane: string } & Record<
    'stored' | 'deleted' | 'discarded' | 'dead' | 'history',
    number | null
  >)[];
  /** How long to keep discarded messages of kinds that no consumer has ever had. */
  unknown: number | null;
  audit: number | null;
}

/** The tables, in the order a pass visits them. Actions must be deleted before their operation. */
export const PARTS = ['messages', 'acts', 'operations', 'audit', 'commands', 'descriptions'] as const;
export type Part = (typeof PARTS)[number];

/** Deletes expired rows in the page range [`from`, `to`). Resolves with the number of rows deleted. */
export async function forgetPages(
  client: PoolClient,
  part: Part,
  rules: Rules,
  { from, to }: { from: number; to: number },
): Promise<number> {
  const values = [`(${from},0)`, `(${to},0)`, rules.audit, rules.unknown, JSON.stringify(rules.kinds)];
  const text = `
    with given as (select $3::float8 as audit, $4::float8 as unknown),
         rules as materialized (
           select * from json_to_recordset($5) as r (kind text, lane text, stored float8, deleted float8, discarded float8, dead float8, history float8)
         ), ${STATEMENTS[part]}
    select count(*)::int as rows from gone`;
  return (await rowsOf<{ rows: number }>(client, text, values))[0]?.rows ?? 0;
}

const inPages = (row: string) => `${row}.ctid >= $1::tid and ${row}.ctid < $2::tid`;
const ago = (milliseconds: string) => `now() - (${milliseconds}) * interval '1 ms'`;
const AUDIT_BEGINS = ago('select audit from given');

/** Selects rows matching `condition`. Locked rows are skipped until the next pass, so retention never blocks on them. */
const unlocked = (table: string, row: string, condition: string, joins = '') => `ctid = any (array(
  select ${row}.ctid from ingestion.${table} ${row} ${joins} where ${inPages(row)} and ${condition} for update of ${row} skip locked))`;

const deleteWhere = (table: Exclude<Part, 'messages'>, row: string, condition: string) =>
  `gone as (delete from ingestion.${table} where ${unlocked(table, row, condition)} returning *)`;

/** When actions are deleted, also clears the edited bodies stored on their operations. */
const blankEdits = (acts: string) => `
  edits as (
    update ingestion.operations set body = null where id = any (array(select distinct operation from ${acts})) and body is not null
  )`;

const WITH_MESSAGE = ['commands', 'follow_ups'].map(
  (table) =>
    `its_${table} as (delete from ingestion.${table} where message_id = any (array(select message_id from gone)))`,
);

/**
 * SQL for a message's retention period, where null means forever. We keep a message as long as its source row exists, or the next snapshot would
 * process and count that row again. A filtered-out row still exists too: its message is in state `deleted`, but has a digest in `content`.
 * The dead letter of a row never expires, because it is the only sign that the destination differs from the source. A letter that no
 * operator has discarded stays as long as a dead one.
 */
const AGE_OF_MESSAGE = `
  case when m.reason = 'replaced' then r.stored
       when m.state = 'deleted' then case when m.content is null then r.deleted end
       when m.version is not null then null
       when m.state = 'stored' then r.stored
       when m.state = 'dead' then r.dead
       when m.state <> 'discarded' then null
       when ${IS_SET_ASIDE} then r.dead
       when r.kind is not null then r.discarded
       when m.kind <> all (array(select unnest(kinds) from ingestion.lanes union select name from ingestion.kinds)) then (select unknown from given) end`;

/** A dead letter that blocks its group is still in `line`, and one that a parent waits for is in `awaited`. */
const IS_OLD_MESSAGE = `
  m.changed_at < ${ago(AGE_OF_MESSAGE)}
  and not exists (select from horizons h where h.lane = coalesce(r.lane, '${PRIMARY_LANE}') and h.source in ('', replace(m.source, '${KEYED_PREFIX}', ''))
                                           and h.at <= m.changed_at)
  and (m.lane is null or not exists (select from ingestion.line e where e.message_id = m.message_id offset 0))
  and (m.version is null or not exists (
        select from ingestion.message_bodies b where b.message_id = m.message_id and b.late_attempt_at >= ${ago('r.deleted')} offset 0))
  and not exists (select from ingestion.awaited a where a.message_id = m.message_id offset 0)
  -- An unfinished operation may still have to take this dead letter, or to report that it has died again.
  and (m.state <> 'dead' or not exists (
        select from ingestion.operations o where o.finished_at is null and (o.id = m.operation or m.kind = any (o.kinds) and m.died_at <= o.until)))
  -- The first message of an idempotency key is the only way to find its latest one.
  and (m.reused_as is null or not exists (select from ingestion.messages n where n.message_id = m.reused_as offset 0))`;

const STATEMENTS: Record<Part, string> = {
  // Deleting messages fires a trigger that deletes their content and lowers the totals. The balance still needs those counts, so we add them
  // back. We leave out the cause of failure, so that the desk does not show them. An expired dead letter counts as discarded from then on.
  messages: `
    horizons as materialized (select lane, source, ${HORIZON} as at from ingestion.horizons h),
    gone as (${deleteOf(unlocked('messages', 'm', IS_OLD_MESSAGE, 'left join rules r using (kind)'))} returning *),
    its_acts as (delete from ingestion.acts where message_id = any (array(select message_id from gone)) returning operation),
    ${blankEdits('its_acts')}, ${WITH_MESSAGE.join(', ')},
    ${RELINK_FOLLOW_UPS},
    counted as (
      select kind, source, case when state = 'dead' then 'discarded' else state end as state,
             case when state = 'stored' then attempt end as attempt, reason, operation, count(*) as messages
        from gone group by 1, 2, 3, 4, 5, 6
    ), added_back as (
      insert into ingestion.totals_changes (kind, source, state, attempt, reason, operation, messages) table counted
    ), noted as (
      insert into ingestion.forgotten as f select kind, source, state, attempt, reason, sum(messages) from counted group by 1, 2, 3, 4, 5
      on conflict (kind, source, state, attempt, reason) do update set messages = f.messages + excluded.messages
    )`,

  // Keep the actions for an edit that is still in effect, or `verify` would report the row as different.
  acts: `
    ${deleteWhere(
      'acts',
      'h',
      `coalesce((select m.state in ('stored', 'deleted') and (h.at < ${ago('r.history')}) is true and not (m.version is not null and ${IS_EDITED})
                   from ingestion.messages m left join rules r using (kind) where m.message_id = h.message_id),
                h.at < ${AUDIT_BEGINS})`,
    )}, ${blankEdits('gone')}`,

  operations: deleteWhere(
    'operations',
    'o',
    `o.finished_at < ${AUDIT_BEGINS} and not exists (select from ingestion.acts where operation = o.id offset 0)`,
  ),

  // Erasure entries are kept forever, as proof that the erasure happened.
  audit: deleteWhere('audit', 'a', `a.at < ${AUDIT_BEGINS} and a.action <> 'erase'`),

  // A canceled message's key can only be reused while the cancel command exists (`frees_key`), so keep that command as long as the message.
  // The `issued` column is in microseconds.
  commands: deleteWhere(
    'commands',
    'c',
    `c.issued < extract(epoch from ${AUDIT_BEGINS}) * 1000000
     and not (c.frees_key and exists (select from ingestion.messages where message_id = c.message_id offset 0))`,
  ),

  // Keep old table descriptions while they may be needed. Each copied row refers to the description it was read with, and cannot be stored without it.
  descriptions: deleteWhere(
    'descriptions',
    'd',
    `exists (select from ingestion.descriptions n
              where (n.source, n.table_name, n.kind) = (d.source, d.table_name, d.kind) and n.sent_at > d.sent_at
                and greatest(n.first_received_at, d.sent_at) < ${AUDIT_BEGINS} and (d.applied_to is null or n.applied_to = d.applied_to))
     and not exists (select from ${TOTALS_NOW} t where source = d.source and (state = 'waiting' or cause_key is not null)
                     having sum(messages) > 0)`,
  ),
};

/** Moves the message counts of deleted operations to `operation = null`. Counts that later appear under their IDs are moved on the next call. */
export async function mergeTotalsOfOperations(client: PoolClient): Promise<void> {
  await client.query(`
    insert into ingestion.totals_changes (kind, source, state, attempt, reason, cause_key, operation, messages)
    select kind, source, state, attempt, reason, cause_key, moved.*
      from (select kind, source, state, attempt, reason, cause_key, operation, sum(messages) as messages from ${TOTALS_NOW} t
             where operation is not null and not exists (select from ingestion.operations where id = t.operation)
             group by 1, 2, 3, 4, 5, 6, 7 having sum(messages) <> 0) t,
           lateral (values (t.operation, -t.messages), (null, t.messages)) moved`);
}
