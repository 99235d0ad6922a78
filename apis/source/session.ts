import type { Lanes } from '../../messages/lanes.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { openPublisher, type PublisherSession } from '../../rabbitmq/publisher.ts';
import { intakeTopology, orderedLanesOf, sourceTopology, withIntake } from '../../rabbitmq/topology.ts';
import type { Logger } from '../../runtime/logger.ts';

export interface SessionOptions {
  system: string;
  /** The lanes whose queues the session declares. */
  usedLanes: readonly string[];
  lanes: Lanes;
  rabbitmq: BrokerSettings;
}

/** Used to report why publishing is stalled. */
export interface Reports {
  /** Reports why a step is waiting, or a broker alarm. Called with an undefined `reason` once the condition clears. */
  waits: (what: object | 'alarm', reason: string | undefined) => void;
  logger: Logger;
}

/** Connects to the broker, or rejects with a `BrokerUnavailableError`. Publishing runs share the session, so a callback supplies their `Reports`. */
export function openSession(
  { system, usedLanes, lanes, rabbitmq }: SessionOptions,
  current: () => Reports,
): Promise<PublisherSession> {
  // Clears the previous connection's alarm.
  current().waits('alarm', undefined);
  const ordered = orderedLanesOf(lanes).filter((lane) => usedLanes.includes(lane));
  return openPublisher({
    ...rabbitmq,
    name: `${system}: run`,
    topologyOf: (connection) => ({
      ...withIntake(sourceTopology(connection, usedLanes), intakeTopology(connection, lanes, ordered)),
      isOptional: true,
    }),
    logger: current().logger,
    onBlocked(reason) {
      const { waits, logger } = current();
      waits('alarm', reason);
      if (reason === undefined) logger.info('the run continues: the broker accepts messages again');
      else logger.warn(`the run waits: ${reason}`);
    },
  });
}

/** Reuses a broker connection across runs, because connecting and declaring queues takes as long as publishing a thousand rows. */
export function createKeptSession() {
  let kept: PublisherSession | undefined;
  let isClosed = false;
  const take = (): PublisherSession | undefined => {
    const session = kept;
    kept = undefined;
    return session;
  };
  return {
    /** Caches a session for the next run. Closes the session instead if another is already cached or `close` has been called. */
    keep(session: PublisherSession): void {
      if (kept || isClosed) void session.connection.close();
      else kept = session;
    },
    /** Takes the cached session without checking that it still works. */
    take,
    /** Like `take`, but resolves with undefined if the broker is unresponsive or has lost a queue. Never rejects. */
    async takeIntact(): Promise<PublisherSession | undefined> {
      const session = take();
      if (await session?.isIntact()) return session;
      void session?.connection.close();
      return undefined;
    },
    /** Closes the cached session, if any. Never rejects. */
    async close(): Promise<void> {
      isClosed = true;
      await take()?.connection.close();
    },
  };
}
