import { randomUUID } from 'node:crypto';
import type pg from 'pg';
import { ignoreTableError } from './errors.ts';
import { rowsOf, takesLock, transactionOn } from './pool.ts';

/** Checks whether two connections reach the same database, regardless of URL, by testing whether they share advisory locks. */
export function isSameDatabase(one: pg.ClientBase, other: pg.ClientBase): Promise<boolean> {
  const lock = randomUUID();
  return transactionOn(one, async () => (await takesLock(one, lock)) && !(await takesLock(other, lock)));
}

/** An SQL expression that uniquely identifies a database, except that physical copies of the server return the same value. */
export const DATABASE_ID = `(select system_identifier || ' ' || oid from pg_control_system(), pg_database where datname = current_database())`;

/** Like `DATABASE_ID`, but it also tells physical copies apart, and changes when the server restarts. */
export const RUNNING_DATABASE_ID = `(${DATABASE_ID} || ' ' || extract(epoch from pg_postmaster_start_time()))`;

/**
 * Resolves with a text that changes whenever the database may have lost commits: in a restore or a promotion, and in any restart if its
 * applications commit asynchronously.
 */
export async function readHistory(pool: pg.Pool): Promise<string> {
  const read = async (expression: string) =>
    (await rowsOf<{ id: string }>(pool, `select ${expression} as id`))[0]?.id ?? '';
  const id = await read(
    `(select case reset_val when 'off' then ${RUNNING_DATABASE_ID} else ${DATABASE_ID} end from pg_settings where name = 'synchronous_commit')`,
  );
  // The name of a WAL file begins with the timeline. Some hosted servers lack this function.
  return `${id} ${(await read(`left(pg_walfile_name('1/0'), 8)`).catch(ignoreTableError)) ?? ''}`;
}
