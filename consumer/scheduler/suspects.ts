// A message whose leases keep expiring may be crashing its consumers, so it runs in the quarantine. It stays under a lease, which keeps its
// place and makes its group wait. A ticket carries the lease number to the quarantine, and the lane renews the lease until the quarantine
// releases it.
import type { ConsumeMessage } from 'amqplib';
import type { Pool } from '../../db/pool.ts';
import type { Lane } from '../../messages/lanes.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';
import { MAX_NAMED } from '../../rabbitmq/tickets.ts';
import { inParts } from '../../runtime/parts.ts';
import type { Delivery, Member, Trust } from '../deliveries.ts';
import type { OutageHold } from '../outage/hold.ts';
import { ticketInQuarantine } from '../quarantine/suspects.ts';
import type { WakeUps } from './wake-ups.ts';
import type { LeaseKeeper } from './keeper.ts';
import { createLeases, type Held, type Leases } from './leases.ts';

const SUSPICIOUS_EXPIRIES = 2;
/** Milliseconds for which a lane renews the lease of a suspect. If its ticket was lost, the lease expires then, and it gets another. */
const LONGEST_WAIT = 10 * 60_000;

export const isSuspect = ({ expiries }: Held): boolean => expiries >= SUSPICIOUS_EXPIRIES;

export interface SuspectsContext {
  lane: Pick<Lane, 'name'>;
  trust: Trust;
  publish: Publish;
  /** Called with the number of deliveries that have moved to the quarantine. */
  onQuarantined: (deliveries: number) => void;
}

/** Sends the suspects of one poll to the quarantine, without reading them. */
export async function handOver(suspects: readonly Held[], context: SuspectsContext): Promise<void> {
  // The release in the quarantine must not interrupt the other handlers of this poll.
  const lost = new AbortController();
  for (const lease of suspects) lease.lost = lost;
  const members = suspects.map(({ messageId, number }) => ({ messageId, cycle: 0, attempt: 0, lease: number }));
  // Messages that have been in the quarantine before may have crashed it, so they come one by one.
  const isRepeated = suspects.some(({ expiries }) => expiries > SUSPICIOUS_EXPIRIES);
  const parts = inParts(members, isRepeated ? 1 : MAX_NAMED);
  await context.publish(parts.map((some) => ticketInQuarantine(some, context, isRepeated)));
  for (const lease of suspects) [lease.isHandedOver, lease.endsAt] = [true, performance.now() + LONGEST_WAIT];
  context.onQuarantined(suspects.length);
}

interface SuspectLeasesContext extends Pick<SuspectsContext, 'lane' | 'trust'> {
  pool: Pool;
  hold: OutageHold;
  wakeUps: WakeUps;
  keeper: LeaseKeeper;
}

/** Holds the leases of the delivery that a quarantine is working on. */
export function createSuspectLeases({ lane, pool, hold, trust, wakeUps, keeper }: SuspectLeasesContext) {
  const poll = () => leases.poll(0);
  const leases: Leases = createLeases({
    lane: lane.name,
    pool,
    // Only the lane takes back expired leases.
    keeper: { ...keeper, endedIn: () => ({ release: [], giveBack: [] }), expiryRules: () => ({ takesBack: false }) },
    // If renewals keep failing, the handler is interrupted.
    onDue: () => void poll().catch(() => undefined),
  });

  return {
    leases,
    /** Returns a delivery without the members whose leases are lost. They have been leased again, and come in another ticket. */
    async takeOver(delivery: Delivery): Promise<Delivery> {
      const number = leaseIn(delivery.raw, trust);
      if (number === 0) return delivery;
      leases.takeOver(delivery.members.map(({ messageId }) => ({ messageId, number })));
      await hold(poll);
      const held = delivery.members.filter(({ messageId }) => leases.get(messageId));
      return { ...delivery, members: held.map((member) => ({ ...member, lease: number, mayHaveRun: false })) };
    },
    /** Ends the leases of the delivery, except for those of `unfinished` members, which continue in other tickets. */
    async release(unfinished: readonly Member[]): Promise<void> {
      for (const lease of leases.all()) {
        // The lane may have managed to renew it. Giving it back brings another ticket at once.
        if (lease.lost.signal.aborted) leases.giveBack(lease);
        else if (unfinished.some(({ messageId }) => messageId === lease.messageId)) leases.forget(lease);
        else leases.release(lease);
      }
      if (!leases.needsPoll()) return;
      await hold(poll);
      wakeUps.wakeUp(lane.name);
    },
  };
}

/** Returns 0 unless a consumer has given the delivery the number of a lease. */
const leaseIn = ({ properties }: ConsumeMessage, { sources }: Trust): number =>
  sources.has(properties.userId) ? readCount(properties.headers, HEADERS.lease) : 0;
