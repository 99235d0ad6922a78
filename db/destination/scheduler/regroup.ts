// A message is assigned a lane and group when it is accepted. If the config changes, waiting messages must be moved to stay in order with
// newer messages. We detect changes by recomputing their group keys. Comparing the source code of the kind's `group` function would be
// unreliable, because bundlers rewrite it and it may call other code.
import type pg from 'pg';
import { MAX_BODY_BYTES, MAX_KEPT_BYTES } from '../../../messages/body.ts';
import { contentOf } from '../../../messages/content.ts';
import { escapeUnicode } from '../../../messages/failure.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { Lanes } from '../../../messages/lanes.ts';
import { isGroupOfRuns, NO_GROUP, placeInScheduler } from '../../../messages/placement.ts';
import type { KeptMessage, Message, Placement } from '../../../messages/message.ts';
import { lacksCharacter } from '../../errors.ts';
import { inTransaction, isolateRefused, type Pool, rowsOf } from '../../pool.ts';
import { byMessageId, change } from '../messages/change.ts';
import { joinBodies, MESSAGE_COLUMNS, queryMessages } from '../messages/messages.ts';
import { changeGroup } from '../messages/transitions.ts';

export interface Placing {
  kinds: Kinds;
  lanes: Lanes;
  /** The lane rules stored before this config was applied. */
  stored: ReadonlyMap<string, { ordered: boolean }>;
  /** Gets the messages before they are read. */
  screen?: ((messages: readonly KeptMessage[]) => Promise<void>) | undefined;
}

/** A message that belongs in a different lane or group under the current config. */
export interface Move {
  messageId: string;
  kind: string;
  fromLane: string;
  placement: Placement;
}

/** Recomputes a message's placement under the current config. Returns undefined if the message should not move. */
export function placeAgain(message: Message, { kinds, lanes, stored }: Placing): Placement | undefined {
  const { placement: current, version } = message;
  if (!current) return undefined;
  // A dead letter that had no group blocks none, and a redrive places it again.
  if (message.state === 'dead' && current.group === NO_GROUP && message.reason === 'invalid_message') return undefined;
  const content = contentOf(message, kinds);
  if (!('message' in content)) return undefined;
  // A message accepted as ordered stays ordered, even if its kind no longer is.
  if (current.group !== NO_GROUP && stored.get(current.lane)?.ordered && !content.kind.ordered) return undefined;
  const placed = placeInScheduler(content.kind.name, content, lanes);
  // A run stays in its schedule's own group, because two of them may be queued there, and would overlap in another group.
  const ownGroup = isGroupOfRuns(current.group) ? placed.debounce?.ownGroup : undefined;
  const placement = ownGroup === undefined ? placed : { lane: placed.lane, group: ownGroup };
  const { lane, group } = placement;
  // Messages for source rows are never ordered, so they can keep their group. For other messages, also compare the escaped group key,
  // because that is what we store if the database cannot encode the key.
  const isSameGroup = version !== undefined || group === current.group || escapeUnicode(group) === current.group;
  if (isSameGroup) return lane === current.lane ? undefined : { ...placement, group: current.group };
  return placement;
}

/** Row limit for each branch of the `SAMPLED` query. */
const SAMPLE = 300;

/** SQL that samples the scheduler's messages, to check cheaply whether any of them need to move to another lane or group. */
const SAMPLED = `
  select e.message_id from ingestion.lanes l cross join lateral (
    (select first.message_id from (select * from ingestion.groups where lane = l.name collate "C" order by key limit ${SAMPLE}) g
      cross join lateral (select message_id from ingestion.line
                           where lane = g.lane and group_key = g.key and lease is null and place >= g.head order by place limit 1) first)
    union all (select message_id from ingestion.line where lane = l.name collate "C" and lease is null order by group_key, place limit ${SAMPLE})
    union all (select message_id from ingestion.line where lane = l.name collate "C" and lease is not null order by group_key limit ${SAMPLE})
    union all (select message_id from ingestion.arrivals where lane = l.name collate "C" order by at, n limit ${SAMPLE})
    union all (select message_id from ingestion.arrivals where lane = l.name collate "C" order by at desc, n desc limit ${SAMPLE})
  ) e
  union (select message_id from ingestion.line order by message_id limit ${SAMPLE})
  union select message_id from (select * from ingestion.messages where died_at is not null order by died_at desc limit ${SAMPLE}) d
         where lane is not null`;

/** Samples unfinished messages to find any that the config now puts in another lane or group. Lanes with up to a few hundred are checked in full. */
export async function sampleMoves(database: Pool | pg.ClientBase, placing: Placing): Promise<Move[]> {
  const ids = (await rowsOf<[string]>(database, { rowMode: 'array', text: SAMPLED })).flat();
  return movesAmong(database, ids, placing);
}

/** Finds required moves across all unfinished messages in the scheduler. Rejects if `stop` is aborted. */
export async function findMoves(pool: Pool, placing: Placing, stop: AbortSignal): Promise<Move[]> {
  const text = `select message_id from ingestion.messages where due_at is not null and lane is not null
                union all select message_id from ingestion.messages where died_at is not null and state = 'dead' and lane is not null`;
  const ids = (await rowsOf<[string]>(pool, { rowMode: 'array', text })).flat();
  return movesAmong(pool, ids, placing, stop);
}

/**
 * Moves the waiting messages of these kinds out of other lanes. A move would end the lease of a running message, so it skips the lanes that
 * have one, and then resolves with false.
 */
export async function collectMessages(
  pool: Pool,
  names: readonly string[],
  placing: Placing,
  stop: AbortSignal,
): Promise<boolean> {
  const found = await rowsOf<{ ids: string[] | null }>(
    pool,
    `select case when count(e.message_id) = 0 then array_agg(m.message_id::text) end as ids
       from ingestion.messages m join unnest($1::text[], $2::text[]) as own (kind, lane) on own.kind = m.kind and own.lane <> m.lane
       left join ingestion.line e on e.message_id = m.message_id and e.lease is not null and e.until > now()
      where m.due_at is not null or m.died_at is not null and m.state = 'dead' group by m.lane`,
    [names, names.map(placing.lanes.of)],
  );
  const unleased = found.flatMap(({ ids }) => ids ?? []);
  const moves = await movesAmong(pool, unleased, placing, stop);
  if (moves.length > 0) await moveMessages(pool, moves);
  return found.every(({ ids }) => ids !== null);
}

/** Messages read per query. Kept small, because each body can be up to `MAX_BODY_BYTES`. */
const READ_AT_ONCE = 100;

async function movesAmong(
  database: Pool | pg.ClientBase,
  ids: readonly string[],
  placing: Placing,
  stop?: AbortSignal,
): Promise<Move[]> {
  const read = async (some: readonly string[], largest: number): Promise<KeptMessage[]> => {
    const text = `select ${MESSAGE_COLUMNS} from ingestion.messages m ${joinBodies(largest, largest)} where m.message_id = any ($1::uuid[])`;
    const rows = await queryMessages(database, text, [some]);
    const open = rows.filter(({ state }) => state === 'waiting' || state === 'dead');
    await placing.screen?.(open);
    return open;
  };
  const moves: Move[] = [];
  for (let start = 0; start < ids.length; start += READ_AT_ONCE) {
    stop?.throwIfAborted();
    for (const row of await read(ids.slice(start, start + READ_AT_ONCE), MAX_BODY_BYTES)) {
      const [message] = row.largeBytes === undefined ? [row] : await read([row.messageId], MAX_KEPT_BYTES);
      const placement = message && placeAgain(message, placing);
      if (placement)
        moves.push({ messageId: row.messageId, kind: row.kind, fromLane: row.placement?.lane ?? '', placement });
    }
  }
  return moves;
}

const MOVED_AT_ONCE = 5_000;
/** Timeout for the `regroup` call, in milliseconds. Its run time grows with the size of the lanes. */
const LONGEST_REGROUPING = 30 * 60_000;

/**
 * Moves messages in one transaction, because a partially moved group would lose its ordering. Only the final statement blocks polling on
 * the affected lanes. The target lanes' rules must already be registered.
 */
export async function moveMessages(pool: Pool, moves: readonly Move[]): Promise<void> {
  const sorted = (await withStorableKeys(pool, moves)).toSorted(byMessageId);
  const lanes = [...new Set(moves.flatMap(({ fromLane, placement }) => [fromLane, placement.lane]))];
  // Create rows for any lanes that no consumer has registered yet.
  await pool.query('insert into ingestion.lanes (name) select unnest($1::text[]) order by 1 on conflict do nothing', [
    lanes,
  ]);
  await inTransaction(pool, async (client) => {
    for (let start = 0; start < sorted.length; start += MOVED_AT_ONCE)
      await change(client, changeGroup, sorted.slice(start, start + MOVED_AT_ONCE));
    const regroup = { text: 'select ingestion.regroup($1)', values: [lanes], query_timeout: LONGEST_REGROUPING };
    await client.query(regroup);
  });
}

/** Escapes keys that the database encoding cannot represent, the same way as when messages are accepted. */
async function withStorableKeys(pool: Pool, moves: readonly Move[]): Promise<Move[]> {
  const unusual = new Set(moves.map(({ placement }) => placement.group).filter((key) => escapeUnicode(key) !== key));
  const refused = await isolateRefused(
    [...unusual],
    async (keys) => {
      await pool.query('select cardinality($1::text[])', [keys]);
    },
    (error) => lacksCharacter(error) || undefined,
  );
  const lacking = new Set(refused.map(({ item }) => item));
  return moves.map((move) => {
    const { group } = move.placement;
    return lacking.has(group) ? { ...move, placement: { ...move.placement, group: escapeUnicode(group) } } : move;
  });
}

/** Formats the affected kinds for display, as in `kinds "a", "b"`. */
export function kindsOf(moves: readonly Move[]): string {
  const names = [...new Set(moves.map(({ kind }) => `"${kind}"`))];
  return `${names.length === 1 ? 'kind' : 'kinds'} ${names.join(', ')}`;
}
