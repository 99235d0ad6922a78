import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import Type, { type Static } from 'typebox';
import { Compile } from 'typebox/compile';
import { ServerUnavailableError } from '../../../tables/read/inlet.ts';
import { requireRedis } from '../local/redis-url.ts';
import { CodedError, isError, reasonOf } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { parsedOf } from '../../../messages/body.ts';

/** A source's cursor and last run status, stored in Redis under the source's name. */
export const CursorDocument = Type.Object({
  database_resource: Type.String(),
  schema_resource: Type.String(),
  table_resource: Type.String(),
  start_date: Type.String({ description: 'When the last run started, ISO 8601.' }),
  last_id: Type.Integer({ description: 'ID of the last published row.' }),
  last_version: Type.Optional(
    Type.Integer({
      description: 'The latest version of the rows that were published. The database assigns higher ones later.',
    }),
  ),
  status_process: Type.Enum(['running', 'finished', 'stopped', 'failed'], {
    description: 'State of the last run. A run whose process was killed stays "running".',
  }),
});
export type CursorDocument = Static<typeof CursorDocument>;

const validator = Compile(CursorDocument);

/** Returns undefined if the document is missing or invalid. The next run then publishes everything again. */
export function parseCursorDocument(text: string | null): CursorDocument | undefined {
  if (text === null) return undefined;
  const document = parsedOf(text, Infinity);
  return validator.Check(document) ? document : undefined;
}

export class RedisUnavailableError extends ServerUnavailableError {
  readonly code = 'REDIS_UNAVAILABLE';
  readonly server = 'Redis';
  override readonly name = 'RedisUnavailableError';
}

export class LeaseLostError extends CodedError {
  constructor() {
    super('LEASE_LOST', 'the run lost its lease: it was released by unblock, or another run took over');
  }
}

/**
 * Renews the lease and writes the cursor document. If the lease was wiped or expired during a Redis outage, reacquires it, unless it was
 * explicitly released or another run now holds it.
 */
const HOLD = `
  local holder = redis.call('get', KEYS[1])
  if holder and holder ~= ARGV[1] then return 0 end
  if not holder and redis.call('get', KEYS[2]) == ARGV[1] then return 0 end
  redis.call('set', KEYS[1], ARGV[1], 'px', ARGV[2])
  if ARGV[3] ~= '' then redis.call('set', KEYS[3], ARGV[3]) end
  return 1`;
/** Releases this token's lease, or any lease if no token is given. A one-day tombstone stops a late renewal from reacquiring it. */
const RELEASE = `
  local holder = redis.call('get', KEYS[1])
  if not holder or (ARGV[1] and holder ~= ARGV[1]) then return 0 end
  redis.call('set', KEYS[2], holder, 'px', 86400000)
  redis.call('del', KEYS[1])
  return 1`;
const FORGET = `
  if redis.call('exists', KEYS[1]) == 1 then return 0 end
  redis.call('del', KEYS[3])
  return 1`;

/** After a failover, the client may still be connected to the old primary, which is now a read-only replica. */
const isReplica = (error: unknown): boolean => isError(error) && /READONLY|MASTERDOWN/.test(error.message);

/** Creates a client that reconnects if the connection drops or the server turns out to be a replica. */
export function connectToRedis(url: string, system: string, logger: Logger): Redis {
  requireRedis();
  // Fail fast, so that clients find out quickly about a Redis outage.
  const redis = new Redis(url, {
    connectionName: system,
    maxRetriesPerRequest: 2,
    connectTimeout: responseTimeout(3_000),
    commandTimeout: responseTimeout(5_000),
    retryStrategy: (times) => Math.min(times * 100, 1_000),
    reconnectOnError: isReplica,
  });
  redis.on('error', (error: Error) => logger.debug({ err: error, system }, 'the connection to Redis broke'));
  return redis;
}

/** Manages a source's cursor and lease in Redis. All methods reject with a `RedisUnavailableError` if Redis does not respond. */
export function createRunLease(redis: Redis, system: string, leaseMilliseconds: number) {
  const keys = [`${system}:lease`, `${system}:released`, system] as const;
  const run = async (script: string, ...values: (string | number)[]): Promise<boolean> =>
    (await onRedis(() => redis.eval(script, keys.length, ...keys, ...values))) === 1;

  return {
    /** Takes the lease for a new run. Resolves with undefined if another run holds it. */
    async acquire() {
      const token = randomUUID();
      const taken = await onRedis(() => redis.set(keys[0], token, 'PX', leaseMilliseconds, 'NX'));
      return taken === 'OK' ? holdLease(token) : undefined;
    },
    async read(): Promise<{ document: CursorDocument | undefined; leased: boolean }> {
      const [document, lease] = await onRedis(() => redis.mget(keys[2], keys[0]));
      return { document: parseCursorDocument(document ?? null), leased: typeof lease === 'string' };
    },
    /** Deletes the cursor. If a run holds the lease, does nothing and resolves with false. */
    forget: () => run(FORGET),
    /** Force-releases the lease. Resolves with false if no run held it. */
    unblock: () => run(RELEASE),
    /** Rejects if Redis does not accept writes. PING is not enough, because replicas and out-of-memory servers still answer it. */
    async probe(): Promise<void> {
      await onRedis(() => redis.set(`${system}:probe`, '', 'PX', 1));
    },
  };

  function holdLease(token: string) {
    const hold = async (document: string): Promise<void> => {
      if (!(await run(HOLD, token, leaseMilliseconds, document))) throw new LeaseLostError();
    };
    return {
      renew: () => hold(''),
      /** Also renews the lease. If the lease was lost, writes nothing and rejects with a `LeaseLostError`. */
      write: (document: CursorDocument) => hold(JSON.stringify(document)),
      release: () => run(RELEASE, token),
    };
  }
}
export type RunLease = ReturnType<typeof createRunLease>;

async function onRedis<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work().catch((error: unknown) => {
      if (!isReplica(error)) throw error;
      // Retry once. The client has reconnected and may now reach the primary.
      return work();
    });
  } catch (error) {
    if (isReplica(error)) {
      const message = 'this Redis server is a read-only replica: set REDIS_URL to the primary';
      throw new RedisUnavailableError(message, { cause: error });
    }
    // Replace the ioredis message, which only mentions a retry option and does not help the user.
    const isUnconnected = isError(error) && error.name === 'MaxRetriesPerRequestError';
    const reason = isUnconnected ? 'there is no connection' : reasonOf(error);
    throw new RedisUnavailableError(`Redis does not answer: ${reason}`, { cause: error });
  }
}
