import { randomUUID } from 'node:crypto';
import type pg from 'pg';
import { takesLock, transactionOn } from './pool.ts';

/** Checks whether two connections reach the same database, regardless of URL, by testing whether they share advisory locks. */
export function isSameDatabase(one: pg.ClientBase, other: pg.ClientBase): Promise<boolean> {
  const lock = randomUUID();
  return transactionOn(one, async () => (await takesLock(one, lock)) && !(await takesLock(other, lock)));
}

/** An SQL expression that uniquely identifies a database, except that physical copies of the server return the same value. */
export const DATABASE_ID = `(select system_identifier || ' ' || oid from pg_control_system(), pg_database where datname = current_database())`;

/** Like `DATABASE_ID`, but it also tells physical copies apart, and changes when the server restarts. */
export const RUNNING_DATABASE_ID = `(${DATABASE_ID} || ' ' || extract(epoch from pg_postmaster_start_time()))`;
