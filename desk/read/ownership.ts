// Before a consumer reads dead-letter queues, it checks that the kind's letters belong to this virtual host, and that no other desk owns
// the queues.
import type { DeskContext } from '../context.ts';
import { IN_USE_FOR, leaveOrigin, touchOrigin, type VirtualHost } from '../store/origins.ts';
import { noteOwnReading, readSeenQueues } from '../store/seen-queues.ts';
import { readReceivingSources } from '../../db/destination/totals.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { changeClaims, claimsIn, isOfDesk } from '../../rabbitmq/claims.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import { findTwin, holderOf, isAt, settleOrigin, WrongVirtualHostError } from '../plan/origin.ts';
import { createBookkeeping } from './bookkeeping.ts';
import { sendersOf } from './progress.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { hasAnnounced } from '../plan/evidence.ts';
import { OWN_READING_LASTS } from '../plan/observer.ts';
import { deskOf } from '../plan/selection.ts';
import { hashOfQueue, type ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import type { Steps } from '../../rabbitmq/foreign/steps.ts';

/** How often to renew what we have stored, and how long a shutdown waits for the database, in milliseconds. */
const RENEW_INTERVAL = Math.min(IN_USE_FOR, OWN_READING_LASTS) / 3;
const LEAVE_TIMEOUT = 1_000;
/** How soon to check the virtual host again after a refusal, and to repeat a claim that the surveys do not show, in milliseconds. */
const REFUSAL_INTERVAL = 2_000;
const RECLAIM_INTERVAL = 60_000;

export function createOwnership(read: ReadQueue, { configuration, pool, logger, stop }: DeskContext, steps: Steps) {
  const { kind, queue, isSelected } = read;
  const desk = deskOf(configuration.rabbitmq);
  const names = namesOf(kind);
  const surveyor = surveyorOf(configuration.rabbitmq, queue, configuration.rabbitmq);
  let settled: { connection: BrokerConnection; host: VirtualHost; at: number } | undefined;
  let refusedAt = -Infinity;
  const [announcedAt, claimedAt] = [new Map<string, number>(), new Map<string, number>()];
  let mayClaim = true;

  function giveUpClaiming(): void {
    if (mayClaim)
      logger.warn(
        `give our RabbitMQ user all permissions on ^${desk.prefix}ingestion_destination in the virtual host of ${kind.name}, ` +
          'so that another desk leaves its queues alone, and a new address of its broker is recognized',
      );
    mayClaim = false;
  }

  async function renew(connection: BrokerConnection): Promise<VirtualHost> {
    const known = settled?.connection === connection ? settled.host : undefined;
    // Each refused declaration leaves an error in the broker's log, so only a new connection tries to mark the virtual host again.
    const isStillMarked = known && (!mayClaim || (await isAt(connection, known)));
    if (isStillMarked && (await touchOrigin(pool, names, known.id))) return known;
    return settleOrigin(pool, connection, { names, isAtHome: holderOf(kind).isAtHome });
  }

  return {
    /** Call this for each new connection. */
    openBooks: createBookkeeping({
      pool,
      logger,
      placeOf: (connection) =>
        settled?.connection === connection
          ? { marker: settled.host.marker, survey: surveyor.last().survey }
          : undefined,
      hasSent: () => sendersOf(configuration.rabbitmq).delete(kind.name),
    }),
    /**
     * Resolves with false, and reports why, if the kind's letters belong to another virtual host. Rejects if a server is unavailable. It is
     * cheap enough to call before each read.
     */
    async settle(connection: BrokerConnection): Promise<boolean> {
      const at = performance.now();
      if (at - refusedAt < REFUSAL_INTERVAL) return false;
      if (settled?.connection === connection && at - settled.at < RENEW_INTERVAL) return true;
      try {
        settled = { connection, at, host: await unlessAborted(renew(connection), stop) };
      } catch (error) {
        if (!(error instanceof WrongVirtualHostError)) throw error;
        refusedAt = at;
        steps.fails('checking its virtual host', error);
        return false;
      }
      steps.succeeds('checking its virtual host');
      if (settled.host.marker === null) giveUpClaiming();
      return true;
    },
    /** Resolves with false, and reports why, if another database reads this virtual host under our prefix. With a broker, pairing prevents that. */
    async isAlone(survey: Survey): Promise<boolean> {
      const twin = queue.isBrokerless ? await findTwin(pool, survey, desk) : undefined;
      if (twin) steps.fails('looking for other desks', twin);
      else steps.succeeds('looking for other desks');
      return !twin;
    },
    /** Returns the ID of the virtual host, which we store with each letter. */
    virtualHost: () => settled?.host.id,

    /**
     * Claims those of these queues that have no claim, and releases those that the config no longer matches. Resolves with true if there
     * are new claims. Another desk may have been quicker, so the caller then needs a new survey.
     */
    async claim(connection: BrokerConnection, survey: Survey, queues: readonly string[]): Promise<boolean> {
      const exchange = settled?.host.marker;
      if (!exchange || !mayClaim) return false;
      const claims = claimsIn(survey);
      const since = new Date().toISOString();
      // The node that answers a survey may not show a claim at once.
      const isDue = (name: string) =>
        !claims.has(name) && survey.takenAt - (claimedAt.get(name) ?? -Infinity) > RECLAIM_INTERVAL;
      const added = queues.filter(isDue).map((name) => ({ ...desk, exchange, queue: name, since }));
      const stale = [...claims.values()]
        .flat()
        .filter((claim) => (isOfDesk(claim, desk) ? !isSelected(claim.queue) : claim.exchange === exchange));
      if (added.length + stale.length === 0) return false;
      try {
        await changeClaims(connection, added, stale);
      } catch (error) {
        if (replyCodeOf(error) !== 403) throw error;
        giveUpClaiming();
        return false;
      }
      for (const claim of added) claimedAt.set(claim.queue, performance.now());
      return added.length > 0;
    },

    /**
     * Records that we read the queue, so that our other consumers don't mistake us for another program. Call this before subscribing, and
     * after a poll that found the queue empty.
     */
    async announce(name: string): Promise<void> {
      const at = performance.now();
      if (at - (announcedAt.get(name) ?? -Infinity) < RENEW_INTERVAL) return;
      await noteOwnReading(pool, [hashOfQueue(queue, name)], OWN_READING_LASTS);
      announcedAt.set(name, at);
    },

    /** Whether a consumer has ever read the kind's queue. Rejects if the database is unavailable. */
    async hasRead(name: string): Promise<boolean> {
      const id = hashOfQueue(queue, name);
      if (hasAnnounced((await readSeenQueues(pool, [id])).get(id))) return true;
      return (await readReceivingSources(pool)).includes(queue.source);
    },

    /** Never rejects. */
    async leave(): Promise<void> {
      if (settled) await inTime(leaveOrigin(pool, names, settled.host.id), LEAVE_TIMEOUT).catch(() => undefined);
    },
  };
}
