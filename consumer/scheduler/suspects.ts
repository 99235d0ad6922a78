// A message whose leases keep expiring may be crashing its consumers, so it runs in quarantine. It stays leased, so it keeps its position
// and its group waits. A ticket carries the lease number to the quarantine, and the lane renews the lease until the quarantine releases it.
import type { ConsumeMessage } from 'amqplib';
import type { Pool } from '../../db/pool.ts';
import type { Lane } from '../../messages/lanes.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';
import { MAX_NAMED } from '../../rabbitmq/tickets.ts';
import { inParts } from '../../runtime/parts.ts';
import type { Delivery, Member, Trust } from '../broker/deliveries.ts';
import type { OutageHold } from '../outage/hold.ts';
import { ticketInQuarantine } from '../broker/suspects.ts';
import type { WakeUps } from './wake-ups.ts';
import type { LeaseKeeper } from './keeper.ts';
import { createLeases, type Held, type Leases } from './leases.ts';

const SUSPICIOUS_EXPIRIES = 2;
/** How long a lane keeps renewing a quarantined message's lease, in ms. If the quarantine ticket was lost, the lease's expiry leads to a new one. */
const LONGEST_WAIT = 10 * 60_000;

export const isSuspect = ({ expiries }: Held): boolean => expiries >= SUSPICIOUS_EXPIRIES;

export interface SuspectsContext {
  lane: Pick<Lane, 'name'>;
  trust: Trust;
  publish: Publish;
  /** Called with the number of deliveries that have moved to the quarantine. */
  onQuarantined: (deliveries: number) => void;
}

/** Sends leased messages that may be crashing consumers to the quarantine, without loading them. */
export async function handOver(suspects: readonly Held[], context: SuspectsContext): Promise<void> {
  // Use a separate signal, so that releasing a suspect's lease does not interrupt other handlers from the same poll.
  const lost = new AbortController();
  for (const lease of suspects) lease.lost = lost;
  const members = suspects.map(({ messageId, number }) => ({ messageId, cycle: 0, attempt: 0, lease: number }));
  // Previously quarantined messages may have crashed the quarantine worker, so send them one per ticket.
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

/** Manages the leases for the quarantine's current delivery. */
export function createSuspectLeases({ lane, pool, hold, trust, wakeUps, keeper }: SuspectLeasesContext) {
  const poll = () => leases.poll(0);
  const leases: Leases = createLeases({
    lane: lane.name,
    pool,
    // Only the lane reclaims expired leases.
    keeper: { ...keeper, endedIn: () => ({ release: [], giveBack: [] }), expiryRules: () => ({ takesBack: false }) },
    // Errors are safe to ignore: if renewals keep failing, the handler is interrupted.
    onDue: () => void poll().catch(() => undefined),
  });

  return {
    leases,
    /** Takes over the leases of a delivery's messages. Omits messages whose lease was lost, since they will get a new lease and a new ticket. */
    async takeOver(delivery: Delivery): Promise<Delivery> {
      const number = leaseIn(delivery.raw, trust);
      if (number === 0) return delivery;
      leases.takeOver(delivery.members.map(({ messageId }) => ({ messageId, number })));
      await hold(poll);
      const held = delivery.members.filter(({ messageId }) => leases.get(messageId));
      return { ...delivery, members: held.map((member) => ({ ...member, lease: number, mayHaveRun: false })) };
    },
    /** Ends the delivery's leases. Unfinished messages stay leased, because other tickets will deliver them again. */
    async release(unfinished: readonly Member[]): Promise<void> {
      for (const lease of leases.all()) {
        // The lane may still be renewing a lease that we lost. Giving the lease back triggers a new ticket immediately.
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

/** Returns the delivery's lease number, or 0 if the header is missing or the sender is untrusted. */
const leaseIn = ({ properties }: ConsumeMessage, { sources }: Trust): number =>
  sources.has(properties.userId) ? readCount(properties.headers, HEADERS.lease) : 0;
