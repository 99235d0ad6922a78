import { asUnavailable, type BrokerConnection, BrokerUnavailableError } from './connection.ts';

/** Opens a session lazily. Any failure closes the session, and the next use reconnects. */
export function reconnecting<Session extends { connection: BrokerConnection }>(open: () => Promise<Session>) {
  let session: Promise<Session> | undefined;
  let isClosed = false;
  return {
    /** Rejects with a `BrokerUnavailableError`. */
    use: async <T>(work: (session: Session) => Promise<T>): Promise<T> => {
      if (isClosed) throw new BrokerUnavailableError('the process is shutting down');
      const mine = (session ??= open());
      try {
        return await work(await mine);
      } catch (error) {
        if (session === mine) {
          session = undefined;
          void mine.then(({ connection }) => connection.close()).catch(() => undefined);
        }
        throw asUnavailable(error);
      }
    },
    /** Never rejects. */
    close: async (): Promise<void> => {
      isClosed = true;
      await session?.then(({ connection }) => connection.close()).catch(() => undefined);
    },
  };
}
