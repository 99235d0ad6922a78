// The cheap first phase of a comparison: finds the keys of rows that may differ, while both databases keep changing.
import { type Compared, findDigests, hashRange, type Key, type KeyRange, listRange } from '../capture/compare.ts';
import { type CountedMessage, listCountedMessages } from './verifications.ts';
import { fieldsOf, parsedOf } from '../../messages/body.ts';
import { hasTable, namesOf } from '../../messages/message-kind.ts';
import { inParts } from '../../runtime/parts.ts';
import type { Comparison } from './comparison.ts';
import { KEYS_AT_ONCE, LARGEST_RANGE } from './protocol.ts';

/** The result of one search step: the keys of rows that may differ, and the number of source rows scanned. */
export interface Suspects {
  keys: Key[];
  passed: number;
}

const EVERYTHING: KeyRange = { after: null, upTo: null };
/** On a hash mismatch, a range with more rows than this is split up and hashed again. Smaller ranges are compared row by row. */
const SMALLEST_RANGE = 3 * KEYS_AT_ONCE;
const PARTS = 16;
/** Target time for hashing one range, in milliseconds. Wider rows result in smaller ranges. */
const RANGE_TIME = 200;

/** Yields the keys of source rows that may differ, and of rows that may exist only in the destination. */
export async function* findSuspects(comparison: Comparison): AsyncGenerator<Suspects> {
  const { stored, evidence, hashesRanges } = comparison;
  if (stored && hashesRanges) yield* byHashes(comparison, stored, EVERYTHING);
  else if (stored && evidence === 'copy') yield* byRows(comparison, stored, EVERYTHING);
  else {
    for await (const rows of sourceRows(comparison, EVERYTHING))
      yield { keys: rows.map(({ key }) => key), passed: rows.length };
    yield* findOrphans(comparison);
  }
}

/** Finds rows that may differ by hashing key ranges in both databases. `size` is the rows per range, which by default adapts to the speed. */
async function* byHashes(
  comparison: Comparison,
  stored: Compared,
  { after, upTo }: KeyRange,
  size?: number,
): AsyncGenerator<Suspects> {
  let limit = size ?? SMALLEST_RANGE;
  const hashNext = async (from: Key | null) => {
    const began = performance.now();
    const hashed = await comparison.source.hash({ ...comparison.about, after: from, up_to: upTo, limit });
    const fitting = (limit * RANGE_TIME) / (performance.now() - began);
    limit = size ?? Math.ceil(Math.min(fitting, 4 * limit, LARGEST_RANGE));
    return hashed;
  };
  let ours = await hashNext(after);
  for (;;) {
    const range = { after, upTo: ours.last ?? upTo };
    // Hash one more row in the destination to detect extra rows. In parallel, the source hashes the next range.
    const [theirs, next] = await Promise.all([
      hashRange(stored, range, ours.rows + 1),
      ours.last && hashNext(ours.last),
    ]);
    if (theirs.rows === ours.rows && theirs.hash === ours.hash) yield { keys: [], passed: ours.rows };
    else if (ours.rows <= SMALLEST_RANGE) yield* byRows(comparison, stored, range);
    else yield* byHashes(comparison, stored, range, Math.ceil(ours.rows / PARTS));
    if (!next) return;
    [after, ours] = [ours.last, next];
  }
}

/** Compares by key lookup in both directions, so the two sides do not need the same sort order. */
async function* byRows(comparison: Comparison, stored: Compared, range: KeyRange): AsyncGenerator<Suspects> {
  for await (const rows of sourceRows(comparison, range)) {
    const keys = rows.map(({ key }) => key);
    const digests = await findDigests(stored, keys);
    yield { keys: keys.filter((_, n) => rows[n]?.digest !== digests[n]), passed: rows.length };
  }
  const listKeys = async (after: Key | null) => ({
    rows: await listRange({ ...stored, columns: [] }, { ...range, after }, KEYS_AT_ONCE),
  });
  for await (const rows of pagesOf(listKeys, range.after)) {
    const keys = rows.map(({ key }) => key);
    const { digests } = await comparison.source.find({ ...comparison.about, keys });
    yield { keys: keys.filter((_, n) => digests[n] === null), passed: 0 };
  }
}

const sourceRows = ({ source, about }: Comparison, range: KeyRange) =>
  pagesOf((after) => source.list({ ...about, after, up_to: range.upTo }), range.after);

async function* pagesOf<Row extends { key: Key }>(
  read: (after: Key | null) => Promise<{ rows: Row[]; is_cut?: boolean }>,
  after: Key | null,
): AsyncGenerator<Row[]> {
  for (;;) {
    const { rows, is_cut: isCut } = await read(after);
    if (rows.length > 0) yield rows;
    if (rows.length < (isCut ? 1 : KEYS_AT_ONCE)) return;
    after = rows.at(-1)?.key ?? null;
  }
}

/** Yields the keys of orphaned messages, which the balance still counts even though the source row is gone. */
export async function* findOrphans(comparison: Comparison): AsyncGenerator<Suspects> {
  const { pool, system, kind, format, source, about } = comparison;
  let after: string | undefined;
  do {
    const page = await listCountedMessages(pool, system, namesOf(kind), { after, withBodies: format !== undefined });
    const keys: Key[] = [];
    for (const messages of inParts(await withKeys(comparison, page.messages), KEYS_AT_ONCE)) {
      const { digests } = await source.find({ ...about, keys: messages.map(({ key }) => key) });
      const absent = messages.filter((_, n) => digests[n] === null);
      if (absent.length === 0) continue;
      // Other tables and programs can publish the same kind, so only the message ID proves that a message came from this table.
      const { rows } = await source.inspect({ ...about, keys: absent.map(({ key }) => key) });
      keys.push(...absent.filter(({ messageId }, n) => rows[n]?.message_id === messageId).map(({ key }) => key));
    }
    yield { keys, passed: 0 };
    after = page.last;
  } while (after !== undefined);
}

/** Pairs each message with its row key, skipping messages that do not identify a row in this table. */
async function withKeys({ pool, kind, format, table }: Comparison, messages: readonly CountedMessage[]) {
  const messageIds = messages.map(({ messageId }) => messageId);
  const stored = hasTable(kind) ? await format?.readKeys(pool, kind, messageIds) : undefined;
  return messages.flatMap(({ messageId, rowKey, body }) => {
    const named = fieldsOf(
      body === null ? parsedOf(rowKey ?? '{}') : format?.rowIn(parsedOf(Buffer.from(body, 'base64'))),
    );
    const key =
      stored?.get(messageId) ??
      table.key.flatMap(({ name }, n) => textsOf(named[name] ?? (format ? undefined : Object.values(named)[n])));
    return key.length === table.key.length ? { messageId, key } : [];
  });
}

const textsOf = (value: unknown): string[] =>
  typeof value === 'string' || typeof value === 'number' ? [String(value)] : [];
