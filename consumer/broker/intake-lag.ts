// Messages can wait in an intake queue for a long time, for example while no consumer runs. A scheduled message that becomes due meanwhile
// must not overtake them, so the scheduler needs to know when they were sent, and how far behind the queue is.
//
// An old send time may also come from a publisher whose clock is behind. To tell the difference, the consumer publishes a marker to the
// queue. When it reads the marker, it has read everything that the broker had confirmed before, whatever the publishers' clocks say.
import { randomUUID } from 'node:crypto';
import type { ConsumeMessage } from 'amqplib';
import { reportIntakeLag } from '../../db/destination/scheduler/pending.ts';
import { parsedOf } from '../../messages/body.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { NO_MESSAGE } from '../../rabbitmq/descriptions.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import type { Publication, Publish } from '../../rabbitmq/publisher.ts';
import { TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { orderedKey, ORDERS_EXCHANGE } from '../../rabbitmq/topology.ts';
import type { Needs } from '../context.ts';

/** A queue counts as lagging once its messages are older than this many milliseconds. */
const TOLERATED_LAG = 1_000;

/** The minimum time between two markers, in milliseconds. */
const MARKER_INTERVAL = TOLERATED_LAG / 2;

/** How long the scheduler trusts a lag report, in milliseconds. Reports expire because their consumer may crash or be on standby. */
const REPORT_LASTS = { atStart: 10_000, duringBatch: 30_000, afterBatch: 2_000 };

/** Returns each message's send time, in epoch milliseconds. Only our publisher and the outbox provide send times. */
export function sendTimesOf({ properties: { headers } }: ConsumeMessage): (number | undefined)[] {
  const header: unknown = headers?.[HEADERS.sentAt];
  const times =
    typeof header === 'string' ? parsedOf(Buffer.from(header)) : [readCount(headers, HEADERS.issued) / 1_000];
  return Array.isArray(times) ? times.map(pastTimeOf) : [];
}

/** The send time for messages that lack our own time headers. AMQP timestamps have one-second resolution, so use the end of that second. */
export const timestampOf = ({ properties: { timestamp } }: ConsumeMessage): number | undefined =>
  typeof timestamp === 'number' && timestamp > 0 ? pastTimeOf((timestamp + 1) * 1_000) : undefined;

const pastTimeOf = (time: unknown): number | undefined =>
  typeof time === 'number' && time > 0 ? Math.min(Math.floor(time), Date.now()) : undefined;

interface LagContext extends Needs<'pool' | 'hold'> {
  lanes: Pick<Lanes, 'orderedIn'>;
  publish: Publish;
}

/** Resolves with a batch wrapper that tells the scheduler how far behind the lane's intake queue is. Call this before the lane's first poll. */
export async function trackIntakeLag(lane: string, hasBacklog: boolean, context: LagContext) {
  const { pool, hold } = context;
  const report = (duration: number, reached?: Date) => hold(() => reportIntakeLag(pool, lane, duration, reached));
  const markers = createMarkers(lane, context);
  /** Markers are ignored until this time, because an outbox may still hold old messages that have not reached the queue. */
  let outboxLagsUntil = 0;
  /** Until this time, the last marker proves that the queue does not lag. */
  let caughtUpUntil = 0;
  if (hasBacklog) await report(REPORT_LASTS.atStart);

  return async (batch: readonly ConsumeMessage[], accept: () => Promise<void>): Promise<void> => {
    const old = batch.filter(isOld);
    const outboxLags = old.some(isFromOutbox);
    const marker = outboxLags || performance.now() < outboxLagsUntil ? undefined : markers.lastIn(batch);
    if (marker) caughtUpUntil = marker.localTime + TOLERATED_LAG;
    const isCaughtUp = !outboxLags && performance.now() < caughtUpUntil;
    const lags = old.length > 0 && !isCaughtUp;
    if (lags) {
      const databaseTime = await report(REPORT_LASTS.duringBatch);
      if (!outboxLags) markers.send(databaseTime);
    }
    await accept();
    if (!lags && !marker) return;
    const reached = batch.flatMap(sendTimesOf).reduce<number>((a, b = 0) => Math.max(a, b), marker?.databaseTime ?? 0);
    await report(isCaughtUp ? 0 : REPORT_LASTS.afterBatch, new Date(reached));
    if (outboxLags) outboxLagsUntil = performance.now() + REPORT_LASTS.afterBatch;
  };
}

const isOld = (raw: ConsumeMessage): boolean =>
  sendTimesOf(raw).some((time) => time !== undefined && time <= Date.now() - TOLERATED_LAG);

const isFromOutbox = ({ properties }: ConsumeMessage): boolean => properties.headers?.[HEADERS.sentAt] !== undefined;

/** When a marker was published, by the destination's clock and by `performance.now()`. */
interface Marker {
  databaseTime: number;
  localTime: number;
}

/** Markers are tickets, which consumers skip in an intake queue. A consumer recognizes its own by their random ID. */
function createMarkers(lane: string, { lanes, publish }: LagContext) {
  const messageId = randomUUID();
  const [kind] = lanes.orderedIn(lane);
  let nextAt = 0;
  return {
    /** Does not wait, because a broker alarm blocks publishing while the queue has to keep draining. If a marker is lost, the next one replaces it. */
    send(databaseTime: number): void {
      const localTime = performance.now();
      if (kind === undefined || localTime < nextAt) return;
      const publication: Publication = {
        exchange: ORDERS_EXCHANGE,
        routingKey: orderedKey(kind),
        type: TICKET_TYPE,
        messageId,
        headers: {},
        mandatory: false,
        body: Buffer.from(JSON.stringify([{ ...NO_MESSAGE, databaseTime, localTime }])),
      };
      const allowNext = () => (nextAt = localTime + MARKER_INTERVAL);
      nextAt = Infinity;
      publish([publication]).then(allowNext, allowNext);
    },
    lastIn(batch: readonly ConsumeMessage[]): Marker | undefined {
      const raw = batch.findLast(({ properties }) => properties.messageId === messageId);
      return raw && (JSON.parse(raw.content.toString()) as Marker[])[0];
    },
  };
}
