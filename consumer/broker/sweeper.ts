import { readLanes } from '../../db/destination/lanes.ts';
import { hasOverdue, sweepOverdue } from '../../db/destination/messages/messages.ts';
import { PRIMARY_LANE } from '../../messages/lanes.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { BACKLOG_THAT_EXPLAINS, readQueue, readQueueDepth } from '../../rabbitmq/management.ts';
import { MAX_NAMED } from '../../rabbitmq/tickets.ts';
import { laneQueue, quarantineQueue } from '../../rabbitmq/topology.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import { type PublishContext, ticketsOf } from '../pipeline/after-settling.ts';

interface SweeperContext extends PublishContext, Needs<'pool' | 'ttl' | 'logger' | 'metrics'> {
  publishing: BrokerConnection;
  interval: number;
  overdue: number;
  /** Used instead of `overdue` for lanes with a backlog inside a consumer, which queue depth does not reflect. */
  overdueInBacklog: number;
}

/**
 * Recovers messages whose ticket was lost. Every `interval` ms, publishes new tickets for messages more than `overdue` ms late, unless the
 * lane's state accounts for the delay. Each message's last attempt is recorded first, in case the consumer crashed before recording it.
 */
export const sweeperTask = (context: SweeperContext): Task => ({
  name: 'sweeper',
  interval: context.interval,
  waitsFirst: true,
  warning: 'the search for overdue messages failed and will be repeated',
  async runOnce() {
    // Asking the broker takes two requests for each lane.
    if (!(await hasOverdue(context.pool, context.overdue))) return undefined;
    const late = await findLateKinds(context);
    if (late === undefined) return undefined;
    let swept = await sweep(context, context.overdue, [...late.skipped, ...late.inBacklog]);
    if (late.inBacklog.length > 0) swept += await sweep(context, context.overdueInBacklog, late.skipped);
    return swept >= MAX_NAMED ? { nextIn: 0 } : undefined;
  },
});

/** Resolves with the number of messages that got a new ticket. */
async function sweep(context: SweeperContext, overdue: number, except: readonly string[]): Promise<number> {
  const swept = await sweepOverdue(context.pool, { overdue, limit: MAX_NAMED, except }, async (messages) => {
    await recordLastAttempts(messages, context);
    await context.announce(ticketsOf(messages, context));
  });
  context.metrics.swept.inc(swept);
  if (swept > 0) context.logger.warn({ messages: swept }, 'published new tickets for overdue messages');
  return swept;
}

/**
 * Finds kinds whose messages are overdue for a good reason, such as a backlog. Sweeping them would issue a second ticket and let two
 * consumers run the same attempt. Resolves with undefined if the primary lane has quarantined messages, since those could be of any kind.
 */
async function findLateKinds({ pool, publishing, lanes, overdue }: SweeperContext) {
  /** Kinds not to sweep: their lane is paused or held, has a long queue or quarantined messages, or belongs to another config. */
  const skipped: string[] = [];
  const inBacklog: string[] = [];
  for (const lane of lanes.all.keys()) {
    const depth = (await readQueueDepth(publishing, laneQueue(lane))) ?? Infinity;
    // A worker may hold a suspect for minutes. A ticket would run it in its lane, where its crash is not counted.
    const quarantine = await readQueue(publishing, quarantineQueue(lane)).catch(() => undefined);
    const hasSuspects = quarantine?.ready !== 0 || quarantine.consumers > 0;
    if (hasSuspects && lane === PRIMARY_LANE) return undefined;
    if (hasSuspects || depth >= BACKLOG_THAT_EXPLAINS) skipped.push(...lanes.namesIn(lane));
  }
  for (const { name, pausedAt, service, sinceBacklog, kinds } of await readLanes(pool)) {
    if (!lanes.all.has(name)) skipped.push(...lanes.unknownAmong(kinds));
    else if (pausedAt || service) skipped.push(...lanes.namesIn(name));
    // A recently cleared backlog still counts, because its last message may not have finished.
    else if (sinceBacklog !== null && sinceBacklog < overdue) inBacklog.push(...lanes.namesIn(name));
  }
  return { skipped, inBacklog };
}
