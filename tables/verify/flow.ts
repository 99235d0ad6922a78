// Follows the rows of a table on their way from the source to the destination, and says why they do not arrive.
import { creatorOf, listDescriptions } from '../schema/descriptions.ts';
import { readLanes } from '../../db/destination/lanes.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { countDead, countWaiting } from './verifications.ts';
import { hasTable, type Kinds, namesOf } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { pause } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/logger.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { awaitLane, type BarrierOptions } from './barrier.ts';
import type { Target } from './comparison.ts';

export interface FlowOptions extends BarrierOptions {
  kinds: Kinds;
}

/** The minimum interval between two progress checks, in milliseconds. */
const INTERVAL = 250;
/** Milliseconds without progress after which changes no longer count as moving. */
const STALL = 5_000;
/** The factor by which the timeout is extended while we wait for retries. */
const RETRIES = 3;

/** Most of the returned functions resolve with the reason why rows do not arrive, or with undefined if they do. */
export function createFlow(options: FlowOptions) {
  const { pool, kinds, stop, timeout } = options;
  const lanes = lanesOf(kinds);
  const laneOf = ({ table }: Target): string => lanes.of(table.kind);

  /** Messages can also have an earlier name of the kind. */
  const kindsOf = ({ table }: Target): readonly string[] => {
    const kind = kinds.get(table.kind);
    return kind ? namesOf(kind) : [table.kind];
  };
  const waitingOf = (target: Target, dueFor?: number) => countWaiting(pool, target.system, kindsOf(target), dueFor);
  const serviceOf = async (target: Target) =>
    (await readLanes(pool)).find(({ name }) => name === laneOf(target))?.service;

  /** Waits until `count` resolves with 0. Resolves with false if it has not fallen for `limit` milliseconds. */
  async function countDown(count: () => Promise<number>, limit: number): Promise<boolean> {
    let [lowest, giveUpAt] = [Infinity, Infinity];
    for (;;) {
      const began = performance.now();
      const left = await count();
      if (left === 0) return true;
      if (left < lowest) [lowest, giveUpAt] = [left, Date.now() + limit];
      else if (Date.now() > giveUpAt) return false;
      // Counting a long list is expensive, so we pause longer to let the database work through it.
      await pause(Math.max(INTERVAL, 3 * (performance.now() - began)), stop);
      stop.throwIfAborted();
    }
  }

  const notPublishing = ({ system }: Target): string => `source ${system} is not publishing`;

  /** Waits until the source has published the changes that it has now. */
  async function awaitChanges(target: Target, limit: number): Promise<string | undefined> {
    const readBacklog = await followBacklog(target);
    const isDone = await countDown(async () => (await readBacklog()).entries, limit);
    return isDone ? undefined : notPublishing(target);
  }

  /** Messages can wait because their lane waits for a service, or for a table in the destination. */
  async function findHold(target: Target): Promise<string | undefined> {
    const service = await serviceOf(target);
    if (!service || (await countDown(() => waitingOf(target), STALL))) return undefined;
    return `its messages wait for ${service}. doctor and the log of the consumer say why`;
  }

  return {
    findHold,
    awaitLaneOf: (target: Target) => awaitLane(laneOf(target), options),
    findStalledSource: (target: Target) => awaitChanges(target, STALL),
    countDead: (target: Target): Promise<number> => countDead(pool, target.system, kindsOf(target)),

    async findStalledLane(target: Target): Promise<string | undefined> {
      const since = performance.now();
      const isDone = await countDown(() => waitingOf(target, performance.now() - since), STALL);
      return isDone ? undefined : `no consumer has finished their messages in lane ${laneOf(target)}`;
    },

    /** A table can be blocked before any message waits for it, for example because it cannot follow a migration. */
    async findBlock(target: Target): Promise<string | undefined> {
      const kind = kinds.get(target.table.kind);
      if (!kind || !hasTable(kind)) return undefined;
      const name = tableOf(kind);
      const countBlocks = async () => {
        const unapplied = (await listDescriptions(pool)).filter(
          (one) =>
            one.isNewest &&
            one.appliedTo !== name &&
            one.source === target.system &&
            one.table === target.table.table &&
            creatorOf(one, kinds) === kind,
        );
        return unapplied.length + Number((await serviceOf(target)) === `table ${name}`);
      };
      if (await countDown(countBlocks, STALL)) return undefined;
      return `table ${name} is blocked in the destination. doctor and the log of the consumer say why`;
    },

    /**
     * Waits until the source has published the changes that the table has now, and its snapshot. Other tables may come first, so it only gives
     * up if the source publishes nothing at all.
     */
    async awaitPublished(
      target: Target,
      onProgress: (backlog: { entries: number; snapshot: number | null }) => void,
    ): Promise<string | undefined> {
      const readBacklog = await followBacklog(target);
      const count = async () => {
        const backlog = await readBacklog();
        onProgress(backlog);
        // The source's version rises whenever it publishes any table, so its negative falls as long as there is progress.
        return backlog.entries === 0 && backlog.snapshot === null ? 0 : -1 - backlog.version;
      };
      return (await countDown(count, timeout)) ? undefined : notPublishing(target);
    },

    /**
     * Waits until the changes that these tables have now are stored, or have become dead letters. Resolves with the reason for each table that did
     * not finish.
     */
    awaitProcessed: async (targets: readonly Target[]): Promise<Map<Target, string | undefined>> => {
      const reasons = new Map<Target, string | undefined>();
      const awaitEach = async (wait: (target: Target) => Promise<string | undefined>) => {
        for (const one of targets) reasons.set(one, reasons.get(one) ?? (await wait(one).catch(reasonOf)));
      };
      // Once one table has timed out, the others have had that time too, so they get a short timeout.
      const unlessLate = (limit: number) => ([...reasons.values()].some(Boolean) ? Math.min(limit, STALL) : limit);
      const awaitOnce = rememberingAll((lane: string) => awaitLane(lane, options));
      const awaitRetries = async (target: Target) =>
        (await countDown(() => waitingOf(target), unlessLate(RETRIES * timeout)))
          ? undefined
          : 'messages are waiting for a retry';
      await awaitEach((target) => awaitChanges(target, unlessLate(timeout)));
      await awaitEach((target) => awaitOnce(laneOf(target)));
      await awaitEach(async (target) => (await findHold(target)) ?? awaitRetries(target));
      stop.throwIfAborted();
      return reasons;
    },
  };
}

/** Resolves with a function that reads how much is left of the backlog that a table has now. */
async function followBacklog({ source, table: { table } }: Target) {
  const { last } = await source.backlog({ table });
  return () => source.backlog({ table, last });
}
