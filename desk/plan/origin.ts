// Ensures that a letter only returns to the virtual host that it came from. We identify a virtual host by a marker exchange, so we still
// recognize it at a new address, or after its definitions were imported. While a kind has letters, only an operator can move it to another
// virtual host.
import { randomUUID } from 'node:crypto';
import {
  hasBrokerChanged,
  holdsLetters,
  listMarkers,
  listVirtualHostIds,
  LOCK_ORIGINS,
  type Origin,
  readOrigin,
  readVirtualHosts,
  saveOrigin,
  saveVirtualHost,
  UNRECORDED,
  type VirtualHost,
} from '../store/origins.ts';
import { readMarker } from '../../db/destination/recovery/pairing.ts';
import { type Database, inTransaction, type Pool, relationExists } from '../../db/pool.ts';
import { type AnyKind, namesOf } from '../../messages/message-kind.ts';
import { claimsIn, type Desk, isOfDesk, isOlder } from '../../rabbitmq/claims.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { virtualHostIn } from '../../rabbitmq/management.ts';
import { deskMarkerOf, markersOf } from '../../rabbitmq/markers.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { shellWord } from '../../runtime/shell.ts';
import type { StoredLetter } from '../letter.ts';

export interface Holder {
  /** The kind's name, and then its aliases. */
  names: readonly string[];
  /** Whether the kind reads the virtual host of `RABBITMQ_URL`. */
  isAtHome: boolean;
}

export const holderOf = (kind: AnyKind): Holder => ({
  names: namesOf(kind),
  isAtHome: kind.reads?.queue.url === undefined && kind.virtualHost === undefined,
});

type Place = Pick<VirtualHost, 'name' | 'address' | 'cluster'>;

export function addressIn(url: string): string {
  const { hostname, port, protocol } = new URL(url);
  return `${hostname}:${port || (protocol === 'amqps:' ? 5671 : 5672)}`;
}

export function placeOf({ url, model }: BrokerConnection): Place {
  const { cluster_name: cluster = '' } = model.connection.serverProperties as { cluster_name?: string };
  return { name: virtualHostIn(url), address: addressIn(url), cluster: encodeURIComponent(cluster) };
}

export const describePlace = ({ name, address }: Place): string =>
  `virtual host ${decodeURIComponent(name)} at ${address}`;

/** Whether the connection leads to this virtual host. */
export async function isAt(connection: BrokerConnection, host: VirtualHost): Promise<boolean> {
  const { name, address, cluster } = placeOf(connection);
  // The definitions of one virtual host can be imported into another, together with the marker.
  if (name !== host.name) return false;
  const marking = host.marker === null ? 'forbidden' : await markersOf(connection).findDeskMarker(host.marker);
  return marking === 'forbidden' ? address === host.address || cluster === host.cluster : marking === 'found';
}

/** Whether a letter may go to the virtual host of this origin. */
export const belongsTo = ({ virtualHost }: StoredLetter, { host, replaces }: Origin): boolean =>
  virtualHost === host.id || replaces.includes(virtualHost);

export const replaceCommandFor = (kind: string): string => `order-ingestion recovery replace-broker ${shellWord(kind)}`;

export const fromElsewhere = (kind: string): string =>
  `it came from another broker or virtual host. If this one replaces that, run: ${replaceCommandFor(kind)}`;

export class WrongVirtualHostError extends ConfigurationError {
  constructor(kind: string, stored: VirtualHost | undefined, here: Place) {
    const isEmptied = stored?.name === here.name && stored.address === here.address;
    const there = !stored || isEmptied ? 'another broker, or one that has since lost its data' : describePlace(stored);
    const isNeighbor = stored?.address === here.address && !isEmptied;
    const both = isNeighbor
      ? `To read both, keep ${decodeURIComponent(stored.name)} in the URL, and add desk --vhost. `
      : '';
    super(
      `this database keeps the dead letters of ${there}, and this process uses ${describePlace(here)}. Give each environment its own ` +
        `database. ${both}If this broker replaces the other one, run: ${replaceCommandFor(kind)}`,
    );
  }
}

/**
 * Returns an error if a desk with another database has claimed queues under our prefix before us. Each of the two would mistake the other's
 * claims for its own, and would get only a part of the letters.
 */
export async function findTwin(
  database: Database,
  survey: Survey,
  desk: Desk,
): Promise<ConfigurationError | undefined> {
  const claims = [...claimsIn(survey).values()].flat().filter((claim) => isOfDesk(claim, desk));
  const [first] = claims.sort((a, b) => (isOlder(a, b) ? -1 : 1));
  if (!first || (await listMarkers(database)).includes(first.exchange)) return undefined;
  return new ConfigurationError(
    `a desk with another database owns queue ${first.queue}. Use that database, or run desk --give-back with it. If it is gone, delete ` +
      `the exchange ${first.exchange}. To take other queues with a second desk, give that its own RABBITMQ_PREFIX`,
  );
}

/** Whether letters without a recorded virtual host belong to this connection. They came from the one that the database was paired with. */
export async function isHomeOfUnrecorded(database: Database, connection: BrokerConnection, holder: Holder) {
  if (!holder.isAtHome) return true;
  const paired = await readMarker(database);
  const marking = paired && (await markersOf({ ...connection, prefix: paired.prefix }).compare(paired.marker));
  return marking !== 'none' && !(await hasBrokerChanged(database, holder.names));
}

/** Like `readOrigin`, but also for a database that we have not migrated yet. */
export const findOrigin = async (database: Database, names: readonly string[]): Promise<Origin | undefined> =>
  (await relationExists(database, 'ingestion.letter_origins')) ? readOrigin(database, names) : undefined;

/**
 * Resolves with the origin that `settleOrigin` would store, and changes nothing. `host` is missing if the kind is new to this virtual host.
 * Rejects with a `WrongVirtualHostError` if the kind must stay in another one.
 */
export async function examineOrigin(database: Database, connection: BrokerConnection, holder: Holder) {
  const { names } = holder;
  const stored = await findOrigin(database, names);
  if (stored && (await isAt(connection, stored.host))) return { host: stored.host, replaces: stored.replaces };
  if (!stored && (await isHomeOfUnrecorded(database, connection, holder))) return { replaces: [UNRECORDED] };
  if (stored?.isInUse || (await holdsLetters(database, names)))
    throw new WrongVirtualHostError(names[0] ?? '', stored?.host, placeOf(connection));
  return { replaces: [] };
}

/** Stores the current address of the virtual host, and tries to declare its marker if it has none. */
async function marked(database: Database, connection: BrokerConnection, host: VirtualHost): Promise<VirtualHost> {
  const name = deskMarkerOf(connection.prefix, host.id);
  const marker = host.marker ?? ((await markersOf(connection).declareDeskMarker(name)) ? name : null);
  const saved = { ...placeOf(connection), id: host.id, marker };
  await saveVirtualHost(database, saved);
  return saved;
}

async function identify(database: Database, connection: BrokerConnection): Promise<VirtualHost> {
  const place = placeOf(connection);
  for (const host of await readVirtualHosts(database, place.name))
    if (await isAt(connection, host)) return marked(database, connection, host);
  return marked(database, connection, { ...place, id: randomUUID(), marker: null });
}

const whileLocked = <T>(pool: Pool, work: (client: Database) => Promise<T>): Promise<T> =>
  inTransaction(pool, async (client) => {
    await client.query(LOCK_ORIGINS);
    return work(client);
  });

/** Ties the kind to the connection's virtual host, and resolves with that. Rejects with a `WrongVirtualHostError` if it belongs to another. */
export const settleOrigin = (pool: Pool, connection: BrokerConnection, holder: Holder): Promise<VirtualHost> =>
  whileLocked(pool, async (client) => {
    const { host: known, replaces } = await examineOrigin(client, connection, holder);
    const host = known ? await marked(client, connection, known) : await identify(client, connection);
    await saveOrigin(client, holder.names, { host, replaces, isInUse: true });
    return host;
  });

/** Allows all letters of the kind to be sent to the connection's virtual host, wherever they came from. */
export const replaceOrigin = (pool: Pool, connection: BrokerConnection, names: readonly string[]): Promise<void> =>
  whileLocked(pool, async (client) => {
    const host = await identify(client, connection);
    const replaces = [UNRECORDED, ...(await listVirtualHostIds(client))];
    await saveOrigin(client, names, { host, replaces, isInUse: false });
  });
