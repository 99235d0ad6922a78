// Runs statements on an application's own database client. Libraries are recognized by their shape, so we depend on none of them.
import { fieldsOf } from '../messages/body.ts';

interface Methods {
  /** Prisma */
  $queryRawUnsafe(text: string, ...values: string[]): PromiseLike<unknown>;
  /** Kysely */
  executeQuery(compiled: object): PromiseLike<unknown>;
  /** Postgres.js */
  unsafe(text: string, values: string[]): PromiseLike<unknown>;
  /** node-postgres and TypeORM */
  query(text: string, values: string[]): PromiseLike<unknown>;
}

/** A client, pool or transaction of node-postgres, Postgres.js, Drizzle, Kysely, Prisma or TypeORM. */
export type SqlClient =
  { [Name in keyof Methods]: Record<Name, (...given: never[]) => unknown> }[keyof Methods] | { _: { session: object } };

export const UNKNOWN_CLIENT =
  'the first argument of sendIn must be a client or transaction of pg, Postgres.js, Drizzle, Kysely, Prisma or TypeORM. ' +
  'For another library, pass { query: (text, values) => rows }';

/** Resolves with the first value of the result. It ignores the name of the column, which a plugin of the library may change. */
export async function queryValue(client: SqlClient, text: string, values: string[] = []): Promise<unknown> {
  const result = await run(client, text, values);
  return Object.values(fieldsOf(fieldsOf(fieldsOf(result).rows ?? result)[0]))[0];
}

function run(given: unknown, sql: string, parameters: string[]): PromiseLike<unknown> {
  const client = (given ?? {}) as Partial<Methods> & { _?: { session?: { client?: unknown } } };
  if (client.$queryRawUnsafe) return client.$queryRawUnsafe(sql, ...parameters);
  if (client.executeQuery) {
    const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
    return client.executeQuery({ sql, parameters, query, queryId: { queryId: 'sendIn' } });
  }
  if (typeof client.query === 'function') return client.query(sql, parameters);
  if (client.unsafe) return client.unsafe(sql, parameters);
  // Drizzle keeps the connection of a transaction in its session.
  if (client._?.session) return run(client._.session.client, sql, parameters);
  throw new TypeError(UNKNOWN_CLIENT);
}
