// Keeps a broker to one destination. A staging copy with production's RABBITMQ_URL would otherwise acknowledge messages that production
// never sees. A restored backup looks just like such a copy, so an operator has to tell them apart.
import type pg from 'pg';
import { idOfName } from '../../../messages/body.ts';
import { CodedError } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { isDatabaseError } from '../../errors.ts';
import { type Database, hasRow, inTransaction, type Pool, rowsOf, withClient } from '../../pool.ts';
import { DATABASE_ID, RUNNING_DATABASE_ID } from '../../same-database.ts';
import { noteLoss } from './losses.ts';

/** How the broker's marker compares with an ID. */
type Marking = 'same' | 'other' | 'none' | 'forbidden';

/** The broker's side, see rabbitmq/markers.ts. */
export interface Markers {
  prefix: string;
  compare(id: string): Promise<Marking>;
  /** Resolves with false if the user lacks the permission. */
  replace(id: string): Promise<boolean>;
  hasConsumers(): Promise<boolean>;
}

export class WrongBrokerError extends CodedError {
  constructor(reason: string) {
    super(
      'WRONG_BROKER',
      `${reason}. If it is meant to run beside the other database, as in staging, give it its own virtual host in RABBITMQ_URL. If it ` +
        'replaces that one, stop the consumers and run: order-ingestion recovery take-over. See docs/recovery.md',
    );
  }
}

interface Pairing {
  marker: string | null;
  prefix: string;
  addresses: string[];
  /** Whether this is the database that wrote the row, or has succeeded it in a restart, a failover or an upgrade. */
  isOriginal: boolean;
  isUpToDate: boolean;
}

// A promoted standby has the same ID as a clone from a snapshot, so only the address tells them apart. pg_upgrade changes the ID, but unlike
// a dump, it keeps the transaction that wrote a row.
const READ = `
  select marker, prefix, addresses, is_running and is_known as "isUpToDate",
         is_running or (is_known and (database_id = ${DATABASE_ID} or p.xmin = written_by::xid)) as "isOriginal"
    from ingestion.pairing p, lateral (select running_id = ${RUNNING_DATABASE_ID} as is_running, $1 = any (addresses) as is_known) f`;

const WRITE = `
  insert into ingestion.pairing values (true, $1, $2, ${DATABASE_ID}, ${RUNNING_DATABASE_ID}, $3, pg_current_xact_id())
  on conflict (single) do update
    set marker = $1, prefix = $2, addresses = $3, database_id = excluded.database_id, running_id = excluded.running_id, written_by = excluded.written_by`;

const WAS_USED = 'select from ingestion.messages where attempt > 0 limit 1';

/** Processes may reach one database in several ways, such as directly and through a pooler. */
const MAX_ADDRESSES = 20;

function addressOf(client: pg.ClientBase): string {
  const { host, port, database } = client as unknown as { host: string; port: number; database: string };
  return `${host}:${port}/${database}`;
}

async function save(
  client: pg.ClientBase,
  { marker, prefix, addresses }: Pick<Pairing, 'marker' | 'prefix' | 'addresses'>,
) {
  await client.query(WRITE, [marker, prefix, [...new Set([addressOf(client), ...addresses])].slice(0, MAX_ADDRESSES)]);
}

interface Examination {
  stored: Pairing | undefined;
  /** The marker that this database has or would get. */
  marker: string;
  marking: Marking;
  refusal: WrongBrokerError | undefined;
}

/** A new marker is not random, so that a consumer recognizes one that it has left in the broker just before a crash. */
async function markerOf(client: pg.ClientBase, stored: Pairing | undefined): Promise<string> {
  if (stored?.isOriginal && stored.marker) return stored.marker;
  const [database] = await rowsOf<{ id: string }>(client, `select ${DATABASE_ID} as id`);
  return idOfName(JSON.stringify([database?.id, addressOf(client), stored?.marker]));
}

/** Compares both sides, and changes neither. */
export async function examinePairing(client: pg.ClientBase, markers: Markers): Promise<Examination> {
  const [stored] = await rowsOf<Pairing>(client, READ, [addressOf(client)]);
  const marker = await markerOf(client, stored);
  // An unmarked broker is not asked again until the next restart, because each refusal is an error in its log.
  const marking = stored?.isUpToDate && !stored.marker ? 'forbidden' : await markers.compare(marker);
  let reason: string | undefined;
  if (stored?.isOriginal === false) {
    const isOwnBroker = marking === 'same' || (marking === 'none' && stored.marker !== null);
    if (!isOwnBroker)
      reason = `this destination database is a copy of the one at ${stored.addresses[0] ?? ''}, or has moved, and would take another's messages from the broker`;
  }
  // A new destination may follow another one, because developers drop their databases and keep their broker.
  else if (marking === 'other' && (stored || (await hasRow(client, WAS_USED))))
    reason = 'the broker belongs to another destination database, and this one would take its messages';
  return { stored, marker, marking, refusal: reason === undefined ? undefined : new WrongBrokerError(reason) };
}

/** Resolves with the marker that this database has left in its broker, if any. */
export async function readMarker(database: Database): Promise<{ marker: string; prefix: string } | undefined> {
  const text = 'select marker, prefix from ingestion.pairing where marker is not null';
  return (await rowsOf<{ marker: string; prefix: string }>(database, text))[0];
}

export const LOCK_PAIRING = `select pg_advisory_xact_lock(hashtextextended('ingestion.pairing', 0))`;
export const SHARE_PAIRING = `pg_advisory_xact_lock_shared(hashtextextended('ingestion.pairing', 0))`;
/** A web process stores only its prefix, and leaves the pairing to a consumer. */
export const USES_BROKER = '(exists (table ingestion.pairing) or exists (table ingestion.rabbitmq_prefix))';

/** Whether a broker may hold messages for this destination. Inside a transaction, the answer holds until it ends. */
export async function usesBroker(database: Database): Promise<boolean> {
  await database.query(`select ${SHARE_PAIRING}`);
  return hasRow(database, `select where ${USES_BROKER}`);
}

/** Like `usesBroker`, for a database that may not have been migrated yet. */
export const isTiedToBroker = (database: Database): Promise<boolean> =>
  usesBroker(database).catch((error: unknown) => {
    if (!isDatabaseError(error, 'undefined_table', 'undefined_column')) throw error;
    return false;
  });

const whileLocked = <T>(
  pool: Pool,
  markers: Markers,
  act: (client: pg.ClientBase, found: Examination) => Promise<T>,
): Promise<T> =>
  inTransaction(pool, async (client) => {
    await client.query(LOCK_PAIRING);
    return act(client, await examinePairing(client, markers));
  });

/** Rejects with a `WrongBrokerError` if the broker belongs to another database. Leaves the first pairing to a consumer. */
export const checkPairing = (pool: Pool, markers: Markers): Promise<void> =>
  whileLocked(pool, markers, async (client, { stored, refusal }) => {
    if (refusal) throw refusal;
    if (stored?.isOriginal && !stored.isUpToDate) await save(client, stored);
  });

interface PairOptions {
  logger: Logger;
  /** Takes the broker from another database, whose processes are refused from then on. */
  takesOver: boolean;
}

/** Pairs the destination with the broker unless they are paired already. Resolves with true if that has replaced another destination. */
export async function pair(pool: Pool, markers: Markers, { logger, takesOver }: PairOptions): Promise<boolean> {
  const seen = await withClient(pool, (client) => examinePairing(client, markers));
  if (seen.stored?.isUpToDate && ['same', 'forbidden'].includes(seen.marking)) return false;

  return whileLocked(pool, markers, async (client, { stored, marker, marking, refusal }) => {
    if (refusal && !takesOver) throw refusal;
    const replaces = marking === 'other' || refusal !== undefined;
    if (replaces && (await markers.hasConsumers()))
      throw new CodedError(
        'BROKER_IN_USE',
        'consumers of another destination database are reading from this broker. Stop them, or use another virtual host in RABBITMQ_URL',
      );
    if (replaces) logger.warn('this destination database takes over the broker from another one');
    else if (stored?.isOriginal === false)
      logger.warn('the destination is a copy with a broker of its own, so its waiting jobs run here');

    const kept = stored?.isOriginal ? stored : undefined;
    if (kept?.marker && kept.prefix === markers.prefix && marking === 'none') await noteLoss(client, 'broker', logger);
    const isMarked =
      marking === 'forbidden' ? marker === kept?.marker : marking === 'same' || (await markers.replace(marker));
    if (!isMarked)
      logger.warn(
        `give this RabbitMQ user all permissions on ^${markers.prefix}ingestion_destination, so that a new or foreign broker is noticed`,
      );
    await save(client, { marker: isMarked ? marker : null, prefix: markers.prefix, addresses: kept?.addresses ?? [] });
    return replaces;
  });
}
