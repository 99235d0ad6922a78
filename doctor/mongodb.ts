import { type Db, MongoClient } from 'mongodb';
import { COLLECTION, createMongodbAttemptLog, databaseIn, listIndexes } from '../db/attempt-log/mongodb.ts';
import { CodedError } from '../runtime/errors.ts';
import type { Logger } from '../runtime/logger.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { checkClock } from './clock.ts';
import { explainConnectionError } from './connection-errors.ts';
import { type Target, targetOf } from '../runtime/connection-errors.ts';
import type { Report } from './finding.ts';

const TIMEOUT = 5_000;

/** Checks a MongoDB attempt log. `ttl` is in milliseconds. */
export async function checkMongodb(
  report: Report,
  env: NodeJS.ProcessEnv,
  { url, ttl, logger }: { url: string; ttl: number; logger: Logger },
): Promise<void> {
  const target = targetOf(env, 'ATTEMPT_LOG_URL', url, 27017);
  const timeout = responseTimeout(TIMEOUT);
  const client = new MongoClient(url, {
    appName: 'doctor',
    serverSelectionTimeoutMS: timeout,
    connectTimeoutMS: timeout,
    socketTimeoutMS: timeout,
  });
  const log = createMongodbAttemptLog(url, ttl, logger);
  try {
    const db = client.db(databaseIn(url));
    await client.connect();
    const asked = Date.now();
    const { localTime } = (await db.command({ hello: 1 })) as { localTime: Date };
    const answered = Date.now();
    // Listing indexes also tests the login: unlike the `hello` command, it fails if the server requires credentials and the URL has none.
    const indexes = await listIndexes(db.collection(COLLECTION));
    const { version } = (await db.command({ buildInfo: 1 })) as { version: string };
    report.ok('connection', `${target.address} accepts connections (MongoDB ${version})`);
    checkClock(report, target.address, localTime.getTime() - (asked + answered) / 2, answered - asked);
    await log.check();
    const expiry = indexes.find(({ expireAfterSeconds }) => expireAfterSeconds !== undefined)?.expireAfterSeconds;
    await checkPermissions(report, db, target, expiry !== undefined && expiry !== Math.ceil(ttl / 1000));
    if (indexes.length === 0) report.ok('expiry', 'the log is new; a consumer creates its indexes');
    else if (expiry === undefined)
      report.warning(
        'expiry',
        'the log has no TTL index and grows until the disk is full: start a consumer, which creates the index',
      );
    else report.ok('expiry', `the server deletes attempts after ${expiry} s`);
    await checkDisk(report, db, target);
  } catch (error) {
    report.problem('connection', error instanceof CodedError ? error.message : explainConnectionError(error, target));
  } finally {
    await Promise.all([client.close(), log.close()]);
  }
}

interface Status {
  authInfo: {
    authenticatedUsers: unknown[];
    authenticatedUserPrivileges: {
      resource: { db?: string; collection?: string; anyResource?: boolean };
      actions: string[];
    }[];
  };
}

/** Checks the MongoDB user's privileges. `changesExpiry` means that consumers must also alter the TTL index to match ATTEMPT_LOG_TTL. */
async function checkPermissions(report: Report, db: Db, { user }: Target, changesExpiry: boolean): Promise<void> {
  const { authInfo } = (await db.command({ connectionStatus: 1, showPrivileges: true })) as Status;
  const allowed = new Set(
    authInfo.authenticatedUserPrivileges.flatMap(({ resource, actions }) =>
      resource.anyResource ||
      (['', db.databaseName].includes(resource.db ?? '-') && ['', COLLECTION].includes(resource.collection ?? '-'))
        ? actions
        : [],
    ),
  );
  const needed = ['find', 'insert', 'update', 'createIndex', ...(changesExpiry ? ['collMod'] : [])];
  // Without access control, there are no users and everything is allowed.
  const missing = authInfo.authenticatedUsers.length === 0 ? [] : needed.filter((action) => !allowed.has(action));
  if (missing.length === 0) report.ok('permissions', 'the user may write attempts and create indexes');
  else {
    const role = missing.join() === 'collMod' ? 'dbAdmin' : 'readWrite';
    report.problem(
      'permissions',
      `user ${user} may not ${missing.join(', ')}: run db.getSiblingDB("admin").grantRolesToUser("${user}", ` +
        `[{ role: "${role}", db: "${db.databaseName}" }]) in mongosh, with the database in which the user was created instead of admin`,
    );
  }
}

/** The warning threshold for disk usage, as a fraction. */
const ALMOST_FULL = 0.9;

async function checkDisk(report: Report, db: Db, { address }: Target): Promise<void> {
  // Ignore errors, because the user may lack permission to run `dbStats`.
  const stats = (await db.command({ dbStats: 1 }).catch(() => ({}))) as { fsUsedSize?: number; fsTotalSize?: number };
  if (!stats.fsUsedSize || !stats.fsTotalSize) return;
  const used = stats.fsUsedSize / stats.fsTotalSize;
  const percent = `${Math.floor(used * 100)}% of the disk of ${address} is in use`;
  if (used < ALMOST_FULL) report.ok('disk', percent);
  else report.warning('disk', `${percent}: free some space, or lower ATTEMPT_LOG_TTL and restart the consumers`);
}
