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

/** Receives the reasons why publishing does not advance. */
export interface Reports {
  /** Called with the reason why a step is waiting, or with the broker's alarm, and with undefined once that has passed. */
  waits: (what: object | 'alarm', reason: string | undefined) => void;
  logger: Logger;
}

/** Connects to the broker. A session may serve several runs, so `current` returns the latest run's reports. Rejects with a `BrokerUnavailableError`. */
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

/** Keeps a connection to the broker between runs, because connecting and declaring takes as long as publishing a thousand rows. */
export function createKeptSession() {
  let kept: PublisherSession | undefined;
  let isClosed = false;
  const take = (): PublisherSession | undefined => {
    const session = kept;
    kept = undefined;
    return session;
  };
  return {
    /** Keeps a session for the next run. Closes it instead if one is already kept, or after `close`. */
    keep(session: PublisherSession): void {
      if (kept || isClosed) void session.connection.close();
      else kept = session;
    },
    /** The session may have broken since it was last used. */
    take,
    /** Resolves with undefined if the broker does not answer, or has lost a queue. Never rejects. */
    async takeIntact(): Promise<PublisherSession | undefined> {
      const session = take();
      if (await session?.isIntact()) return session;
      void session?.connection.close();
      return undefined;
    },
    /** Never rejects. */
    async close(): Promise<void> {
      isClosed = true;
      await take()?.connection.close();
    },
  };
}
