// A message gets its lane and its group when it is accepted. If the config changes while it waits, it has to move, or it would not be
// ordered with the messages that come after the change. The source text of `group` says little, because bundlers rewrite it and it may call
// other code, so the keys of waiting messages are computed again.
import type pg from 'pg';
import { MAX_BODY_BYTES, MAX_KEPT_BYTES } from '../../../messages/body.ts';
import { contentOf } from '../../../messages/content.ts';
import { escapeUnicode } from '../../../messages/failure.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { Lanes } from '../../../messages/lanes.ts';
import { NO_GROUP, placeInScheduler } from '../../../messages/placement.ts';
import type { KeptMessage, Message, Placement } from '../../../messages/message.ts';
import { lacksCharacter } from '../../errors.ts';
import { inTransaction, isolateRefused, type Pool, rowsOf } from '../../pool.ts';
import { byMessageId, change } from '../messages/change.ts';
import { joinBodies, MESSAGE_COLUMNS, type MessageColumns, messageReader } from '../messages/messages.ts';
import { changeGroup } from '../messages/transitions.ts';

export interface Placing {
  kinds: Kinds;
  lanes: Lanes;
  /** The rules of the lanes before this config. */
  stored: ReadonlyMap<string, { ordered: boolean }>;
}

/** A message that the config places elsewhere. */
export interface Move {
  messageId: string;
  kind: string;
  fromLane: string;
  placement: Placement;
}

/** Returns where the config places a message in the scheduler, or undefined if it should stay where it is. */
export function placeAgain(message: Message, { kinds, lanes, stored }: Placing): Placement | undefined {
  const { placement: current, version } = message;
  if (!current) return undefined;
  const content = contentOf(message, kinds);
  if (!('message' in content)) return undefined;
  // A message keeps the order under which it was accepted, even if its kind no longer has one.
  if (current.group !== NO_GROUP && stored.get(current.lane)?.ordered && !content.kind.ordered) return undefined;
  const { lane, group } = placeInScheduler(content.kind.name, content, lanes);
  // The group of a source row changes with its content, and has no order. A database that lacks a character has stored an escaped key.
  const isSameGroup = version !== undefined || group === current.group || escapeUnicode(group) === current.group;
  if (isSameGroup) return lane === current.lane ? undefined : { lane, group: current.group };
  return { lane, group };
}

/** How many messages a sample takes from each of its parts. */
const SAMPLE = 300;

/** Samples each lane: the first messages of some groups, the start of the queue, and both ends of the pending entries. Then the latest dead letters. */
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

/** Returns the moves that a sample of the unfinished messages needs. The sample has all of them unless a lane has more than a few hundred. */
export async function sampleMoves(database: Pool | pg.ClientBase, placing: Placing): Promise<Move[]> {
  const ids = (await rowsOf<[string]>(database, { rowMode: 'array', text: SAMPLED })).flat();
  return movesAmong(database, ids, placing);
}

/** Resolves with the moves that all unfinished messages in the scheduler need. Rejects if `stop` is aborted. */
export async function findMoves(pool: Pool, placing: Placing, stop: AbortSignal): Promise<Move[]> {
  const text = `select message_id from ingestion.messages where due_at is not null and lane is not null
                union all select message_id from ingestion.messages where died_at is not null and state = 'dead' and lane is not null`;
  const ids = (await rowsOf<[string]>(pool, { rowMode: 'array', text })).flat();
  return movesAmong(pool, ids, placing, stop);
}

/** Messages that are read together. Their bodies may have up to `MAX_BODY_BYTES` each. */
const READ_AT_ONCE = 100;

async function movesAmong(
  database: Pool | pg.ClientBase,
  ids: readonly string[],
  placing: Placing,
  stop?: AbortSignal,
): Promise<Move[]> {
  const read = async (some: readonly string[], largest: number): Promise<KeptMessage[]> => {
    const text = `select ${MESSAGE_COLUMNS} from ingestion.messages m ${joinBodies(largest, largest)} where m.message_id = any ($1::uuid[])`;
    const messageOf = messageReader();
    const rows = await rowsOf<MessageColumns>(database, { rowMode: 'array', text, values: [some] });
    return rows.map((row) => messageOf(...row)).filter(({ state }) => state === 'waiting' || state === 'dead');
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
/** In milliseconds. The last statement takes as long as the lanes are large. */
const LONGEST_REGROUPING = 30 * 60_000;

/**
 * Moves messages in one transaction, because a group that was half moved would have no order. The polls of their lanes wait only for its
 * last statement. The rules of the new lanes must be registered.
 */
export async function moveMessages(pool: Pool, moves: readonly Move[]): Promise<void> {
  const sorted = (await withStorableKeys(pool, moves)).toSorted(byMessageId);
  const lanes = [...new Set(moves.flatMap(({ fromLane, placement }) => [fromLane, placement.lane]))];
  // A lane has no row if no consumer has ever had it in its config.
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

/** Escapes the keys that the encoding of the database cannot represent, as accepting their messages would. */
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
    const { lane, group } = move.placement;
    return lacking.has(group) ? { ...move, placement: { lane, group: escapeUnicode(group) } } : move;
  });
}

/** Names the kinds of some moves, as in `kinds "a", "b"`. */
export function kindsOf(moves: readonly Move[]): string {
  const names = [...new Set(moves.map(({ kind }) => `"${kind}"`))];
  return `${names.length === 1 ? 'kind' : 'kinds'} ${names.join(', ')}`;
}
