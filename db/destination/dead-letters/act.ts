// Applies an operation to its dead letters, one batch at a time.
import type { KeptMessage, Placement } from '../../../messages/message.ts';
import { hasRow, type Pool, type PoolClient } from '../../pool.ts';
import { saveRefused } from './corrections.ts';
import { firstLetters } from './dead-letters.ts';
import { lookAgain } from '../scheduler/pending.ts';
import { change, changedAmong } from '../messages/change.ts';
import { joinBodies, MESSAGE_COLUMNS, type MessageColumns, messageReader } from '../messages/messages.ts';
import { assignGroup, discard, edit, redrive, rename, restore, sendAgain } from '../messages/transitions.ts';
import { lettersOf } from './letters-sql.ts';
import { type Operation, scopeOf } from './operations.ts';
import { SHORT_LIST } from './selection.ts';
import { conditionOfAction, TURN } from './taken.ts';

export type TakenLetter = KeptMessage & {
  revision: number;
  diedAt: string;
  /** Set if the rules of an edit don't apply to it. */
  refusal?: string;
};

const ofOperation = (value: string) => `(select ${value} from ingestion.operations where id = $1)`;
/**
 * SQL for the last dead letter that operation `$1` has processed. Uses subqueries, because with a join or an `or`, each batch
 * would rescan the index from the start. Before the first batch, the cursor is null, so we substitute `-infinity` and an arbitrary UUID.
 */
const CURSOR = `(${ofOperation(`coalesce(after_died_at, '-infinity')`)}, ${ofOperation('coalesce(after_message_id, id)')})`;

/** Returns a query for the time and the ID of the next `$2` letters of operation `$1`, and the values of its further parameters. */
function nextOf(operation: Operation): { next: string; values: unknown[] } {
  const { id, act, filter, hasIds, total, queues, again = false } = operation;
  const counted = { by: 'operation', id, listed: hasIds ? total : undefined } as const;
  const selection = { scope: scopeOf(operation), filter: filter ?? undefined, counted };
  const { sql, values, parts } = conditionOfAction({ act, selection, again }, 4);
  if (!again && (queues.length === 0 || act === 'rebuild'))
    return { next: firstLetters({ parts }, { sort: 'asc', limit: '$2', after: CURSOR }), values };
  // With any other index than that of the turns, each batch would sort all remaining letters. That is only faster if they are few.
  const condition = again || total <= SHORT_LIST ? sql : `m.died_at is not null and coalesce(${sql}, false)`;
  const next = `select ${TURN} as died_at, m.message_id from ${lettersOf(operation)} m
                 where ${condition} and (${TURN}, m.message_id) > ${CURSOR} order by 1, 2 limit $2`;
  return { next, values };
}

/** Returns the next batch of dead letters, oldest first. Capped at `bytes`, but includes at least one dead letter unless none remain. */
export async function readNextLetters(
  client: Pool | PoolClient,
  operation: Operation,
  limit: number,
  bytes: number,
): Promise<TakenLetter[]> {
  const { next, values } = nextOf(operation);
  const { rows } = await client.query<[revision: number, diedAt: string, ...MessageColumns]>({
    rowMode: 'array',
    text: `with next as materialized (${next}), sized as materialized (
       -- Reads only the bodies of the selected letters.
       select n.message_id, n.died_at, row_number() over oldest as place, sum(octet_length(b.body)) over oldest as size
         from next n left join ingestion.message_bodies b using (message_id)
       window oldest as (order by n.died_at, n.message_id rows unbounded preceding)
     )
     select m.revision, s.died_at::text, ${MESSAGE_COLUMNS}
       from sized s join ingestion.messages m using (message_id) ${joinBodies()}
      where coalesce(s.size, 0) <= $3 or s.place = 1 order by s.place`,
    values: [operation.id, limit, bytes, ...values],
  });
  const messageOf = messageReader();
  return rows.map(([revision, diedAt, ...columns]) => ({ ...messageOf(...columns), revision, diedAt }));
}

/** A letter that is sent again still counts as stored for its previous operation. This CTE sees the rows as they were before the change. */
const COUNT_SENT_AGAIN = `previous as (
  update ingestion.operations o set sent_again = o.sent_again + taken.letters
    from (select m.operation, count(*) as letters from changed c join ingestion.messages m using (message_id) group by 1) taken
   where o.id = taken.operation)`;

const TRANSITIONS = { redrive, edit, discard, restore };

/**
 * Applies an operation and resolves with the dead letters it changed, skipping any modified since they were read. `ownIds` restores the
 * sender's ID of messages that were stored under a hash. `placements` assigns new lanes and groups. Both are keyed by current message ID.
 * If the operation has `to`, only the letters of other programs change. Call it in a transaction.
 */
export async function actOn(
  client: PoolClient,
  { id, act, body, again = false, to = null }: Operation,
  letters: readonly TakenLetter[],
  source: string | null,
  ownIds: ReadonlyMap<string, string> = new Map(),
  placements: ReadonlyMap<string, Placement> = new Map(),
): Promise<{ id: string; cycle: number }[]> {
  async function apply(transition: typeof redrive) {
    const eligible = letters.filter(({ isLetter, refusal }) => refusal === undefined && (to === null || isLetter));
    const selected = eligible.map(({ messageId, revision }) => ({
      messageId,
      revision,
      operation: id,
      newSource: source ?? undefined,
    }));
    // Dead letters must reenter the scheduler in the order they died, so delay notifying it until any new IDs and groups have been assigned.
    const mayMove = ownIds.size + placements.size > 0;
    const changed = await change(client, mayMove ? { ...transition, notifies: false } : transition, selected, {
      // Ignore conflicts: a message can be selected twice if the clock was set back.
      also: `recorded as (
        insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at, body_before)
        select $1, m.message_id, m.cycle, m.attempt, m.reason, m.error_kind, m.error_message, m.died_at, b.body
          from changed c join ${lettersOf({ again })} m using (message_id)
               left join ingestion.message_bodies b on b.message_id = m.message_id and ${String(act === 'edit')}
            on conflict do nothing)${again ? `, ${COUNT_SENT_AGAIN}` : ''}`,
      values: [id],
    });
    const ids = changedAmong(letters, changed).map(({ messageId }) => messageId);
    if (act === 'edit' && body !== null)
      await client.query('update ingestion.message_bodies set body = $2 where message_id = any ($1)', [ids, body]);
    if (!mayMove) return changed;
    const placed = ids
      .map((messageId) => ({ messageId, placement: placements.get(messageId) }))
      .filter((one) => one.placement);
    await change(client, assignGroup, placed);
    const newIds = await renameLetters(client, ids, ownIds);
    const currentId = (old: string) => newIds.get(old) ?? old;
    await lookAgain(client, ids.map(currentId));
    return changed.map((one) => ({ ...one, id: currentId(one.id) }));
  }

  // The operation may have been paused or canceled while we were publishing to the broker.
  const isRunning = `select from ingestion.operations where id = $1 and state = 'running' for update`;
  if (!(await hasRow(client, isRunning, [id]))) return [];
  const changed = act === 'rebuild' ? [] : await apply(again ? sendAgain : TRANSITIONS[act]);
  const refused = letters.flatMap(({ messageId, refusal: why }) => (why === undefined ? [] : { messageId, why }));
  await saveRefused(client, id, refused);
  const last = letters.at(-1);
  await client.query({
    name: 'note_taken',
    text: `update ingestion.operations set taken = taken + $2, after_died_at = $3, after_message_id = $4, refused = refused + $5
            where id = $1`,
    values: [id, act === 'rebuild' ? letters.length : changed.length, last?.diedAt, last?.messageId, refused.length],
  });
  return changed;
}

/** Resolves with a map of old IDs to new IDs. If several dead letters claim the same ID, the first one wins. */
async function renameLetters(client: PoolClient, ids: readonly string[], ownIds: ReadonlyMap<string, string>) {
  const oldIds = new Map(ids.toReversed().map((id) => [ownIds.get(id), id]));
  const claims = [...oldIds].flatMap(([newId, messageId]) => (newId ? { messageId, newId } : []));
  const renamed = await change(client, rename, claims, {
    also: `moved as materialized (select ($1::jsonb ->> message_id::text)::uuid as old_id, message_id as new_id from changed),
           bodies as (update ingestion.message_bodies set message_id = new_id from moved where message_id = old_id),
           acts as (update ingestion.acts set message_id = new_id from moved where message_id = old_id)`,
    values: [Object.fromEntries(claims.map(({ newId, messageId }) => [newId, messageId]))],
  });
  return new Map(renamed.map(({ id }) => [oldIds.get(id), id]));
}
