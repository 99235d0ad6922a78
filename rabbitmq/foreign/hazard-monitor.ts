// Decides whether a consumer may read another program's queue now, and how.
import type { Message } from 'amqplib';
import { type BrokerConnection, replyCodeOf } from '../connection.ts';
import { describeHazard, type Hazard, hazard, obstacleIn } from '../hazards/hazard.ts';
import { bindingHazards, type Reading, type Way } from '../hazards/reading.ts';
import { readQueue } from '../management.ts';
import type { Surveyor, View } from '../survey.ts';
import { realName } from '../topology.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { type Inspection, inspectQueue, type Probe, probeQueue, unlessRefused, useBy } from './inspect.ts';
import type { ReadQueue } from './queue.ts';
import { isLastDelivery } from './poller.ts';

/** We cannot read a stream, so this error keeps a consumer from starting. */
export class StreamError extends ConfigurationError {}

/** After this many failures in a row, a reader backs off. */
const MAX_FAILURES = 3;
/** The first backoff, in milliseconds. Each further one is twice as long. */
const FIRST_REST = 60_000;
const LONGEST_REST = 3_600_000;
/** After a failure, the survey must be younger than this many milliseconds, because the queue may have been replaced. */
const FRESH = 1_000;

/**
 * Returns how long a reader backs off after its connection has failed this often at the same message, in milliseconds. Each failure counts
 * toward the delivery limit, so the reader stops for good before the broker would drop that message.
 */
export function restAfter(failures: number, deliveryLimit: number | undefined): number {
  if (failures < MAX_FAILURES) return 0;
  if (failures >= (deliveryLimit ?? Infinity)) return Infinity;
  return Math.min(deliveryLimit === undefined ? LONGEST_REST : Infinity, FIRST_REST * 2 ** (failures - MAX_FAILURES));
}

export interface Outlook extends Inspection {
  obstacle: Hazard | undefined;
  /**
   * Whether to take redelivered messages one at a time. If one of them breaks the connection, the delivery counts of the others then stay
   * the same.
   */
  startsNarrow: boolean;
}

/**
 * `readersIn` describes the queue's other readers. Only a named queue needs it, because the plan has already compared the queues of a
 * pattern.
 */
export function createHazardMonitor(
  read: ReadQueue,
  surveyor: Surveyor,
  logger: Logger,
  readersIn?: (view: View) => Reading['readers'],
) {
  const { kind, queue } = read;
  const seen: { expiration?: true; priority?: true; lastDelivery?: true } = {};
  let firstPriority: unknown;
  const logged = new Set<string>();
  /** Every probe makes the broker log an error, so each connection probes once. */
  let probed: { connection: BrokerConnection; found: Probe } | undefined;
  let inspected: BrokerConnection | undefined;
  let ready: number | undefined;
  let failure: { count: number; at: number; reason: string; deepest: number; mayRetry?: true } | undefined;

  async function probe(connection: BrokerConnection, name: string): Promise<Probe> {
    if (probed?.connection !== connection) probed = { connection, found: await probeQueue(connection, name) };
    return probed.found;
  }

  /** On a new connection, the survey must include the queue, which may just have been declared. */
  async function viewFor(connection: BrokerConnection) {
    const now = performance.now();
    if (inspected === connection) return surveyor.read();
    const view = await surveyor.read(inspected ? now - FRESH : undefined);
    const isListed = view.survey?.queues.has(realName(connection, queue.name));
    return isListed || view.error !== undefined ? view : surveyor.read(now);
  }

  function ofFailures(deliveryLimit: number | undefined): Hazard[] {
    if (!failure) return [];
    // If messages have left the queue, the one that fails may be among them.
    if (Number(ready) < failure.deepest) failure.mayRetry = true;
    failure.deepest = Math.max(failure.deepest, ready ?? 0);
    const rest = restAfter(failure.count, deliveryLimit);
    if (failure.mayRetry || performance.now() >= failure.at + rest) return [];
    const until = rest === Infinity ? 'until this consumer is restarted' : `for ${rest / 60_000} min`;
    return [
      hazard(
        'refuse',
        `reading has failed ${failure.count} times in a row at the first message of the queue (${failure.reason}). ` +
          `Each try counts toward a delivery limit, so we have stopped ${until}`,
        'Take that message out with a client of its own protocol, and reading continues',
      ),
    ];
  }

  function logOnce(hazards: readonly Hazard[]): void {
    for (const one of hazards) {
      if (one.verdict !== 'refuse' && !logged.has(one.remedy)) logger.warn(describeHazard(one));
      logged.add(one.remedy);
    }
  }

  /** Inspects the queue. `reader` is set while we are reading it. Rejects with the broker's error, or with a `StreamError`. */
  async function look(connection: BrokerConnection, reader?: Pick<Outlook, 'polls'>): Promise<Outlook> {
    // This fails early if the queue does not exist, which saves a survey.
    if (inspected !== connection) await readQueue(connection, queue.name).catch(unlessRefused);
    const view = await viewFor(connection);
    const use = { ...useBy(read, readersIn?.(view)), seen, isSubscribed: reader?.polls === false };
    const inspection = await inspectQueue(connection, queue, view, use, probe);
    inspected = connection;
    const { type, counts, hazards, deliveryLimit } = inspection;
    if (type === 'stream') throw new StreamError(hazards.map(describeHazard).join());
    logOnce(hazards);
    if (!reader) ready = counts?.ready;
    const listed = !view.error && view.survey?.queues.get(realName(connection, queue.name))?.consumers;
    const isUnlisted = !reader && kind.sendsBack && listed && (counts?.consumers ?? 0) > listed.length;
    const all = [
      // The sole reader of an ordered kind checks for other consumers itself.
      ...hazards.filter(({ topic }) => topic !== 'consumers' || !use.isOrdered),
      ...(reader ? [] : ofFailures(deliveryLimit)),
      ...(isUnlisted ? [hazard('wait', 'it has a new consumer', 'The next survey says whose it is')] : []),
    ];
    return { ...inspection, obstacle: obstacleIn(all), startsNarrow: deliveryLimit !== undefined || !!failure };
  }

  /** Returns true if the deliveries reveal something new, so that we have to look again before we store them. */
  function learnsFrom(deliveries: readonly Message[], deliveryLimit: number | undefined): boolean {
    const before = Object.keys(seen).length;
    if (deliveries.some((one) => isLastDelivery(one, deliveryLimit))) seen.lastDelivery = true;
    for (const { properties } of deliveries) {
      if (properties.expiration !== undefined) seen.expiration = true;
      firstPriority ??= properties.priority ?? 0;
      if ((properties.priority ?? 0) !== firstPriority) seen.priority = true;
    }
    return Object.keys(seen).length > before;
  }

  return {
    /** Rejects if we must not bind our queue to the exchange. */
    async checkBinding(exchange: string): Promise<void> {
      const obstacle = obstacleIn(bindingHazards(await surveyor.read(), exchange));
      if (obstacle) throw new Error(describeHazard(obstacle));
    },
    look,
    /** Stores the batches until they end, or reveal a hazard that forbids reading. */
    async read<Batch extends { messages(): readonly Message[] }>(
      connection: BrokerConnection,
      way: Way,
      batches: AsyncIterable<Batch>,
      store: (batch: Batch) => Promise<void>,
    ): Promise<void> {
      try {
        for await (const batch of batches) {
          const mustLook = learnsFrom(batch.messages(), way.deliveryLimit);
          if (mustLook && (await look(connection, way)).obstacle?.verdict === 'refuse') break;
          await store(batch);
          // Only a first delivery resets the failures, because the message that breaks the connection may be waiting behind the redelivered
          // ones.
          if (batch.messages().some(({ fields }) => !fields.redelivered)) failure = undefined;
        }
      } catch (error) {
        const cause = connection.lastError() ?? error;
        // We don't blame a message for a refusal by the broker, or for a failure while the queue is empty.
        const count = ready === 0 ? 1 : (failure?.count ?? 0) + 1;
        if (![403, 404, 405].includes(replyCodeOf(cause) ?? 0))
          failure = { count, at: performance.now(), reason: reasonOf(cause), deepest: 0 };
        throw error;
      }
    },
  };
}
export type HazardMonitor = ReturnType<typeof createHazardMonitor>;
