import pLimit from 'p-limit';
import type pg from 'pg';
import { TransientError } from '../../../messages/failure.ts';
import type { Query } from '../../../messages/message-kind.ts';
import { reasonOf } from '../../../runtime/logger.ts';
import { withApplicationParsers } from '../../client.ts';
import { isDatabaseError } from '../../errors.ts';
import { CONNECTIONS, type PoolOptions, rowsOf, withClient } from '../../pool.ts';
import { leavesState } from '../lasting-state.ts';
import { createUserPool } from '../pool.ts';

/** The statements of one attempt, or of one request. They run one after the other, and nothing that they set up outlives the session. */
export interface UserSession {
  query: Query;
  /** Waits for all statements. Rejects if writes were lost, or would be: with an `OpenTransactionError` if `commit` is missing. */
  finish: () => Promise<void>;
  /**
   * Rolls back an open transaction and releases the connection. Later statements still run, so that a handler can clean up, unless they
   * depend on that transaction or on the state of the connection.
   */
  end: () => void;
}

export interface SessionOptions {
  /** A statement that is still queued when this is aborted never runs. */
  signal?: AbortSignal;
  /** Handles the error of a statement. `again` repeats it on a new connection, and is undefined if it depends on earlier statements. */
  recover?: <Rows>(error: unknown, again: (() => Promise<Rows>) | undefined) => Promise<Rows>;
}

/** User code has left a transaction open. */
export class OpenTransactionError extends TypeError {
  override readonly name = 'OpenTransactionError';
}

/**
 * Runs user-supplied SQL on connections that our own statements never use. Hundreds of attempts share a few connections, so a session holds
 * one only while its statements follow each other without a pause, while its transaction is open, or once it has changed the state of the
 * connection. Every connection is reset before another session gets it.
 */
export function createUserSessions(url: string, options: Omit<PoolOptions, 'prepare'>) {
  const { borrow, close } = createLender(url, options);
  const open = (sessionOptions: SessionOptions = {}) => openSession(borrow, sessionOptions);
  return {
    open,
    /** Runs `work` in a new session. */
    async use<T>(work: (query: Query) => Promise<T> | T): Promise<T> {
      const session = open();
      try {
        const result = await work(session.query);
        await session.finish();
        return result;
      } finally {
        session.end();
      }
    },
    close,
  };
}
export type UserSessions = ReturnType<typeof createUserSessions>;

interface Loan {
  client: pg.PoolClient;
  /** Resets the connection in the background. A connection that is broken or busy is closed instead. */
  giveBack: (isUsable: boolean) => void;
}

/** This is `discard all`, except that functions keep their plans, and that it can share a round trip with other statements. */
const RESET =
  'close all; reset session authorization; reset role; reset all; deallocate all; unlisten *; ' +
  'select pg_catalog.pg_advisory_unlock_all(); discard temp; discard sequences';

function createLender(url: string, options: Omit<PoolOptions, 'prepare'>) {
  const pool = createUserPool(url, options);
  const resets = new WeakMap<pg.ClientBase, string>();
  /** After an error, `withClient` closes the connection. */
  const lendTo = (take: (loan: Loan) => void) =>
    withClient(pool, async (client) => {
      const reset = resets.get(client) ?? [RESET, ...(await readSessionSettings(client))].join('; ');
      resets.set(client, reset);
      const isUsable = await new Promise<boolean>((giveBack) => take({ client, giveBack }));
      if (!isUsable) throw new Error('the connection cannot be reset');
      await client.query(isInTransaction(client) ? `rollback; ${reset}` : reset);
    });
  // If hundreds of sessions waited in the pool, their timeouts would look like an outage of the destination.
  const limit = pLimit(options.max ?? CONNECTIONS);
  /** Resolves with undefined if the connection is no longer wanted by the time one is free. */
  const borrow = (isWanted: () => boolean) =>
    new Promise<Loan | undefined>((resolve, reject) => {
      limit(async () => {
        if (isWanted()) await lendTo(resolve);
        else resolve(undefined);
      }).catch(reject);
    });
  return { borrow, close: () => pool.end() };
}

/** Returns the statements that restore what was set on a new connection: by us, or by a pooler, which sets the encoding that way. */
export async function readSessionSettings(client: pg.ClientBase): Promise<string[]> {
  // `set` is much faster than the function, but it would mistake a list of schemas for a single name.
  const settings = await rowsOf<{ statement: string }>(
    client,
    `select format(case name when 'search_path' then 'select pg_catalog.set_config(%L, %L, false)' else 'set %s to %L' end,
                   name, current_setting(name)) as statement
       from pg_catalog.pg_settings where source = 'session'`,
  );
  return settings.map(({ statement }) => statement);
}

const isInTransaction = (client: pg.ClientBase): boolean => client.getTransactionStatus() !== 'I';

const COMMIT = /^\s*(commit|end)\b/i;
const ROLLBACK = /^\s*(rollback|abort)(\s+(work|transaction))?\s*;?\s*$/i;

function openSession(borrow: ReturnType<typeof createLender>['borrow'], options: SessionOptions): UserSession {
  const { signal, recover } = options;
  let loan: Loan | undefined;
  /** Whether a statement has left a setting, a lock or the like on the connection. */
  let hasState = false;
  /** Why later statements are refused. Without the lost transaction or settings, they would silently do something else. */
  let lost: Error | undefined;
  let hasEnded = false;
  let pending = 0;
  let last: Promise<unknown> = Promise.resolve();

  const needsConnection = () => loan !== undefined && (hasState || isInTransaction(loan.client));
  const giveBack = (isUsable: boolean, why: string) => {
    if (needsConnection())
      lost ??= new TransientError(`${hasState ? 'the session' : 'the transaction'} was lost: ${why}`);
    loan?.giveBack(isUsable);
    loan = undefined;
  };
  const giveBackUnlessNeeded = () => {
    if (pending === 0 && (hasEnded || !needsConnection())) giveBack(true, 'the attempt has ended');
  };

  async function run(text: string, values: readonly unknown[], isWanted: () => boolean): Promise<object[]> {
    if (isWanted()) loan ??= await borrow(isWanted);
    if (!loan || !isWanted()) throw new TransientError('the attempt ended before the statement could start');
    const { client } = loan;
    let results: pg.QueryResult<object>[];
    try {
      // A query with several statements has several results.
      results = [await withApplicationParsers(client, () => client.query<object>(text, [...values]))].flat();
    } catch (error) {
      // The error arrives before the status of the transaction, so an empty statement waits for that.
      const isUsable = isDatabaseError(error) && (await client.query('').then(Boolean, () => false));
      if (!isUsable) giveBack(false, reasonOf(error));
      throw error;
    }
    const commands = results.map(({ command }) => command);
    hasState ||= leavesState(text, values, commands);
    // PostgreSQL reports no error in this case.
    if (commands[0] === 'ROLLBACK' && COMMIT.test(text))
      throw new TransientError(
        'the transaction was rolled back instead of committed, because a statement in it had failed',
      );
    return results.at(-1)?.rows ?? [];
  }

  async function runOrRecover(text: string, values: readonly unknown[], isCleanup: boolean): Promise<object[]> {
    if (lost) {
      if (hasState || !ROLLBACK.test(text)) throw lost;
      lost = undefined;
      return [];
    }
    const isRepeatable = !needsConnection();
    try {
      return await run(text, values, () => isCleanup || !signal?.aborted);
    } catch (error) {
      if (!recover) throw error;
      const again = () => {
        // After a failover, the old connection may lead to a server that is read-only.
        loan?.giveBack(false);
        loan = undefined;
        return run(text, values, () => true);
      };
      return recover(error, isRepeatable ? again : undefined);
    }
  }

  const enqueue = <T>(work: () => Promise<T> | T): Promise<T> => {
    pending += 1;
    const result = last.then(work);
    const done = () => {
      pending -= 1;
      // By then, the caller has sent its next statement, unless it waits for something else.
      setImmediate(giveBackUnlessNeeded);
    };
    last = result.then(done, done);
    return result;
  };

  return {
    query<Result extends object>(text: string, values: readonly unknown[] = []) {
      // A handler may clean up after its attempt has timed out.
      const isCleanup = signal?.aborted === true;
      return enqueue(() => runOrRecover(text, values, isCleanup)) as Promise<Result[]>;
    },
    async finish() {
      while (pending > 0) await last;
      if (lost) throw lost;
      if (loan && isInTransaction(loan.client))
        throw new OpenTransactionError(
          'a transaction was left open, so its writes were rolled back. End it with query("commit") before returning',
        );
    },
    end() {
      if (hasEnded) return;
      hasEnded = true;
      void enqueue(() => {
        if (loan && isInTransaction(loan.client)) giveBack(true, 'the attempt has ended');
      });
    },
  };
}
