import { readConfigs } from '../../db/destination/configs.ts';
import { learnVirtualHosts } from '../../desk/store/origins.ts';
import { readLanes } from '../../db/destination/lanes.ts';
import { advanceHorizons, type Passage, ROUNDS } from '../../db/destination/retention/horizons.ts';
import { PARTS, type Rules } from '../../db/destination/retention/parts.ts';
import { type Pass, resumePass, skipRest, takeStep } from '../../db/destination/retention/step.ts';
import { grantFor } from '../../db/grants.ts';
import { type Pool, withClient } from '../../db/pool.ts';
import { idOfName } from '../../messages/body.ts';
import { type Lanes, lanesOf, PRIMARY_LANE } from '../../messages/lanes.ts';
import { type AnyKind, type AttachedTable, hasTable, type Kinds, namesOf } from '../../messages/message-kind.ts';
import {
  auditRetentionOf,
  hasRetention,
  heartbeatIntervalOf,
  retentionOf,
  shortestRetentionOf,
} from '../../messages/retention.ts';
import { BrokerUnavailableError, replyCodeOf } from '../../rabbitmq/connection.ts';
import { intakeQueue, laneQueue, type Name, quarantineQueue } from '../../rabbitmq/topology.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import type { Task } from '../../runtime/tasks.ts';
import { learnTables } from '../../tables/schema/descriptions.ts';
import type { Needs } from '../context.ts';
import type { ConsumerMetrics } from '../observers/metrics.ts';
import type { OutageHold } from '../outage/hold.ts';
import { LONGEST_REST } from '../scheduler/wake-ups.ts';
import type { ShortRun } from '../until-idle/run.ts';
import { pause } from '../../runtime/abort.ts';

/** Minimum wait, in milliseconds, when retention is not due yet or is running on another consumer. */
const SHORTEST_PAUSE = 1_000;
/** How long retention may be stuck before a warning, and how often the warning repeats, in milliseconds. */
const WARNING_INTERVAL = 600_000;
/** Run ten passes per retention period (using the shortest period), and at least one a day. */
const PASSES = { perRetention: 10, longestInterval: 24 * 3_600_000 };

interface RetentionContext extends Needs<'pool' | 'kinds' | 'lanes' | 'logger'> {
  shortRun?: ShortRun | undefined;
  attached: readonly AttachedTable[];
  /** The names of the sources with attached databases. */
  sources: readonly string[];
  readQueue: (queue: Name) => Promise<{ ready: number; consumers: number }>;
  metrics: Pick<ConsumerMetrics, 'retentionDeleted' | 'retentionEnded'>;
}

/** Deletes data that has outlived its retention period (the `keep` setting). Consumers take turns doing the work. */
export function retentionTask(context: RetentionContext): Task | undefined {
  const { pool, kinds, attached, metrics } = context;
  if (!hasRetention(kinds)) return undefined;
  const pass = passOf(kinds, attached, context.lanes);
  const checkHorizons = createHorizonCheck(pass, context);
  for (const table of PARTS) metrics.retentionDeleted.inc({ table }, 0);
  const idleInterval = Math.min(LONGEST_REST, shortestRetentionOf(kinds) / 100);
  let dueAt = -Infinity;
  return {
    name: 'retention',
    interval: SHORTEST_PAUSE,
    idleInterval,
    isIdle: () => performance.now() < dueAt,
    maxBackoff: 60_000,
    warning: 'deleting old messages failed and will be repeated',
    async runOnce(stop) {
      const step = await checkHorizons()
        .then(() => takeStep(pool, pass))
        .catch((error: unknown) => explain(error, pool));
      const { deleted, endedAt, dueIn = 0 } = step ?? {};
      dueAt = performance.now() + dueIn;
      if (deleted) metrics.retentionDeleted.inc({ table: deleted.part }, deleted.rows);
      if (step) metrics.retentionEnded.set((endedAt?.getTime() ?? 0) / 1_000);
      if (context.shortRun && (await skipRest(pool, pass))) {
        // Another process has the lock.
        if (!step) await pause(SHORTEST_PAUSE / 10, stop);
        return { nextIn: 0 };
      }
      return { nextIn: Math.min(Math.max(dueIn, deleted ? 0 : SHORTEST_PAUSE), heartbeatIntervalOf(kinds)) };
    },
  };
}

/**
 * Returns a function that periodically advances retention's cutoff times. Messages that finished before their cutoff cannot be redelivered,
 * so they are safe to delete. If a cutoff was holding up deletion and has caught up, deletion resumes at once.
 */
function createHorizonCheck(pass: Pass, context: RetentionContext): () => Promise<void> {
  const { pool, kinds, sources, logger } = context;
  const [interval, shortest] = [heartbeatIntervalOf(kinds), shortestRetentionOf(kinds)];
  let [checkedAt, warnedAt, wereBehind] = [-Infinity, -Infinity, 0];
  return async () => {
    const now = performance.now();
    if (now - checkedAt < interval) return;
    const passages = await readPassages(context);
    // With one round for each short run, retention would lag by several runs. Without a broker, no duplicate is on its way.
    const extraRounds = context.shortRun && checkedAt === -Infinity ? ROUNDS + 1 : 0;
    for (let round = 0; round < extraRounds; round += 1) await advanceHorizons(pool, passages, sources, 0);
    const horizons = await advanceHorizons(pool, passages, sources, interval);
    checkedAt = performance.now();
    const behind = horizons.filter(({ age }) => age === null || age > shortest);
    if (behind.length < wereBehind) await resumePass(pool, pass);
    wereBehind = behind.length;
    const stuck = behind.filter(({ waited }) => waited > Math.min(shortest, WARNING_INTERVAL));
    if (stuck.length === 0 || now - warnedAt < WARNING_INTERVAL) return;
    warnedAt = now;
    logger.warn(
      { waits_for: stuck.map(({ lane, source }) => (source ? { lane, source } : { lane })) },
      'retention keeps messages that may still be delivered again. Let these lanes catch up, and run these sources with the same keep, or retire them',
    );
  };
}

/** Checks for backlogs wherever a lane's messages could still be queued: in that lane, in its kinds' former lanes, and in the primary lane. */
export async function readPassages({
  pool,
  kinds,
  lanes,
  readQueue,
}: Pick<RetentionContext, 'pool' | 'kinds' | 'lanes' | 'readQueue'>): Promise<Passage[]> {
  const read = (queue: Name) =>
    readQueue(queue).catch((error: unknown) => {
      if (replyCodeOf(error) !== 404) throw error;
      return { ready: 0, consumers: 0 };
    });
  const passages: Passage[] = [];
  for (const { name, kinds: users, hasIntake } of await readLanes(pool)) {
    const moved = users.filter((kind) => kinds.get(kind)).map(lanes.of);
    const affected = [...lanes.all.keys()].filter(
      (lane) => [lane, PRIMARY_LANE].includes(name) || moved.includes(lane),
    );
    if (affected.length === 0) continue;
    const inIntake = hasIntake ? (await read(intakeQueue(name))).ready : 0;
    const hasBacklog = (await read(laneQueue(name))).ready > 0;
    const quarantine = await read(quarantineQueue(name));
    const isBlocked = inIntake + quarantine.ready + quarantine.consumers > 0;
    passages.push(...affected.map((lane) => ({ lane, kinds: lanes.kindsIn(name), hasBacklog, isBlocked })));
  }
  return passages;
}

/**
 * Rejects all destination operations once the process has been frozen for longer than the shortest retention period. Other consumers may
 * have finished and deleted our in-flight messages by then, and only a new session can tell which remain.
 */
export function unlessFrozen(hold: OutageHold, kinds: Kinds, closers: Closers): OutageHold {
  if (!hasRetention(kinds)) return hold;
  const shortest = shortestRetentionOf(kinds);
  let aliveAt = Date.now();
  let wasFrozen = false;
  const check = () => {
    wasFrozen ||= Date.now() - aliveAt > shortest;
    aliveAt = Date.now();
    return wasFrozen;
  };
  const timer = setInterval(check, heartbeatIntervalOf(kinds));
  closers.push('check for a frozen process', () => clearInterval(timer));
  return (operation) =>
    check()
      ? Promise.reject(
          new BrokerUnavailableError('the consumer was frozen for longer than keep, so it gives up its deliveries'),
        )
      : hold(operation);
}

/** Rethrows the error, adding the required grant if the cause is a missing permission. */
async function explain(cause: unknown, pool: Pool): Promise<never> {
  const grant = await withClient(pool, (client) => grantFor(cause, client));
  throw grant === undefined ? cause : new Error(`retention lacks a permission: ${grant}`, { cause });
}

/** Defines a retention pass. Its ID is a hash of the configured rules, so a config change restarts it, but a new table matching a pattern does not. */
export function passOf(kinds: Kinds, attached: readonly AttachedTable[], lanes = lanesOf(kinds)): Pass {
  const configured = [...kinds.values()].filter(({ matched, virtualHost }) => !matched && virtualHost === undefined);
  let matched: AttachedTable[] | undefined;
  return {
    id: idOfName(JSON.stringify(rulesOf(kinds, lanes, configured, attached))),
    interval: Math.min(shortestRetentionOf(kinds) / PASSES.perRetention, PASSES.longestInterval),
    async rules(client, isFirst) {
      if (isFirst || !matched) matched = await learnTables(client, kinds);
      if (isFirst) await learnVirtualHosts(client, kinds);
      const rules = rulesOf(kinds, lanes, [...kinds.values()], [...attached, ...matched]);
      // Applications share the audit log, so the longest of their periods applies.
      const others = (await readConfigs(client)).filter(
        (other) => !other.kinds.some(({ names }) => names.some((name) => kinds.get(name))),
      );
      return { ...rules, audit: finite(Math.max(...[rules, ...others].map(({ audit }) => audit ?? Infinity))) };
    },
  };
}

const finite = (time: number) => (time === Infinity ? null : time);

function rulesOf(kinds: Kinds, lanes: Lanes, some: readonly AnyKind[], targets: readonly AttachedTable[]): Rules {
  return {
    kinds: some.flatMap((kind) => {
      const { stored, discarded, dead } = retentionOf(kinds, kind);
      const stays = kind.plugins?.some(({ keepsMessages }) => keepsMessages);
      return namesOf(kind).map((name) => ({
        kind: name,
        lane: lanes.of(name),
        stored: stays ? null : finite(stored),
        deleted: stays || keepsDeletedRows(kind, targets) ? null : finite(stored),
        discarded: stays ? null : finite(discarded),
        dead: stays ? null : finite(dead),
        history: finite(stored),
      }));
    }),
    unknown: finite(retentionOf(kinds).discarded),
    audit: finite(auditRetentionOf(kinds)),
  };
}

/**
 * If a kind's table keeps rows that were deleted at the source, retention must keep their messages too. Otherwise `verify` would report
 * such a row as extra, and a new row with the same key would collide with it.
 */
function keepsDeletedRows(kind: AnyKind, targets: readonly AttachedTable[]): boolean {
  const own = targets.filter((target) => target.kind.name === kind.name);
  return hasTable(kind) && (own.length === 0 || own.some(({ deletes }) => deletes === 'keep'));
}
