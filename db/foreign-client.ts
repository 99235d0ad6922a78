// Runs statements on an application's own database client. Libraries are recognized by their shape, so we depend on none of them.
import { fieldsOf } from '../messages/body.ts';

interface Methods {
  /** Prisma */
  $queryRawUnsafe(text: string, ...values: string[]): PromiseLike<unknown>;
  /** Kysely */
  executeQuery(compiled: object): PromiseLike<unknown>;
  /** Postgres.js */
  unsafe(text: string, values: string[]): PromiseLike<unknown>;
  /** node-postgres, TypeORM and Sequelize */
  query(text: string, values: string[]): PromiseLike<unknown>;
}

/** The last three identify Knex, a transaction of Sequelize, and an entity manager of MikroORM. */
type Method = keyof Methods | 'transactionProvider' | 'afterCommit' | 'getTransactionContext';

/**
 * A client, pool or transaction of node-postgres, Postgres.js, Drizzle, Kysely, Prisma, TypeORM, Knex, Sequelize or MikroORM. The `client`
 * of `store` works, too. For another library, pass `{ query: (text, values) => rows }`, where `text` has the placeholders `$1`, `$2` and so
 * on.
 *
 * A call can only join the transaction of the object that you pass:
 *
 * - A pool commits at once, even inside the callback of a transaction. So does an outer object, such as the instance of Knex or TypeORM's
 *   `dataSource.manager`.
 * - The instance of Sequelize joins the current transaction as its own queries do: by default in version 7, and after `useCLS` in version
 *   6.
 * - An `EntityManager` of MikroORM joins its transaction or that of its context. Without one, it commits at once, and does not wait for
 *   `flush`.
 * - A client of node-postgres or a query runner of TypeORM commits at once if its transaction has ended. Other finished transactions are
 *   refused, and so is a fork outside MikroORM's surrounding `transactional`.
 */
export type SqlClient =
  { [Name in Method]: Record<Name, (...given: never[]) => unknown> }[Method] | { _: { session: object } };

export const unknownClient = (caller: string): TypeError =>
  new TypeError(
    `${caller}: client, the first argument, must be a client or transaction of pg, Postgres.js, Drizzle, Kysely, Prisma, TypeORM, Knex or Sequelize, ` +
      'or an EntityManager of MikroORM. For another library, pass { query: (text, values) => rows }. The text has the placeholders $1, $2 and so on',
  );

const ended = (caller: string) =>
  new Error(
    `${caller}: the transaction has already ended, so the call had no effect. Await ${caller} inside the transaction`,
  );

/** SQL that turns a parameter with a JSON array of strings into a `text[]`, or into null if it is empty. */
export const textsIn = (placeholder: string): string =>
  `(select array_agg(value) from json_array_elements_text(${placeholder}::text::json))`;

/** Resolves with the one text that the statement selects. `text` must use each placeholder once, in order, and must not contain a question mark. */
export interface QueryValue {
  (text: string, values: string[]): Promise<unknown>;
  /** Identifies the pool or transaction. It differs from the client if that has an ambient transaction. */
  scope: object;
}
type Run = ((text: string, values: string[]) => PromiseLike<unknown>) & { scope?: object };

/** Binds statements to the client's current transaction. If we looked it up for each one, a statement after a rollback would autocommit. */
export function bindClient(client: SqlClient, caller: string): QueryValue {
  const run = runnerOf(client, caller);
  const query = async (text: string, values: string[]) => firstValueOf(await run(text, values));
  const transaction = uncheckedTransactionOf(client);
  if (transaction) return Object.assign(confinedTo(transaction, query, caller), { scope: transaction });
  return Object.assign(query, { scope: run.scope ?? client });
}

/** Ignores the name of the column, which a plugin of the library may change. A type parser may leave a text as bytes. */
function firstValueOf(result: unknown): unknown {
  const [value] = Object.values(fieldsOf(fieldsOf(fieldsOf(result).rows ?? result)[0]));
  return Buffer.isBuffer(value) ? value.toString() : value;
}

/**
 * Identifies a transaction of Drizzle, Postgres.js or Kysely, which may go on running statements on its connection after it has ended. The client
 * itself would not do, because it may be a proxy for the current transaction.
 */
function uncheckedTransactionOf(given: unknown): object | undefined {
  const client = given as Partial<Record<'getExecutor' | 'rollback' | 'savepoint' | 'unsafe', () => object>> & {
    isTransaction?: unknown;
    _?: object;
  };
  if (client.isTransaction === true) return client.getExecutor?.();
  return client.unsafe ? client.savepoint : client.rollback && client._;
}

const BEGAN_AT = 'extract(epoch from now())::text';
const beginnings = new WeakMap<object, string>();

/**
 * Makes the server skip a statement unless it runs in the same transaction as the first one. That costs no round trip, because the first
 * statement on any client only examines the database.
 */
const confinedTo =
  (transaction: object, query: (text: string, values: string[]) => Promise<unknown>, caller: string) =>
  async (text: string, values: string[]): Promise<unknown> => {
    const guarded = `select case when $${values.length + 1}::text in ('first', ${BEGAN_AT})
                                 then concat('at ', ${BEGAN_AT}, ':' || (${text})::text) else 'ended' end`;
    const answer = await query(guarded, [...values, beginnings.get(transaction) ?? 'first']);
    const [, beganAt, value = null] = /^at ([\d.]+)(?::(.*))?$/s.exec(String(answer)) ?? [];
    if (beganAt === undefined) throw answer === 'ended' ? ended(caller) : unknownClient(caller);
    if (!beginnings.has(transaction)) beginnings.set(transaction, beganAt);
    return value;
  };

function runnerOf(given: unknown, caller: string): Run {
  const has = (name: string) => typeof (given as Record<string, unknown> | null)?.[name] === 'function';
  const client = given as Methods;
  if (has('$queryRawUnsafe')) return (text, values) => client.$queryRawUnsafe(text, ...values);
  if (has('executeQuery')) return onKysely(client, caller);
  if (has('query') && (has('getDialect') || has('getQueryInterface') || has('getCurrentClsTransaction')))
    return onSequelize(given as Sequelize, caller);
  if (has('query')) return (text, values) => client.query(text, values);
  if (has('unsafe')) return (text, values) => client.unsafe(text, values);
  if (has('transactionProvider')) return onKnex(given as Knex, caller);
  if (has('getTransactionContext')) return onMikroOrm(given as EntityManager, caller);
  const { sequelize, _: drizzle } = fieldsOf(given);
  if (has('afterCommit') && sequelize)
    return onSequelize(sequelize as Sequelize, caller, given as SequelizeTransaction);
  // Drizzle keeps the connection of a transaction in its session.
  if (drizzle) return runnerOf(fieldsOf(fieldsOf(drizzle).session).client, caller);
  throw unknownClient(caller);
}

function onKysely(given: Methods & { withoutPlugins?(): Methods }, caller: string): Run {
  const client = given.withoutPlugins?.() ?? given;
  return (sql, parameters) => {
    const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
    return client.executeQuery({ sql, parameters, query, queryId: { queryId: caller } });
  };
}

const withQuestionMarks = (text: string): string => text.replaceAll(/\$\d/g, '?');

interface Knex {
  isCompleted?(): boolean;
  client: {
    acquireConnection(): Promise<object>;
    releaseConnection(connection: object): Promise<unknown>;
    query(connection: object, query: object): Promise<{ response: unknown }>;
  };
}

/** Avoids `raw`, whose result the application's `postProcessResponse` may turn into anything. */
function onKnex(knex: Knex, caller: string): Run {
  return async (text, bindings) => {
    const connection = await knex.client.acquireConnection();
    try {
      if (knex.isCompleted?.()) throw ended(caller);
      return (await knex.client.query(connection, { method: 'raw', sql: withQuestionMarks(text), bindings })).response;
    } finally {
      await knex.client.releaseConnection(connection);
    }
  };
}

interface Sequelize {
  /** Up to version 6, `_cls` is the namespace of `useCLS`. It has null in the context of a transaction that has ended. */
  constructor: { useCLS?: unknown; _cls?: { get(name: string): SequelizeTransaction | null | undefined } };
  /** Since version 7. */
  getCurrentClsTransaction?(): SequelizeTransaction | undefined;
  query(text: string, options: object): Promise<unknown>;
}

interface SequelizeTransaction {
  finished?: string;
  parent?: SequelizeTransaction;
}

/** Overrides the application's defaults, which could reshape the rows, choose a replica, or prepend a statement. */
const SEQUELIZE_OPTIONS = { type: 'SELECT', plain: false, useMaster: true, supportsSearchPath: false };

function currentTransactionOf(sequelize: Sequelize, caller: string): SequelizeTransaction | null | undefined {
  if (sequelize.getCurrentClsTransaction) return sequelize.getCurrentClsTransaction();
  if (sequelize.constructor.useCLS) return sequelize.constructor._cls?.get('transaction');
  throw new TypeError(
    `${caller}: cannot tell whether this instance of Sequelize is in a transaction. Pass the transaction itself`,
  );
}

function onSequelize(sequelize: Sequelize, caller: string, given = currentTransactionOf(sequelize, caller)): Run {
  const run: Run = (text, bind) => {
    // Sequelize does not notice if the transaction around a savepoint has ended, so it gets the outermost one.
    let transaction = given;
    while (transaction?.parent && !transaction.finished) transaction = transaction.parent;
    if (transaction === null || transaction?.finished) throw ended(caller);
    return sequelize.query(text, { ...SEQUELIZE_OPTIONS, bind, transaction: transaction ?? null });
  };
  return Object.assign(run, { scope: given ?? sequelize });
}

interface EntityManager {
  /** A transaction of Knex up to version 6, and of Kysely since version 7. */
  getTransactionContext(): { isCompleted?(): boolean; isCommitted?: boolean; isRolledBack?: boolean } | undefined;
  fork(options: { useContext: true }): EntityManager;
  getConnection(type: 'write'): {
    execute(text: string, values: string[], method: 'all', transaction: unknown): Promise<unknown>;
  };
}

function onMikroOrm(manager: EntityManager, caller: string): Run {
  const transaction = manager.getTransactionContext();
  // A fork ignores the surrounding `transactional`, even its own, unless it has `useContext`.
  if (!transaction && manager.fork({ useContext: true }).getTransactionContext())
    throw new TypeError(
      `${caller}: this EntityManager is not part of the surrounding transaction. Pass the one that transactional gives to its callback`,
    );
  const connection = manager.getConnection('write');
  const run: Run = (text, values) => {
    if (transaction?.isCompleted?.() || transaction?.isCommitted || transaction?.isRolledBack) throw ended(caller);
    return connection.execute(withQuestionMarks(text), values, 'all', transaction);
  };
  return Object.assign(run, { scope: transaction ?? connection });
}
