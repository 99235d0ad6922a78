// Lets one process at a time migrate a database. The lock has to outlast transactions, because a concurrent index build runs outside them.
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { inTime } from '../runtime/abort.ts';
import { CodedError } from '../runtime/errors.ts';
import { hasRow } from './pool.ts';
import { isShared } from './session.ts';

const LOCK = `hashtextextended('ingestion.migrate', 0)`;

const POOL_TOO_SMALL =
  'migrations need 2 server connections, but the pooler has had no second one for 20 s. Raise its pool size, or run ' +
  'order-ingestion migrate with a direct URL';

/**
 * A session of our own holds the lock until `client` closes. A shared one cannot, so `withOther` opens a second connection, whose transaction
 * holds it. Other processes occupy no session while they wait, so they cannot use up a small pool.
 */
export async function withMigrationLock(
  client: pg.Client,
  withOther: (use: (other: pg.Client) => Promise<void>) => Promise<void>,
  migrate: () => Promise<void>,
): Promise<void> {
  if (!isShared(client)) {
    await poll(() => hasRow(client, `select where pg_try_advisory_lock(${LOCK})`));
    return migrate();
  }
  return withOther(async (holder) => {
    await poll(async () => {
      await holder.query(`begin; set local idle_in_transaction_session_timeout to '1min'`);
      const isOurs = await hasRow(holder, `select where pg_try_advisory_xact_lock(${LOCK})`);
      if (!isOurs) await holder.query('rollback');
      return isOurs;
    });
    holder.on('error', (cause) =>
      client.connection.stream.destroy(new Error('the lock for migrations was lost', { cause })),
    );
    const keepAlive = setInterval(() => void holder.query('').catch(() => undefined), 5_000);
    try {
      if (!(await inTime(client.query('select'), 20_000))) throw new CodedError('MIGRATION_FAILED', POOL_TOO_SMALL);
      await migrate();
    } finally {
      clearInterval(keepAlive);
      await holder.query('rollback').catch(() => undefined);
    }
  });
}

/** Polls for a lock, because a blocking wait would deadlock with the lock holder's concurrent index build. */
async function poll(takesLock: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 30_000;
  while (!(await takesLock())) {
    if (performance.now() > deadline)
      throw new CodedError('MIGRATIONS_RUNNING', 'another process has been migrating the database for 30 s');
    await sleep(100);
  }
}
