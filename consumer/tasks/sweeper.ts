import { readLanes } from '../../db/destination/lanes.ts';
import { forgetBodies } from '../../db/destination/messages/bodies.ts';
import type { Task } from '../../runtime/tasks.ts';
import { forgetChunks } from '../../tables/copy/chunks.ts';
import { sweepOverdue } from '../../db/destination/messages/messages.ts';
import type { Pool } from '../../db/pool.ts';
import { PRIMARY_LANE } from '../../messages/lanes.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { BACKLOG_THAT_EXPLAINS, readQueueDepth } from '../../rabbitmq/management.ts';
import { MAX_NAMED } from '../../rabbitmq/tickets.ts';
import { laneQueue, quarantineQueue } from '../../rabbitmq/topology.ts';
import type { Logger } from '../../runtime/logger.ts';
import { type PublishContext, ticketsOf } from '../after-settling.ts';
import type { ConsumerMetrics } from '../observers/metrics.ts';

/** Longest time in milliseconds that the body of a stored message is kept, in case its consumer crashed before publishing. */
const LONGEST_KEPT = 60 * 60_000;
/** Minimum milliseconds between cleanups. */
const CLEANUP_INTERVAL = 10 * 60_000;

interface SweeperContext extends PublishContext {
  pool: Pool;
  publishing: BrokerConnection;
  interval: number;
  overdue: number;
  /** Replaces `overdue` in lanes whose messages wait for their turn in a consumer, where the depth of the queue does not show them. */
  overdueInBacklog: number;
  /** How long the attempt log keeps a record, in milliseconds. */
  ttl: number;
  logger: Logger;
  metrics: ConsumerMetrics;
}

/**
 * Recovers messages whose ticket was lost. Every `interval` ms it publishes new tickets for messages that are more than
 * `overdue` ms late, unless their lane explains the delay. It records their last attempt first, in case the
 * consumer crashed before doing so.
 */
export const sweeperTask = (context: SweeperContext): Task => ({
  name: 'sweeper',
  interval: context.interval,
  waitsFirst: true,
  warning: 'the search for overdue messages failed and will be repeated',
  async runOnce() {
    const late = await findLateKinds(context);
    if (late === undefined) return undefined;
    let swept = await sweep(context, context.overdue, [...late.skipped, ...late.inBacklog]);
    if (late.inBacklog.length > 0) swept += await sweep(context, context.overdueInBacklog, late.skipped);
    return swept >= MAX_NAMED ? { nextIn: 0 } : undefined;
  },
});

/** Deletes the bodies and chunks that crashed consumers have left behind. `ttl` is that of the attempt log. */
export function leftoversTask(pool: Pool, ttl: number): Task {
  const kept = Math.min(LONGEST_KEPT, ttl);
  return {
    name: 'leftovers',
    interval: Math.max(CLEANUP_INTERVAL, kept),
    waitsFirst: true,
    warning: 'deleting bodies that are no longer needed failed and will be repeated',
    runOnce: (stop) => forgetBodies(pool, kept, stop).then(() => forgetChunks(pool)),
  };
}

/** Resolves with the number of messages that got a new ticket. */
async function sweep(context: SweeperContext, overdue: number, except: readonly string[]): Promise<number> {
  const swept = await sweepOverdue(context.pool, { overdue, limit: MAX_NAMED, except }, async (messages) => {
    await recordLastAttempts(messages, context);
    await context.publish(ticketsOf(messages, context));
  });
  context.metrics.swept.inc(swept);
  if (swept > 0) context.logger.warn({ messages: swept }, 'published new tickets for overdue messages');
  return swept;
}

/**
 * Finds the kinds of messages that have a reason to be late. A second ticket would let two consumers run the same attempt. Resolves with
 * undefined if the primary lane has suspects, because they can be of any kind.
 */
async function findLateKinds({ pool, publishing, lanes, overdue }: SweeperContext) {
  /** Kinds not to sweep: their lane is paused or held, has a long queue or suspects, or belongs to consumers with another config. */
  const skipped: string[] = [];
  const inBacklog: string[] = [];
  for (const lane of lanes.all.keys()) {
    const depth = (await readQueueDepth(publishing, laneQueue(lane))) ?? Infinity;
    const hasSuspects = (await readQueueDepth(publishing, quarantineQueue(lane))) !== 0;
    if (hasSuspects && lane === PRIMARY_LANE) return undefined;
    if (hasSuspects || depth >= BACKLOG_THAT_EXPLAINS) skipped.push(...lanes.namesIn(lane));
  }
  for (const { name, pausedAt, service, sinceBacklog, kinds } of await readLanes(pool)) {
    if (!lanes.all.has(name)) skipped.push(...lanes.unknownAmong(kinds));
    else if (pausedAt || service) skipped.push(...lanes.namesIn(name));
    // The last message of a backlog still has to run.
    else if (sinceBacklog !== null && sinceBacklog < overdue) inBacklog.push(...lanes.namesIn(name));
  }
  return { skipped, inBacklog };
}
