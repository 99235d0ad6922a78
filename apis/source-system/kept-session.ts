import type { PublisherSession } from '../../rabbitmq/publisher.ts';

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
    /** Closes the session if there already is one, or after `close`. */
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
