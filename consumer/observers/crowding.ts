import type { Lane } from '../../messages/lanes.ts';
import type { Message } from '../../messages/message.ts';
import type { Logger } from '../../runtime/logger.ts';

/** A handler is slow if two samples find it, which are this many milliseconds apart. */
const INTERVAL = 1_000;
const MANY = 100;

/** A lane is opened again after each outage. */
const warned = new WeakSet<Lane>();

/** Warns once if a lane without a concurrency limit runs many slow handlers together. Returns a function that stops watching. */
export function watchCrowding(lane: Lane, logger: Logger, count: () => number, list: () => Message[]): () => void {
  let before = new Set<Message>();
  const timer = setInterval(() => {
    const isUnlimited = Math.min(lane.concurrency, lane.total.concurrency) === Infinity;
    const running = isUnlimited && !warned.has(lane) && count() > MANY ? list() : [];
    const slow = running.filter((message) => before.has(message));
    before = new Set(running);
    if (slow.length <= MANY) return;
    warned.add(lane);
    logger.warn(
      { lane: lane.name, kinds: [...new Set(slow.map(({ kind }) => kind))], handlers: count() },
      `more than ${MANY} slow handlers are running at once, because their lane has no limit. Set one in the kind, such as lane: { concurrency: 10 }`,
    );
  }, INTERVAL).unref();
  return () => clearInterval(timer);
}
