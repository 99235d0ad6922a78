// The exact second phase of a comparison: confirms which suspect rows really differ.
import { isDeepStrictEqual } from 'node:util';
import { findKeys, type Key } from '../capture/compare.ts';
import { readDestinationRows } from './verifications.ts';
import { pause } from '../../runtime/abort.ts';
import { CodedError } from '../../runtime/errors.ts';
import { inParts, inPartsByWeight } from '../../runtime/parts.ts';
import type { Comparison } from './comparison.ts';
import { type Fault, judgeRow } from './judge.ts';
import { KEYS_AT_ONCE, type SourceRow } from './protocol.ts';
import type { Difference, TableResult } from './result.ts';
import type { Suspects } from './suspects.ts';

/** A row that differed at its last check. */
export interface FaultyRow {
  key: Key;
  /** Undefined if the source cannot read the row. */
  messageId: string | undefined;
  fault: Fault;
  mapError: string | undefined;
  /** This is the source row's `xmin` at the first check, and `version` is the source's latest version at that time. Both reveal later writes. */
  stamp: string | null;
  version: number;
  /** The average time per row in the first check, in milliseconds. */
  took: number;
}

export interface Examination {
  /** Updated in place with the counts. */
  result: TableResult;
  /** Waits until the destination has seen everything published so far. On timeout, resolves with the reason. */
  awaitLane: () => Promise<string | undefined>;
  /** Awaited after each step. */
  onStep: () => Promise<void> | void;
  stop: AbortSignal;
}

/** How many differing rows we collect before rechecking them. Larger batches use more memory, but wait less often for the lane to drain. */
const CONFIRMED_AT_ONCE = 20_000;
/** Most changes arrive within this many milliseconds. */
const USUAL_LAG = 300;
/** The target duration of one request, in milliseconds. It limits how many large rows are checked together. */
const QUESTION_TIME = 3_000;

/**
 * Yields confirmed differences. A difference is confirmed if a second check finds the same fault, the source row was not written in
 * between, and the destination has seen everything published earlier.
 */
export async function* confirmSuspects(
  comparison: Comparison,
  suspects: AsyncIterable<Suspects>,
  examination: Examination,
): AsyncGenerator<FaultyRow[]> {
  const { result, awaitLane, onStep, stop } = examination;

  async function check(rows: readonly (Pick<FaultyRow, 'key'> & Partial<FaultyRow>)[]): Promise<FaultyRow[]> {
    const faulty: FaultyRow[] = [];
    const parts = inPartsByWeight(rows, QUESTION_TIME, ({ took = 0 }) => took);
    for (const some of parts.flatMap((part) => inParts(part, KEYS_AT_ONCE))) {
      const began = performance.now();
      const { source, about, pool, stored, evidence } = comparison;
      const { version, rows: ours } = await source.inspect({
        ...about,
        keys: some.map(({ key }) => key),
        // Also ask for the digests that the rows had before columns were added. This is expensive, so only do it when rechecking rows that differed.
        with_earlier: some[0]?.fault !== undefined,
      });
      const wanted = some.map(({ key }, n) => {
        const messageId = ours[n]?.message_id;
        return { messageId, key: evidence === 'message' ? [messageId ?? ''] : key };
      });
      const all = await readDestinationRows(pool, stored, wanted);
      const respelled = await findRespelled(comparison, ours);
      const took = (performance.now() - began) / some.length;
      for (const [n, theirs] of all.entries()) {
        const [row = null, before] = [ours[n], some[n]];
        const verdict = judgeRow(row, respelled.has(row) ? { ...theirs, digest: null } : theirs, comparison);
        if (verdict === 'equal' || !before) continue;
        const first = { stamp: row?.stamp ?? null, version, took, ...before };
        const isRewritten = first.stamp !== (row?.stamp ?? null);
        // A row missing at both checks may have existed in between. Detect this by looking for a newer message version.
        const hasNewerVersion = (theirs.message?.version ?? 0) > first.version;
        if (typeof verdict === 'string') result[verdict] += 1;
        else if (isRewritten || (hasNewerVersion && !verdict.isCertain)) result.in_flight += 1;
        else
          faulty.push({
            ...first,
            key: row?.key ?? first.key,
            messageId: row?.message_id,
            fault: verdict,
            mapError: row?.map_error,
          });
      }
      await onStep();
    }
    return faulty;
  }

  async function confirm(found: readonly FaultyRow[]): Promise<FaultyRow[]> {
    if (found.length === 0) return [];
    await pause(USUAL_LAG, stop);
    const faulty = await check(found);
    const [certain, open] = [faulty.filter(isCertain), faulty.filter((row) => !isCertain(row))];
    if (open.length === 0) return certain;
    result.waited_for ??= (await awaitLane()) ?? null;
    if (result.waited_for === null) return [...certain, ...(await check(open))];
    result.in_flight += open.length;
    return certain;
  }

  let found: FaultyRow[] = [];
  for await (const { keys, passed } of suspects) {
    result.rows += passed;
    if (keys.length === 0) await onStep();
    found.push(...(await check(keys.map((key) => ({ key })))));
    if (found.length < CONFIRMED_AT_ONCE) continue;
    yield requireMapped(await confirm(found));
    found = [];
  }
  yield requireMapped(await confirm(found));
}

/** If `map` throws for a row that has not become a dead letter for that reason, we do not know which values its copy should have. */
function requireMapped(rows: FaultyRow[]): FaultyRow[] {
  const thrown = rows.find(({ mapError, fault }) => mapError !== undefined && !fault.isDead)?.mapError;
  if (thrown === undefined) return rows;
  const remedy = 'Check that verify has the same config and environment variables as the source';
  throw new CodedError('VERIFY_FAILED', `${thrown}. ${remedy}`);
}

/** Finds rows whose key changed its spelling (1 to 1.00), where both spellings match the same destination row. These are not extra rows. */
async function findRespelled({ stored }: Comparison, rows: readonly (SourceRow | null)[]): Promise<Set<unknown>> {
  const respelled = rows.flatMap((row) => (row?.successor ? row : []));
  const keys = respelled.flatMap(({ key, successor = [] }) => [key, successor]);
  const found = stored ? await findKeys(stored, keys) : [];
  return new Set(respelled.filter((_, n) => isDeepStrictEqual(found[2 * n], found[2 * n + 1])));
}

const isCertain = ({ fault }: FaultyRow): boolean => fault.isCertain;

export const differenceOf = ({ table }: Comparison, { key, fault }: FaultyRow): Difference => ({
  type: fault.type,
  key: Object.fromEntries(table.key.map(({ name }, n) => [name, key[n] ?? ''])),
  columns: fault.columns,
  is_dead: fault.isDead,
});
