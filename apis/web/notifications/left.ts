// Adds to each "Over" how many letters are left in its queues. A problem also ends when its letters merely change their state.
import type { Database } from '../../../db/pool.ts';
import { countLettersLeft, type LettersLeft } from '../../../desk/store/queue-counts.ts';
import { sumOf } from '../by-kind.ts';
import type { Notification, Tracked } from './decide.ts';

/** These problems name a queue in which letters died. The others name a dead-letter queue, which has no page. */
export const HAVE_QUEUE_PAGE = [
  'service_failing',
  'retries_waiting',
  'retries_endless',
  'retries_paused',
  'retries_stopped',
  'fate_unknown',
  'never_died',
];

function queuesOf({ problem, diedIn }: Tracked): readonly string[] {
  if (problem.queue !== undefined) return HAVE_QUEUE_PAGE.includes(problem.type) ? [problem.queue] : [];
  return diedIn ?? problem.queues ?? [];
}

/** `ended` has the problems that these notifications close, and `kinds` the kinds that hold the letters of other programs. */
export async function withLettersLeft(
  database: Database,
  notifications: Notification[],
  ended: readonly Tracked[],
  kinds: readonly string[],
): Promise<Notification[]> {
  const queuesOfAll = (some: readonly Tracked[]) => new Set(some.flatMap(queuesOf));
  const all = [...queuesOfAll(ended)];
  if (all.length === 0) return notifications;
  const counts = await countLettersLeft(database, kinds, all);

  function leftOf(some: readonly Tracked[]): { left?: LettersLeft } {
    const queues = queuesOfAll(some);
    if (queues.size === 0) return {};
    const own = counts.filter(({ queue }) => queues.has(queue));
    return { left: { dead: sumOf(own, 'dead'), retrying: sumOf(own, 'retrying'), known: sumOf(own, 'known') } };
  }
  const withKeys = (keys: readonly string[]) => ended.filter(({ problem }) => keys.includes(problem.key));
  return notifications.map((notification) => {
    const { type, status, troubles, more } = notification;
    if (status === 'open') return notification;
    const covered =
      more > 0 ? ended.filter(({ problem }) => problem.type === type) : withKeys(troubles.map(({ key }) => key));
    const listed = troubles.map((one) => ({ ...one, ...leftOf(withKeys([one.key])) }));
    return { ...notification, troubles: listed, ...leftOf(covered) };
  });
}
