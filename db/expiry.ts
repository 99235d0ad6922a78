// Decides when connections are replaced. After a switchover, the old primary may stay up and keep answering reads, so a connection that never
// writes would stay there forever.
import type pg from 'pg';
import { isDatabaseError } from './errors.ts';

/** The maximum age of a connection, in milliseconds. It covers a switchover without any sign. */
export const MAX_AGE = 10 * 60_000;
/** While new connections still reach a standby, they are replaced this often, in milliseconds. */
const PAUSE = 2_000;

/** The server reports these with its next response after they have changed, from PostgreSQL 14 on. */
const SIGNS = ['in_hot_standby', 'default_transaction_read_only'];

/** The open connections of this process. They belong to unrelated pools, but one sign of a standby concerns all that have its address. */
const open = new Set<{ address: string; expireSoon: () => void }>();

/** Resolves when a connection should be replaced. Call it before connecting. The owner closes the connection once it is not in use. */
export function expiryOf({ connection, host, port }: pg.Client): Promise<void> {
  return new Promise((expire) => {
    const openedAt = performance.now();
    let timer: NodeJS.Timeout | undefined;
    const expireAtAge = (age: number) => {
      clearTimeout(timer);
      timer = setTimeout(expire, Math.max(0, openedAt + age - performance.now())).unref();
    };
    const own = { address: `${host}:${port}`, expireSoon: () => expireAtAge(PAUSE) };
    const onSign = () => {
      for (const { address, expireSoon } of open) if (address === own.address) expireSoon();
    };
    connection.once('connect', () => {
      open.add(own);
      // Connections that were opened together should not all end together.
      expireAtAge(MAX_AGE * (1 - Math.random() / 5));
    });
    connection.once('end', () => {
      open.delete(own);
      clearTimeout(timer);
    });
    connection.on('parameterStatus', (status: { parameterName: string; parameterValue: string }) => {
      if (SIGNS.includes(status.parameterName) && status.parameterValue === 'on') onSign();
    });
    connection.on('errorMessage', (error: unknown) => {
      if (isDatabaseError(error, 'read_only_sql_transaction')) onSign();
    });
  });
}
