// The broker connection of an application's publisher. It is imported on first use, so that a file that only defines kinds loads no driver.
import { PRIMARY_LANE } from '../messages/lanes.ts';
import { inTime } from '../runtime/abort.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { openConnection } from './connection.ts';
import { createBindingProbe, intakeKeysOf, type Sending } from './intake-keys.ts';
import { inLists, type Unrouted } from './lists.ts';
import { readQueue } from './management.ts';
import { createPublisher, type Publication } from './publisher.ts';
import { reconnecting } from './reconnect.ts';
import { laneKey, laneQueue, listsKey } from './topology.ts';

/** The inputs for choosing a message's routing key. If the caller passed only a kind name, `lane` is a guess. */
export type Route = Sending & { lane: string };

/** How long the publisher caches what it knows about a lane, in milliseconds. */
const LANE_CACHE_TTL = 60_000;
/** The probe for lists goes to another queue than the messages. If that queue is unavailable, they wait only this many milliseconds. */
const PROBE_TIMEOUT = 1_000;

export const connect = (url: string, { name, prefix, timeout }: { name: string; prefix: string; timeout: number }) =>
  reconnecting(async () => {
    const connection = await openConnection(url, { heartbeat: 10, name, prefix });
    const publisher = await createPublisher(connection);
    const isBound = createBindingProbe((probes) => publisher.publishAll(probes, timeout));
    const intakeKeyOf = intakeKeysOf(isBound);
    /** Resolves with undefined if the lane has no queue. */
    const consumersOf = cached(async (lane) => (await readQueue(connection, laneQueue(lane))).consumers);
    const takesLists = cached((lane) => inTime(isBound(listsKey(lane)), responseTimeout(PROBE_TIMEOUT)));

    async function address(messages: readonly Unrouted[], route: Route): Promise<Publication[]> {
      const intakeKey = await intakeKeyOf(route);
      // Intake queues get no lists, because their consumer reads a delivery's properties to see whether it reuses a canceled key.
      if (intakeKey !== undefined) return withKey(messages, intakeKey);
      // A lane may have no queue of its own, for example before any consumer has started.
      const lane = (await consumersOf(route.lane)) === undefined ? PRIMARY_LANE : route.lane;
      const usesLists = messages.length > 1 && (await takesLists(lane));
      return withKey(usesLists ? inLists(messages, (await consumersOf(lane)) ?? 0) : messages, laneKey(lane));
    }

    let latest: Promise<unknown> = Promise.resolve();
    /** Turns messages into publications. Results resolve in call order, so that a slow lookup cannot reorder messages. */
    function publicationsOf(messages: readonly Unrouted[], route: Route): Promise<Publication[]> {
      const addressing = latest.then(() => address(messages, route));
      // After a failure, the session closes, and the remaining calls fail too.
      latest = addressing;
      return addressing;
    }
    return { connection, publisher, publicationsOf };
  });

const withKey = (messages: readonly Unrouted[], routingKey: string): Publication[] =>
  messages.map((message) => ({ ...message, routingKey }));

/** Caches a lookup for each lane. A failed lookup resolves with undefined. */
function cached<T>(read: (lane: string) => Promise<T>) {
  const known = new Map<string, { value: Promise<T | undefined>; until: number }>();
  return (lane: string): Promise<T | undefined> => {
    const found = known.get(lane);
    if (found && performance.now() < found.until) return found.value;
    const value = read(lane).catch(() => undefined);
    known.set(lane, { value, until: performance.now() + LANE_CACHE_TTL });
    return value;
  };
}
