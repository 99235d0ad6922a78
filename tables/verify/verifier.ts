import type { Lock } from '../../db/destination/locks.ts';
import type { Database } from '../../db/pool.ts';
import { countSettled } from '../../db/destination/totals.ts';
import { readVerifications, saveVerification } from './verifications.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { inParts } from '../../runtime/parts.ts';
import { type Comparison, openComparison, type Target } from './comparison.ts';
import { createFlow, type FlowOptions } from './flow.ts';
import { KEYS_AT_ONCE } from './protocol.ts';
import { type Difference, emptyResult, isConclusive, type TableResult, unaccountedIn } from './result.ts';
import { findOrphans, findSuspects } from './suspects.ts';
import { confirmSuspects, differenceOf, type Examination, type FaultyRow } from './table.ts';
import { change } from '../../db/destination/messages/change.ts';
import { forgetContent, reopen } from '../../db/destination/messages/transitions.ts';

interface VerifierOptions extends FlowOptions {
  /** Awaited after each step, with the counts so far. */
  onStep: (target: Target, result: TableResult) => Promise<void> | void;
  /** If this lock is lost, a comparison rejects without saving its result. */
  lock?: Lock;
}

/** The maximum number of example differences in a result. */
const EXAMPLES = 10;

/** Compares tables, records the results in the destination, and repairs differences. */
export function createVerifier(options: VerifierOptions) {
  const { pool, kinds, stop, lock } = options;
  const flow = createFlow(options);

  const examinationOf = (target: Target, result: TableResult): Examination => ({
    result,
    awaitLane: () => flow.awaitLaneOf(target),
    onStep: () => {
      stop.throwIfAborted();
      lock?.lost.throwIfAborted();
      return options.onStep(target, result);
    },
    stop,
  });

  /** Asks the source to republish these rows, and ensures that consumers do not skip them as duplicates. */
  async function requestRepair(target: Target, rows: readonly FaultyRow[]): Promise<void> {
    const readable = rows.filter(({ messageId }) => messageId !== undefined);
    for (const some of inParts(readable, KEYS_AT_ONCE)) {
      const known = some.flatMap(({ messageId }) => (messageId ? { messageId } : []));
      const discarded = some.flatMap(({ messageId, fault }) => (messageId && fault.isDiscarded ? { messageId } : []));
      await change(pool, reopen, discarded);
      await change(pool, forgetContent, known);
      await target.source.publish({ table: target.table.table, keys: some.map(({ key }) => key) });
    }
  }

  /** Repairs the balance after writes that bypassed the triggers: recounts the source table, and repairs messages whose source row no longer exists. */
  async function repairBalance(target: Target, comparison: Comparison): Promise<void> {
    await target.source.recount({ table: target.table.table });
    if (comparison.evidence !== 'copy') return;
    for await (const rows of confirmSuspects(comparison, findOrphans(comparison), examinationOf(target, emptyResult())))
      await requestRepair(target, rows);
  }

  /** Whether there are more stored messages than rows. Even if the tables match, a row whose key text changed (1 to 1.00) may have two messages. */
  const hasMoreMessages = async ({ table }: Target, { rows }: TableResult): Promise<boolean> =>
    ((await countSettled(pool)).get(table.kind)?.stored ?? 0) > rows;

  /** Saves a result. An inconclusive comparison does not overwrite previously found differences. */
  async function record(
    { system, table: { table, kind } }: Target,
    result: TableResult,
    seconds: number,
  ): Promise<void> {
    const all = isConclusive(result) ? [] : await readVerifications<TableResult>(pool);
    const [known] = all
      .flatMap((one) =>
        one.source === system && one.table === table && (kind === '' || one.kind === kind) ? one.result : [],
      )
      .sort((a, b) => unaccountedIn(b) - unaccountedIn(a));
    const isKept = known !== undefined && unaccountedIn(known) > unaccountedIn(result);
    if (isKept)
      result.problem ??= `rows differed at the last comparison, and their changes have not arrived because ${result.waited_for ?? ''}`;
    const kept = isKept ? { ...known, problem: result.problem } : result;
    const save = (client: Database) => saveVerification(client, { source: system, table, kind, seconds, result: kept });
    await (lock ? lock.transaction(save) : save(pool));
  }

  /** The comparison skips rows with changes in flight. Checks whether those changes are stuck, and if so, records the reason in the result. */
  async function checkFlow(target: Target, { format }: Comparison, result: TableResult): Promise<void> {
    result.problem = (await flow.findHold(target)) ?? null;
    if (target.table.is_walking) result.waited_for ??= 'the source is publishing all rows';
    // Skip plugin sources, which might only publish on request.
    if (!format) result.waited_for ??= (await flow.findStalledSource(target)) ?? null;
    if (isConclusive(result)) result.waited_for = (await flow.findStalledLane(target)) ?? null;
  }

  return {
    /**
     * Compares a table and calls `onDifference` for each difference. With the `repairs` option, also republishes differing rows (use `awaitProcessed`
     * to wait for them). A failed comparison is reported in `result.problem`. Rejects if aborted or if the result cannot be saved.
     */
    async verify(
      target: Target,
      { repairs = false, onDifference }: { repairs?: boolean; onDifference?: (difference: Difference) => void } = {},
    ): Promise<TableResult> {
      const result = emptyResult();
      const began = performance.now();
      try {
        const comparison = await openComparison({ ...target, pool }, kinds);
        if (comparison.evidence === 'version') result.compared = 'versions';
        for await (const rows of confirmSuspects(comparison, findSuspects(comparison), examinationOf(target, result))) {
          for (const row of rows) {
            const difference = differenceOf(comparison, row);
            result[difference.type] += 1;
            if (difference.is_dead) result.dead += 1;
            if (result.examples.length < EXAMPLES) result.examples.push(difference);
            onDifference?.(difference);
          }
          if (repairs) await requestRepair(target, rows);
        }
        if (repairs && (result.missing + result.surplus > 0 || (await hasMoreMessages(target, result))))
          await repairBalance(target, comparison);
        if (result.in_flight > 0) await checkFlow(target, comparison, result);
        result.problem ??= (await flow.findBlock(target)) ?? null;
      } catch (error) {
        stop.throwIfAborted();
        result.problem = reasonOf(error);
      }
      await record(target, result, (performance.now() - began) / 1_000);
      return result;
    },

    awaitProcessed: flow.awaitProcessed,
  };
}
export type Verifier = ReturnType<typeof createVerifier>;
