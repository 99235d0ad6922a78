// Locks for work that spans several transactions. A lock is a row that expires, so it occupies no connection and works behind a pooler.
import { randomUUID } from 'node:crypto';
import { pause } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { hasRow, inTransaction, type Pool, type PoolClient } from '../pool.ts';
import { poolFor } from '../shared-pool.ts';

/** A lock expires this many milliseconds after its last renewal. Its owner keeps it until another process takes it. */
const DURATION = 15_000;
const RENEWAL_INTERVAL = 3_000;

export interface Lock {
  /** Aborted once we know that another process has taken over. */
  lost: AbortSignal;
  /** Rejects if the lock is lost. Otherwise, no process can take it until the client's transaction ends. */
  check: (client: PoolClient) => Promise<void>;
  /** Runs a transaction that begins with `check`. `work` must not wait for another connection. */
  transaction: <T>(work: (client: PoolClient) => Promise<T>) => Promise<T>;
}

const EXPIRY = `clock_timestamp() + $3 * interval '1 ms'`;

/** Also deletes locks that were abandoned long ago. Counting `expired` makes the delete run before the insert. */
const TAKE = `
  with expired as (
    delete from ingestion.locks where name = any (array(
      select name from ingestion.locks where expires_at < now() and (name = $1 or expires_at < now() - interval '1 day') for update skip locked))
    returning name
  )
  insert into ingestion.locks select $1, $2, ${EXPIRY} where (select count(*) from expired) >= 0
      on conflict do nothing returning name`;
const RENEW = `update ingestion.locks set expires_at = ${EXPIRY} where name = $1 and owner = $2`;
/** This row lock prevents a takeover, but not a renewal. */
const CHECK = 'select from ingestion.locks where name = $1 and owner = $2 for key share';
const RELEASE = 'delete from ingestion.locks where name = $1 and owner = $2';

/**
 * Runs `work` under a lock. Resolves with undefined if another process holds the lock, or interrupts `work` by taking it. Taking a lock is a
 * write, so first check that there is something to do.
 */
export async function withLock<T>(pool: Pool, name: string, work: (lock: Lock) => Promise<T>): Promise<T | undefined> {
  const own = [name, randomUUID()];
  const withDuration = [...own, responseTimeout(DURATION)];
  if (!(await hasRow(pool, TAKE, withDuration))) return undefined;

  const [lost, ended] = [new AbortController(), new AbortController()];
  const lose = () => lost.abort(new Error(`another process has taken over the lock "${name}"`));
  async function keepRenewing(): Promise<void> {
    await pause(RENEWAL_INTERVAL, ended.signal);
    while (!ended.signal.aborted && !lost.signal.aborted) {
      // An outage does not mean that the lock is lost. The next check decides that.
      if (!(await hasRow(pool, RENEW, withDuration).catch(() => true))) lose();
      await pause(RENEWAL_INTERVAL, ended.signal);
    }
  }
  async function check(client: PoolClient): Promise<void> {
    if (!(await hasRow(client, CHECK, own))) lose();
    lost.signal.throwIfAborted();
  }
  const transaction: Lock['transaction'] = (write) =>
    inTransaction(poolFor(pool, 'lock'), (client) => check(client).then(() => write(client)));

  const renewing = keepRenewing();
  try {
    return await work({ lost: lost.signal, check, transaction });
  } catch (error) {
    if (!lost.signal.aborted) throw error;
    return undefined;
  } finally {
    ended.abort();
    // A lock that cannot be released expires.
    await Promise.allSettled([renewing, pool.query(RELEASE, own)]);
  }
}

/** Like `withLock`, for work that takes less than `duration` milliseconds. The lock is not renewed. */
export async function withBriefLock<T>(pool: Pool, name: string, duration: number, work: () => Promise<T>) {
  const own = [name, randomUUID()];
  if (!(await hasRow(pool, TAKE, [...own, duration]))) return undefined;
  return work().finally(() => pool.query(RELEASE, own).catch(() => undefined));
}
