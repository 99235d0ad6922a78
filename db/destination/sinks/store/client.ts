import { hash } from 'node:crypto';
import pg from 'pg';
import { InvalidResultError } from '../../../../messages/failure.ts';
import type { StoreClient } from '../../../../messages/store.ts';
import { rememberingLast } from '../../../../runtime/remembering.ts';
import { isShared } from '../../../session.ts';
import { statementsIn } from '../../../sql-tokens.ts';
import { HAS_HOOKS, NESTED_SAVEPOINT, type Origin, trackSavepoints } from './savepoints.ts';
import { type Control, controlOf } from './statements.ts';

type Query = string | (Partial<pg.QueryConfig> & { submit?: unknown });
interface Lender {
  send: (sender: LentPool, query: Query, values: unknown) => Promise<pg.QueryResult>;
  refuse: (why: string) => never;
}

/**
 * The subset of the pool and client APIs that query builders use. This must be a class: Drizzle treats a plain object as options, and only
 * calls `connect` for a transaction if the class name contains "Pool".
 */
class LentPool {
  /** Set explicitly so that the name survives minification. */
  static readonly name = 'LentPool';
  readonly #lender: Lender;
  readonly escapeIdentifier = pg.escapeIdentifier;
  readonly escapeLiteral = pg.escapeLiteral;

  constructor(lender: Lender) {
    this.#lender = lender;
  }

  /** If this client is mistaken for a connection config, node-postgres reads `password`. Throw, so that it cannot connect to the default database. */
  get password(): never {
    return this.#lender.refuse(
      "the client of store was used as a connection configuration, as Prisma's adapter does. Another connection would write outside the transaction of the message. Use client.query, Drizzle or Kysely in store",
    );
  }

  readonly query = (query: Query, ...more: unknown[]): Promise<pg.QueryResult> | undefined => {
    const callback = more.find((one) => typeof one === 'function') as ((...end: unknown[]) => void) | undefined;
    const result = this.#lender.send(this, query, more[0] === callback ? undefined : more[0]);
    if (!callback) return result;
    result.then((rows) => callback(null, rows), callback);
    return undefined;
  };

  /** Returns another client for the same connection. It is a separate object so that we can tell which nested transaction sent a statement. */
  connect(): Promise<LentPool> {
    return Promise.resolve(new LentPool(this.#lender));
  }
  release(): void {
    // No-op: the transaction owns the connection.
  }
  end(): Promise<void> {
    return Promise.resolve();
  }
}

const textOf = (query: Query): string => (typeof query === 'string' ? query : (query.text ?? ''));

/** Kinds share connections, and may give different prepared statements the same name. */
function withOwnName(query: Query, kind: string): Query {
  if (typeof query === 'string' || !query.name) return query;
  const name = hashOf(`${kind} ${query.name}`);
  if (Object.getPrototypeOf(query) === Object.prototype) return { ...query, name };
  // The class of a query builder may provide the text through a getter, which a spread would lose. V8 makes this much slower.
  return Object.create(query, { name: { value: name, enumerable: true } }) as Query;
}
const hashOf = rememberingLast((text: string) => hash('md5', text));

/** If `store` starts its own transaction, for example through an ORM, it becomes a savepoint inside our transaction. */
const NESTED: Partial<Record<Control, string>> = {
  begin: `savepoint ${NESTED_SAVEPOINT}`,
  commit: `release ${NESTED_SAVEPOINT}`,
  rollback: `rollback to ${NESTED_SAVEPOINT}; release ${NESTED_SAVEPOINT}`,
};

export interface Loan {
  client: StoreClient;
  /** All query errors, including any that `store` caught. */
  errors: unknown[];
  /** Set if `store` tried something forbidden, such as ending our transaction. The attempt then fails even if `store` caught the error. */
  misuse: Error | undefined;
  /** Whether `store` ran SET CONSTRAINTS, which stays in effect until the transaction ends. */
  hasSetConstraints: boolean;
  /** Returns an error message if `store` has left a nested transaction open, or a rollback has undone unrelated writes. */
  faultOfTransactions: () => string | undefined;
  savepoints: Pick<ReturnType<typeof trackSavepoints>, 'noteSend' | 'hasRolledBackSender'>;
  isBusy: () => boolean;
  /** Resolves when no statement is running or waiting. */
  idle: () => Promise<void>;
  /** Rejects all queued and future statements. Every loan must end with this call. */
  revoke: () => void;
}

const OVERLAP =
  'transactions in store must not overlap with each other or with other statements, because the rollback of one has also undone the others. Await each transaction, and use only its own client inside it' +
  (HAS_HOOKS ? '' : '. On Bun, a transaction that is rolled back must also await nothing but its statements');

/** Lends a connection to a single `store` call. Statements run sequentially. */
export function lend(connection: pg.ClientBase, kind = ''): Loan {
  let last: Promise<unknown> = Promise.resolve();
  let pending = 0;
  let depth = 0;
  let isRevoked = false;
  /** True if the last statement failed, in which case the transaction only accepts a rollback. */
  let isAborted = false;
  const savepoints = trackSavepoints();

  const refuse = (why: string): never => {
    loan.misuse ??= new InvalidResultError(why);
    throw loan.misuse;
  };

  function checked(query: Query): Query {
    if (isRevoked)
      throw new Error('store has already ended, so this statement did not run. Await every query in store');
    const text = textOf(query);
    const control = controlOf(text);
    // Unlike settings and locks, a prepared statement cannot be told from those of the pooler's other clients afterward.
    if (
      isShared(connection) &&
      /\bprepare\b/i.test(text) &&
      statementsIn(text).some((one) => /^prepare .* as /.test(one))
    )
      refuse(
        'behind a pooler in transaction mode, store cannot use PREPARE. Send the statement itself, with parameters',
      );
    if (control === 'constraints') loan.hasSetConstraints = true;
    if (control === undefined || control === 'constraints') return withOwnName(query, kind);
    const next = depth + (control === 'begin' ? 1 : -1);
    const nested = next < 0 ? undefined : NESTED[control];
    if (!isAborted || control === 'rollback') depth = next;
    return (
      nested ??
      refuse(
        `store must not run ${JSON.stringify(text.slice(0, 60))}, because its transaction also settles the message. Return to commit, or throw to roll back`,
      )
    );
  }

  async function run(origin: Origin, query: Query, values: unknown): Promise<pg.QueryResult> {
    try {
      const allowed = checked(query) as string;
      savepoints.beforeStatement(textOf(allowed), origin, isAborted);
      const result = await connection.query(allowed, values as unknown[]).catch((error: unknown) => {
        loan.errors.push(error);
        isAborted ||= error instanceof pg.DatabaseError;
        throw error;
      });
      isAborted = false;
      return result;
    } finally {
      pending -= 1;
      savepoints.afterStatement(origin);
    }
  }

  const send: Lender['send'] = (sender, query, values) => {
    if (typeof query === 'object' && query.submit) refuse('store cannot use cursors or streams. Send ordinary queries');
    pending += 1;
    const origin = savepoints.originOf(sender === root ? undefined : sender);
    // The user's `store` has already ended, so this query will be rejected. Don't catch that: an unhandled rejection reveals the lost write.
    if (isRevoked) return run(origin, query, values);
    const result = pending === 1 ? run(origin, query, values) : last.then(() => run(origin, query, values));
    last = result.catch(() => undefined);
    return result;
  };

  const root = new LentPool({ send, refuse });
  const loan: Loan = {
    client: root as unknown as StoreClient,
    errors: [],
    misuse: undefined,
    hasSetConstraints: false,
    faultOfTransactions() {
      if (savepoints.hasLostWork()) return OVERLAP;
      return depth > 0 && !isAborted
        ? 'store returned while one of its transactions was open. Await each transaction, and end it with commit or rollback'
        : undefined;
    },
    savepoints,
    isBusy: () => pending > 0,
    async idle() {
      do {
        await last;
        // Yield to the event loop: code that `store` did not await, such as a query builder, may be about to send a statement.
        await new Promise(setImmediate);
      } while (pending > 0);
    },
    revoke() {
      isRevoked = true;
      savepoints.close();
    },
  };
  return loan;
}
