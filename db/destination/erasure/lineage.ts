// SQL for tracking follow-up ancestry. When retention deletes an ancestor, the ancestry is preserved in the descendant's `follow_ups` row.

/** A follow-up lists its deleted ancestors and their groups. Chains can be any length, so keep only this many entries at each end of a list. */
const KEPT_PER_END = 50;

/** SQL for a hash that identifies a kind's group. A null group stands for the kind's ungrouped messages. `leave_family` repeats it. */
export const hashOfGroup = (kind: string, group: string): string =>
  `md5(json_build_array(${kind}, ${group})::text)::uuid`;

/** SQL for whether a follow-up descends from a source row's message. Reusing a message key can make the ancestry circular, so `union` is needed. */
export const followsRow = (messageId: string): string => `exists (
  with recursive up as (
    select parent_id, follows_row from ingestion.follow_ups where message_id = ${messageId}
     union select above.parent_id, above.follows_row from up join ingestion.follow_ups above on above.message_id = up.parent_id
  )
  select from up where follows_row or (select version is not null from ingestion.messages where message_id = up.parent_id))`;

const endsOf = (list: string) => `(
  select a[:${KEPT_PER_END}] || a[greatest(${KEPT_PER_END}, cardinality(a) - ${KEPT_PER_END}) + 1:] from (select ${list} as a offset 0) whole)`;
const distinct = (list: string) =>
  `array(select id from unnest(${list}) with ordinality as u (id, n) group by id order by min(n))`;
const isGone = (messageId: string) => `(${messageId} in (select message_id from gone))`;
/** SQL for whether `parent_id` still names a follow-up's ancestor. Once that is deleted, another message may get its ID. */
export const KEEPS_PARENT = 'parent_id is distinct from deleted_ancestors[1]';

/**
 * CTEs that copy the ancestry of messages being deleted to their follow-ups, so that erasure can still trace them. A CTE named `gone` must
 * list the messages being deleted. Each chain of follow-ups is walked once, from the top.
 */
export const RELINK_FOLLOW_UPS = `
  lineage as (
    with recursive down as (
      select message_id, coalesce(parent_id, message_id) as parent_id, deleted_ancestors, deleted_groups, follows_row, true as is_gone
        from (select distinct parent_id as message_id from ingestion.follow_ups where parent_id = any (array(select message_id from gone))) parents
        left join ingestion.follow_ups using (message_id) where (${isGone('parent_id')} and ${KEEPS_PARENT}) is not true
       union all
      select f.message_id, d.parent_id, ${endsOf('d.deleted_ancestors || d.message_id || f.deleted_ancestors')},
             ${endsOf(distinct(`d.deleted_groups || ${hashOfGroup('p.kind', 'p.group_key')} || f.deleted_groups`))},
             d.follows_row or p.version is not null or f.follows_row, ${isGone('f.message_id')}
        from down d, lateral (select * from ingestion.messages where message_id = d.message_id offset 0) p,
             lateral (select * from ingestion.follow_ups where parent_id = d.message_id and ${KEEPS_PARENT} offset 0) f
       where d.is_gone
    )
    select * from down where not is_gone
  ), relinked as (
    update ingestion.follow_ups f
       set parent_id = l.parent_id, deleted_ancestors = l.deleted_ancestors, deleted_groups = l.deleted_groups, follows_row = l.follows_row
      from lineage l where f.message_id = l.message_id
  )`;
