import type pg from 'pg';
import { ignoredError, type Run, type RunOptions, runStore } from '../db/destination/sinks/store/run.ts';
import { isInFailedTransaction, isOutsideTransaction } from '../db/errors.ts';
import type { Attempt } from '../messages/message.ts';

/** A node-postgres client or pool, or any object with a compatible `query` method. */
export interface TestClient {
  query(text: string, values?: unknown[]): Promise<{ rows: unknown[] }>;
}

/** @internal Runs an attempt's `store` or `storeMany` in a transaction, and rolls back on failure. */
export async function tryStore(given: TestClient, attempt: Attempt, options: RunOptions): Promise<Run> {
  if (!('totalCount' in given)) return storeWith(given, attempt, options);
  const client = await (given as unknown as pg.Pool).connect();
  try {
    return await storeWith(client, attempt, options);
  } finally {
    // Destroy the connection, because `store` may have changed its session settings.
    client.release(true);
  }
}

async function storeWith(client: TestClient, attempt: Attempt, options: RunOptions): Promise<Run> {
  // Many tests run inside their own transaction and roll it back at the end, so try a savepoint first.
  const isNested = await client.query('savepoint ingestion_store').then(
    () => true,
    (error: unknown) => {
      if (!isOutsideTransaction(error)) throw error;
      return false;
    },
  );
  if (!isNested) await client.query('begin');
  const run = await runStore(client as unknown as pg.ClientBase, [attempt], () => Promise.resolve(), options);
  let { failure } = run;
  try {
    // Either statement fails if `store` swallowed a query error. `set constraints` also checks deferred constraints.
    if (!failure) await client.query(isNested ? 'release ingestion_store' : 'set constraints all immediate');
  } catch (error) {
    failure = { error: isInFailedTransaction(error) ? ignoredError(run.errors) : error };
  }
  if (!isNested) await client.query(failure ? 'rollback' : 'commit');
  else if (failure) await client.query('rollback to ingestion_store');
  return { ...run, failure };
}
