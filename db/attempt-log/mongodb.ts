import {
  BSON,
  type Collection,
  type Db,
  MongoBulkWriteError,
  MongoClient,
  MongoInvalidArgumentError,
  MongoServerError,
  type WriteError,
} from 'mongodb';
import { attemptKey, type AttemptRecord, instantOf } from '../../messages/attempt-record.ts';
import { isDeeperThan } from '../../messages/body.ts';
import { FORMAT, requireKnownFormat, type StoreFormat } from '../../runtime/format.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { isProgrammingError } from '../../runtime/programming-errors.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { isolateRefused } from '../pool.ts';
import {
  type AttemptLog,
  AttemptLogUnavailableError,
  type Dated,
  type Entry,
  type RefusedRecord,
  toEntries,
  withDates,
} from './attempt-log.ts';

export const COLLECTION = 'message';

/** MongoDB's limit: https://www.mongodb.com/docs/manual/reference/limits/ */
const DEEPEST_NESTING = 100;

type AttemptDocument = Dated<Date> & { _id: string };

/** The MongoDB attempt log. A TTL index expires old documents. Changing the TTL requires the `collMod` privilege. */
export function createMongodbAttemptLog(url: string, ttl: number, logger: Logger): AttemptLog {
  const client = new MongoClient(url, {
    appName: 'attempt-log',
    maxPoolSize: 5,
    serverSelectionTimeoutMS: responseTimeout(3_000),
    connectTimeoutMS: responseTimeout(5_000),
    // Treat a hung server as unavailable.
    socketTimeoutMS: 30_000,
    // Omits undefined fields, as JSON does.
    ignoreUndefined: true,
  });
  const db = client.db(databaseIn(url));
  const collection = db.collection<AttemptDocument>(COLLECTION, {
    // The consumer discards records once they are written, so writes must survive a server crash.
    writeConcern: { w: 'majority', journal: true, wtimeoutMS: 10_000 },
  });
  let closed = false;

  async function whenConnected<T>(work: () => Promise<T>): Promise<T> {
    try {
      // Fail after closing, because the driver would otherwise silently reconnect.
      if (closed) throw new Error('it has been closed');
      // Connect explicitly. The driver's auto-connect never recovers if the first attempt fails.
      await client.connect();
      return await work();
    } catch (error) {
      if (isProgrammingError(error)) throw error;
      const where = `${client.options.hosts.join(',')}/${db.databaseName}`;
      const message = `the attempt log in MongoDB ${where} is unavailable: ${reasonOf(error)}`;
      throw new AttemptLogUnavailableError(message, { cause: error });
    }
  }

  const formats = db.collection<StoreFormat & { _id: string }>('store_format');
  const readFormat = () => whenConnected(() => formats.findOne({ _id: 'format' }));
  const check = async () =>
    requireKnownFormat(`MongoDB database ${db.databaseName}`, (await readFormat()) ?? undefined);

  return {
    check,
    async prepare() {
      await check();
      await whenConnected(async () => {
        // MongoDB TTLs are in whole seconds. Round up so that documents never expire early.
        await ensureIndexes(db, COLLECTION, Math.ceil(ttl / 1000), logger);
        const { format = 0 } = (await readFormat()) ?? {};
        if (format < FORMAT.format) await formats.replaceOne({ _id: 'format' }, FORMAT, { upsert: true });
      });
    },
    write: (records) =>
      whenConnected(async () => {
        const { entries, refused } = toEntries(records, toDocument);
        const write = async (some: readonly Entry<AttemptDocument>[]) =>
          void refused.push(...(await insert(collection, some)));
        const isolated = await isolateRefused(entries, write, (error, some) => refusalOf(error, documentsOf(some)));
        return [...refused, ...isolated.map(({ item, reason }) => ({ record: item.record, reason }))];
      }),
    attemptsOf: (messageId) =>
      whenConnected(async () => {
        const found = collection.find<Dated<Date>>({ message_id: messageId }, { projection: { _id: 0 } });
        const attempts = await found.sort({ cycle: 1, 'processing.processing_attempts': 1 }).toArray();
        return attempts.map((stored) => withDates(stored, (date) => date.toISOString()));
      }),
    rewrite: (messageIds, change) =>
      whenConnected(async () => {
        const found = collection.find<Dated<Date>>({ message_id: { $in: messageIds } }, { projection: { _id: 0 } });
        const writes = (await found.toArray()).flatMap((stored) => {
          const before = withDates(stored, (date) => date.toISOString());
          const record = change(before);
          const replaceOne = { filter: { _id: attemptKey(before) }, replacement: toDocument(record) };
          return record === before ? [] : { replaceOne };
        });
        if (writes.length > 0) await collection.bulkWrite(writes, { ordered: false });
      }),
    async close() {
      closed = true;
      await client.close();
    },
  };
}

/** Extracts the database name. Uses a regex because `URL` cannot parse MongoDB URLs with multiple hosts. */
export const databaseIn = (url: string): string =>
  decodeURIComponent(/^[^:]+:\/\/[^/?]+\/([^?]+)/.exec(url)?.[1] ?? 'attempt_log');

const documentsOf = (entries: readonly Entry<AttemptDocument>[]) => entries.map((entry) => entry.document);

function toDocument(record: AttemptRecord): AttemptDocument {
  // Check up front: a document that the server cannot parse fails the whole insert, and the error code varies.
  if (isDeeperThan(record, DEEPEST_NESTING)) throw new RangeError(`nested deeper than ${DEEPEST_NESTING} levels`);
  return { _id: attemptKey(record), ...withDates(record, instantOf) };
}

async function insert(
  collection: Collection<AttemptDocument>,
  entries: readonly Entry<AttemptDocument>[],
): Promise<RefusedRecord[]> {
  try {
    await collection.insertMany(documentsOf(entries), { ordered: false });
    return [];
  } catch (error) {
    const documents = refusedDocuments(error);
    if (documents === undefined) throw error;
    return documents.flatMap(({ index, reason }) => {
      const entry = entries[index];
      return entry === undefined ? [] : [{ record: entry.record, reason }];
    });
  }
}

/**
 * Per-document insert error codes: bad value or field name, excessive nesting, failed validation, or oversized document or key. Any other
 * code is treated as an outage.
 */
const REFUSED_DOCUMENT = new Set([2, 9, 14, 15, 22, 52, 56, 57, 121, 10334, 17280]);
/** Error codes for an insert that failed as a whole because the server could not parse a document. */
const REFUSED_MESSAGE = new Set([15, 22, 10334]);
const DUPLICATE_KEY = 11000;
/** MongoDB's limit, in bytes. */
const LARGEST_DOCUMENT = 16 * 1024 * 1024;

/** Returns the indexes of refused documents if all others were written, or undefined if the insert failed for another reason. */
export function refusedDocuments(error: unknown): { index: number; reason: string }[] | undefined {
  if (!(error instanceof MongoBulkWriteError)) return undefined;
  const writeErrors: WriteError[] = [error.writeErrors].flat();
  // On a partial failure, the driver reports write concern errors only in `result`. Such an error means the other writes may not be durable.
  if (writeErrors.length === 0 || error.result.getWriteConcernError() !== undefined) return undefined;
  const failed = writeErrors.filter((writeError) => writeError.code !== DUPLICATE_KEY);
  if (!failed.every((writeError) => REFUSED_DOCUMENT.has(writeError.code))) return undefined;
  return failed.map(({ index, code, errmsg }) => ({ index, reason: `${errmsg ?? 'refused'} (code ${code})` }));
}

/** If one of `documents` caused the whole insert to fail, returns the reason. Otherwise returns undefined. */
export function refusalOf(error: unknown, documents: readonly object[]): string | undefined {
  // The driver throws these client-side for a key containing NUL, an unsupported type, or nesting that overflows the stack.
  if (BSON.BSONError.isBSONError(error) || error instanceof RangeError) return error.message;
  if (error instanceof MongoInvalidArgumentError)
    return documents.some((document) => BSON.calculateObjectSize(document) >= LARGEST_DOCUMENT)
      ? error.message
      : undefined;
  if (!(error instanceof MongoServerError) || typeof error.code !== 'number') return undefined;
  return REFUSED_MESSAGE.has(error.code) ? `${error.message} (code ${error.code})` : undefined;
}

const NAMESPACE_NOT_FOUND = 26;

/** Resolves with an empty list if no consumer has created the collection yet. */
export const listIndexes = (collection: Collection) =>
  collection.indexes().catch((error: unknown) => {
    if (error instanceof MongoServerError && error.code === NAMESPACE_NOT_FOUND) return [];
    throw error;
  });

/** Creates missing indexes and updates the TTL if it has changed. */
async function ensureIndexes(db: Db, name: string, seconds: number, logger: Logger): Promise<void> {
  const collection = db.collection(name);
  const indexes = await listIndexes(collection);
  if (!indexes.some((index) => Object.keys(index.key)[0] === 'message_id'))
    await collection.createIndex({ message_id: 1 }, {}, {});

  const byDate = indexes.filter((index) => Object.keys(index.key).join() === 'processed_at');
  const expiring = byDate.filter((index) => index.expireAfterSeconds !== undefined);
  for (const index of expiring.filter((index) => index.expireAfterSeconds !== seconds)) {
    await db.command({ collMod: name, index: { name: index.name, expireAfterSeconds: seconds } });
    logger.info({ before: index.expireAfterSeconds, now: seconds }, 'changed the TTL of the attempt log');
  }
  if (expiring.length > 0) return;

  // Only newer servers can add a TTL to an existing index. Dropping and recreating the index works on every version.
  for (const index of byDate) await collection.dropIndex(index.name ?? '');
  await collection.createIndex({ processed_at: 1 }, { expireAfterSeconds: seconds }, {});
}
