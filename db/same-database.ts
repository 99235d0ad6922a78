import { randomUUID } from 'node:crypto';
import type pg from 'pg';
import { takesLock, transactionOn } from './pool.ts';

/** Whether two connections lead to the same database, whatever their URLs are. Only then do they share advisory locks. */
export function isSameDatabase(one: pg.ClientBase, other: pg.ClientBase): Promise<boolean> {
  const lock = randomUUID();
  return transactionOn(one, async () => (await takesLock(one, lock)) && !(await takesLock(other, lock)));
}

/** SQL that identifies a database. Only a copy of the server's files has the same result. */
export const DATABASE_ID = `(select system_identifier || ' ' || oid from pg_control_system(), pg_database where datname = current_database())`;

/** Like `DATABASE_ID`, but it also tells physical copies apart, and changes when the server restarts. */
export const RUNNING_DATABASE_ID = `(${DATABASE_ID} || ' ' || extract(epoch from pg_postmaster_start_time()))`;
