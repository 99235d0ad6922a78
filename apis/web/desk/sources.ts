// Adds the desk's dead-letter queues to the balance, and the findings about its patterns to the status.
import type { Pool } from '../../../db/pool.ts';
import { reviewMatches } from '../../../desk/plan/review.ts';
import { readersOf } from '../../../desk/plan/selection.ts';
import type { AnyKind, Kinds } from '../../../messages/message-kind.ts';
import { queuesOf } from '../../../rabbitmq/foreign/queue.ts';
import type { QueueNotice } from '../../../rabbitmq/foreign/report.ts';
import { realName } from '../../../rabbitmq/topology.ts';
import { inspectorOfNamedQueue } from '../balance/named-queue.ts';
import type { QueueInspector, ReceivingSource } from '../plugin.ts';

/** Reports on each queue that the patterns take. If the survey fails, it adds one report for the patterns themselves. */
const inspectorOfMatches =
  (kinds: Kinds, kind: AnyKind): QueueInspector =>
  async (env, pool) =>
    (await reviewMatches(kinds, kind, env, pool)).reports;

export const sourcesOfDesk = (kinds: Kinds): ReceivingSource[] =>
  queuesOf(kinds, 'dead letters').map(({ kind, queue }) => ({
    source: queue.source,
    by: 'queue',
    queue: {
      name: realName({ prefix: '' }, queue.name),
      inspect: queue.patterns ? inspectorOfMatches(kinds, kind) : inspectorOfNamedQueue(kinds, kind, readersOf),
      url: queue.url,
      sendsBack: true,
    },
  }));

export async function noticesOfPatterns(kinds: Kinds, env: NodeJS.ProcessEnv, pool: Pool): Promise<QueueNotice[]> {
  const reviews = queuesOf(kinds).flatMap(({ kind, queue }) =>
    queue.patterns ? reviewMatches(kinds, kind, env, pool) : [],
  );
  return (await Promise.all(reviews)).flatMap(({ notices }) => notices);
}
