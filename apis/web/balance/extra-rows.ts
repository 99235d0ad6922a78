import Type from 'typebox';
import { describePrefix } from '../../../db/destination/prefix.ts';
import { change } from '../../../db/destination/messages/change.ts';
import {
  findOlder,
  findSuccessors,
  forgetSuccessors,
  type StaleRow,
} from '../../../db/destination/messages/stale-rows.ts';
import type { Task } from '../../../runtime/tasks.ts';
import { forgetContent } from '../../../db/destination/messages/transitions.ts';
import { readVerifications } from '../../../tables/verify/verifications.ts';
import { MAX_BODY_BYTES } from '../../../messages/body.ts';
import { namesFor } from '../../../messages/message-kind.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { laneQueue } from '../../../rabbitmq/topology.ts';
import { backoffDelay, pause } from '../../../runtime/abort.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { inParts, inPartsByWeight } from '../../../runtime/parts.ts';
import { awaitLane } from '../../../tables/verify/barrier.ts';
import type { Target } from '../../../tables/verify/comparison.ts';
import { createFlow, type FlowOptions } from '../../../tables/verify/flow.ts';
import { remoteSource } from '../../verify/remote.ts';
import type { TableResult } from '../../../tables/verify/result.ts';
import { listTargets } from '../../verify/targets.ts';
import { createVerifier } from '../../../tables/verify/verifier.ts';
import type { SourceApi } from '../configuration.ts';
import { webPartsOf } from '../plugin.ts';
import { ask, readSource, type SourceAnswer } from './source-apis.ts';

/** All values are in milliseconds. */
const TIMES = {
  /** Bounds on the delay between polls of the source. Within them, the delay is `REST` times the source's response time. */
  round: { shortest: 1_000, longest: 15_000 },
  /** The backoff for rechecking a table that may still have extra rows. */
  again: { shortest: 1_000, longest: 10 * 60_000 },
  /** The delay between pages of messages. */
  page: 50,
  /** How long the cleanup waits for a stalled source or lane before moving on. */
  timeout: 20_000,
};
const REST = 50;
/** The maximum number of rows in a request to a source. */
const AT_ONCE = 1_000;

interface ExtraRowsOptions extends Omit<FlowOptions, 'timeout'> {
  prefix: string;
  logger: Logger;
}

type Named = Pick<Target['table'], 'table' | 'kind'>;

/** Tracks the removal of a table's extra rows after a snapshot, for one kind. `version` identifies the snapshot. `dueAt` is Infinity once done. */
interface Cleanup extends Named {
  version: number;
  passes: number;
  dueAt: number;
}

/**
 * Finds destination rows that have vanished from the source, for example because a partition was dropped. After a snapshot, these rows still have a
 * pre-snapshot version. The source is asked to publish each row's current state or its deletion, so false positives are harmless.
 */
export function extraRowsTask(api: SourceApi, given: ExtraRowsOptions): Task {
  const options = { ...given, timeout: TIMES.timeout };
  const { kinds, pool, prefix, logger, stop } = options;
  const source = api.system;
  const [lanes, flow] = [lanesOf(kinds), createFlow(options)];
  const verifier = createVerifier({ ...options, onStep: () => pause(TIMES.page, stop) });
  const cleanups = new Map<string, Cleanup>();
  /** The running cleanup for each lane. Lanes are cleaned independently, so that a backlog in one cannot delay the rest. */
  const passes = new Map<string, Promise<unknown>>();

  const logFailure = (err: unknown) =>
    logger.debug({ err, source }, 'a source could not be compared with the destination');

  const kindsOf = ({ kind }: Named) => namesFor(kind, kinds);

  function rowsOf<Row extends StaleRow>(table: Named, rows: readonly Row[]): Row[] {
    const names = kindsOf(table);
    return rows.filter(({ kind }) => names.includes(kind));
  }

  /** Asks the source to republish rows. Resolves with the number accepted for this table, or undefined if the request fails. */
  async function request({ table }: Named, stale: readonly StaleRow[]): Promise<number | undefined> {
    const all = stale.map(({ message_id, key }) => ({ message_id, key }));
    const parts = inPartsByWeight(all, MAX_BODY_BYTES / 2, (row) => Buffer.byteLength(JSON.stringify(row)));
    let accepted = 0;
    try {
      for (const rows of parts.flatMap((part) => inParts(part, AT_ONCE)))
        accepted += (await ask(api, '/v0/rows/publish', Accepted, { body: { table, rows }, timeout: 60_000, stop }))
          .rows;
      return accepted;
    } catch (err) {
      stop.throwIfAborted();
      logger.warn({ err, source, table }, 'a source could not be asked to publish rows again, which will be repeated');
      return undefined;
    }
  }

  /** Scans all messages once and asks the source to republish any that predate their table's snapshot. */
  async function requestOlder(due: readonly Cleanup[]) {
    const results = due.map((cleanup) => ({ cleanup, older: 0, requested: 0, hasFailed: false }));
    // If several tables share a kind, use the highest snapshot version for that kind.
    const ascending = due.toSorted((a, b) => a.version - b.version);
    const versions = new Map(ascending.flatMap((one) => kindsOf(one).map((kind) => [kind, one.version] as const)));
    for await (const page of findOlder(pool, source, versions)) {
      for (const result of results.filter(({ hasFailed }) => !hasFailed)) {
        const rows = rowsOf(result.cleanup, page).filter(({ version }) => version < result.cleanup.version);
        const accepted = await request(result.cleanup, rows);
        result.older += rows.length;
        result.requested += accepted ?? 0;
        result.hasFailed = accepted === undefined;
      }
      await pause(TIMES.page, stop);
      stop.throwIfAborted();
    }
    return results;
  }

  /** Has the source republish suspected extra rows in one lane. A table is done once its messages have arrived and no rows need republishing. */
  async function runPass(lane: string, due: readonly Cleanup[], targets: readonly Target[]): Promise<void> {
    const targetOf = (cleanup: Cleanup) => targets.find(({ table }) => nameOf(table) === nameOf(cleanup));
    for (const target of due.flatMap((one) => (one.passes > 0 ? (targetOf(one) ?? []) : [])))
      await flow.awaitPublished(target, () => undefined).catch(logFailure);
    const hasArrived = (await awaitLane(lane, options)) === undefined;
    const results = await requestOlder(due);
    const verified = await readVerifications<TableResult>(pool);
    for (const { cleanup, older, requested, hasFailed } of results) {
      const { table, kind } = cleanup;
      if (requested > 0)
        logger.info({ source, table, kind, rows: requested }, 'asked a source for rows that it may have lost');
      const isDone = hasArrived && requested === 0 && !hasFailed;
      // The `status` command shows the extra rows that the last verification found. If it found some, verify again once the cleanup is
      // done. If it found none, verify again if the cleanup may have left some behind.
      const mayStay = hasArrived && older > 0 && (isDone ? kinds.get(kind)?.copying !== undefined : cleanup.passes > 0);
      const isReported = verified.some(
        (one) => one.source === source && nameOf(one) === nameOf(cleanup) && one.result.surplus > 0,
      );
      const target = targetOf(cleanup);
      if (target && (isReported ? isDone : mayStay)) await verifier.verify(target);
      cleanup.passes += 1;
      cleanup.dueAt = isDone ? Infinity : Date.now() + backoffDelay(cleanup.passes, TIMES.again);
    }
  }

  async function startPasses(tables: SourceAnswer['tables']): Promise<void> {
    const due = tables.flatMap(({ table, kind, last_walk: version, walk }) => {
      if (version === null || walk) return [];
      const known = cleanups.get(nameOf({ table, kind }));
      const cleanup = known?.version === version ? known : { table, kind, version, passes: 0, dueAt: 0 };
      cleanups.set(nameOf(cleanup), cleanup);
      return cleanup.dueAt <= Date.now() && !passes.has(lanes.of(kind)) ? cleanup : [];
    });
    if (due.length === 0) return;
    // For tables that the config selects by pattern, this call also registers their kinds. It must come before we look up those kinds' lanes.
    const targets = await listTargets(source, remoteSource(api, stop), kinds);
    for (const lane of new Set(due.map(({ kind }) => lanes.of(kind)))) {
      // Skip lanes that have no consumer. Otherwise every row in the snapshot would appear to be lost.
      if (passes.has(lane) || (await options.readQueue(laneQueue(lane)).catch(logFailure))?.consumers === 0) continue;
      const own = due.filter(({ kind }) => lanes.of(kind) === lane);
      const pass = runPass(lane, own, targets).catch(logFailure);
      passes.set(
        lane,
        pass.then(() => passes.delete(lane)),
      );
    }
  }

  /** Reprocesses rows whose key was respelled (say, 1 to 1.00). A late attempt for the old spelling may have overwritten them in the destination. */
  async function repeatSuccessors(tables: readonly Named[]): Promise<void> {
    const rows = await findSuccessors(pool, source, tables.flatMap(kindsOf));
    if (rows.length === 0) return;
    const messages = rows.map((row) => ({ messageId: row.message_id }));
    await change(pool, forgetContent, messages);
    const failed: string[] = [];
    for (const table of tables)
      if ((await request(table, rowsOf(table, rows))) === undefined) failed.push(...kindsOf(table));
    await forgetSuccessors(
      pool,
      rows.filter(({ kind }) => !failed.includes(kind)),
    );
  }

  /** Polls the source and starts any cleanup that is due. Resolves with the delay until the next poll, in milliseconds. */
  async function runRound(): Promise<number> {
    const began = performance.now();
    const { tables, stopped, rabbitmq_prefix: theirs = '' } = await readSource(api);
    const rest = REST * (performance.now() - began);
    // Check that the source uses our RABBITMQ_PREFIX. It cannot check that itself, because it has no connection to the destination.
    if (theirs !== prefix) {
      logger.error(
        { source },
        `a source publishes to queues that no consumer reads, because it has ${describePrefix(theirs)}. Restart it with ` +
          `${describePrefix(prefix)}, and publish its rows again with POST /v0/process/clear`,
      );
      return TIMES.round.longest;
    }
    // Skip plugin sources, which have no route for republishing individual rows.
    const ofPlugins = (await webPartsOf(kinds)).flatMap(({ sourceListing }) => sourceListing?.kind ?? []);
    if (tables.length > 0 && tables.every(({ kind }) => ofPlugins.includes(kind))) return TIMES.round.longest;
    const working = tables.filter(
      ({ table, kind }) => !ofPlugins.includes(kind) && !stopped.some((one) => one.table === table),
    );
    if (working.length > 0) for (const step of [startPasses, repeatSuccessors]) await step(working).catch(logFailure);
    return Math.min(TIMES.round.longest, Math.max(TIMES.round.shortest, rest));
  }

  return {
    name: 'extra rows',
    interval: TIMES.round.shortest,
    waitsFirst: true,
    runOnce: async () => ({ nextIn: await runRound() }),
    close: () => Promise.all(passes.values()),
  };
}

const Accepted = Type.Object({ rows: Type.Number() });
const nameOf = ({ table, kind }: Named): string => `${table} ${kind}`;
