// Stores the virtual hosts from which dead letters came, and the one to which each kind belongs.
import { type Kinds, listKind } from '../../messages/message-kind.ts';
import { type Database, hasRow, relationExists, rowsOf } from '../../db/pool.ts';

export interface VirtualHost {
  id: string;
  /** URL-encoded. */
  name: string;
  /** The name of the exchange that marks it. Null if our RabbitMQ user may not declare one. */
  marker: string | null;
  address: string;
  cluster: string;
}

/** This ID stands for the virtual host of a letter whose envelope names none. */
export const UNRECORDED = '00000000-0000-0000-0000-000000000000';

export interface Origin {
  host: VirtualHost;
  /** The IDs of other virtual hosts whose letters may go to this one. */
  replaces: string[];
  /** Whether a running consumer has confirmed it lately. */
  isInUse: boolean;
}

/** A consumer confirms its origin three times within this many milliseconds. */
export const IN_USE_FOR = 30_000;

export const LOCK_ORIGINS = `select pg_advisory_xact_lock(hashtextextended('ingestion.letter_origins', 0))`;

export const readVirtualHosts = (database: Database, name: string): Promise<VirtualHost[]> =>
  rowsOf(database, 'select * from ingestion.virtual_hosts where name = $1 order by marker is null, id', [name]);

export async function saveVirtualHost(database: Database, { id, name, marker, address, cluster }: VirtualHost) {
  await database.query(
    'insert into ingestion.virtual_hosts values ($1, $2, $3, $4, $5) on conflict (id) do update set marker = $3, address = $4, cluster = $5',
    [id, name, marker, address, cluster],
  );
}

/** `names` are the kind's name and its aliases. */
const ORIGIN_OF_KIND = `
  select to_json(h) as host, o.replaces::text[], (o.used_at > now() - interval '${IN_USE_FOR} ms') is true as "isInUse"
    from ingestion.letter_origins o join ingestion.virtual_hosts h on h.id = o.virtual_host
   where o.kind = any ($1::text[]) order by o.used_at desc nulls last limit 1`;

export const readOrigin = async (database: Database, names: readonly string[]): Promise<Origin | undefined> =>
  (await rowsOf<Origin>(database, ORIGIN_OF_KIND, [names]))[0];

/** Maps each kind that has read a virtual host to its decoded name. */
export async function readVirtualHostNames(database: Database): Promise<Map<string, string>> {
  const text =
    'select o.kind, h.name from ingestion.letter_origins o join ingestion.virtual_hosts h on h.id = o.virtual_host';
  const rows = await rowsOf<{ kind: string; name: string }>(database, text);
  return new Map(rows.map(({ kind, name }) => [kind, decodeURIComponent(name)]));
}

/** Adds the kinds of the other virtual hosts that a consumer has entered. Resolves like `readVirtualHostNames`. */
export async function learnVirtualHosts(database: Database, kinds: Kinds): Promise<Map<string, string>> {
  if (![...kinds.values()].some(({ inVirtualHost }) => inVirtualHost)) return new Map();
  const names = await readVirtualHostNames(database);
  for (const kind of names.keys()) listKind(kinds, kind);
  return names;
}

export async function saveOrigin(database: Database, names: readonly string[], { host, replaces, isInUse }: Origin) {
  await database.query(
    `insert into ingestion.letter_origins select unnest($1::text[]), $2, $3, case when $4 then now() end
         on conflict (kind) do update set virtual_host = $2, replaces = $3, used_at = excluded.used_at`,
    [names, host.id, replaces, isInUse],
  );
}

/** Confirms that a consumer still uses this origin. Resolves with false if the kind has moved. */
export const touchOrigin = (database: Database, names: readonly string[], hostId: string): Promise<boolean> =>
  hasRow(
    database,
    'update ingestion.letter_origins set used_at = now() where kind = any ($1::text[]) and virtual_host = $2',
    [names, hostId],
  );

/** Lets a process with another virtual host start at once, if we hold no letters. Other running consumers soon confirm theirs again. */
export async function leaveOrigin(database: Database, names: readonly string[], hostId: string): Promise<void> {
  const text = 'update ingestion.letter_origins set used_at = null where kind = any ($1::text[]) and virtual_host = $2';
  await database.query(text, [names, hostId]);
}

export async function listVirtualHostIds(database: Database): Promise<string[]> {
  return (await rowsOf<{ id: string }>(database, 'select id from ingestion.virtual_hosts')).map(({ id }) => id);
}

/** Lists the exchanges with which this database has marked virtual hosts. It may not have been migrated yet. */
export async function listMarkers(database: Database): Promise<string[]> {
  if (!(await relationExists(database, 'ingestion.virtual_hosts'))) return [];
  const text = 'select marker from ingestion.virtual_hosts where marker is not null';
  return (await rowsOf<{ marker: string }>(database, text)).map(({ marker }) => marker);
}

/** Whether a consumer has had this kind. The database may not have been migrated yet. */
export const hasServed = async (database: Database, kind: string): Promise<boolean> =>
  (await relationExists(database, 'ingestion.kinds')) &&
  hasRow(database, 'select from ingestion.kinds where name = $1', [kind]);

export async function forgetMarker(database: Database, marker: string): Promise<void> {
  await database.query('update ingestion.virtual_hosts set marker = null where marker = $1', [marker]);
}

const HELD = `select from ingestion.messages where kind = any ($1::text[]) and state in ('dead', 'waiting')`;

/** Whether a kind has letters that are dead, or on their way back. */
export const holdsLetters = (database: Database, names: readonly string[]): Promise<boolean> =>
  hasRow(database, `${HELD} limit 1`, [names]);

/** Whether a consumer has found a new or empty broker since we took one of those letters. */
export const hasBrokerChanged = (database: Database, names: readonly string[]): Promise<boolean> =>
  hasRow(
    database,
    `${HELD} and first_seen_at < (select noticed_at from ingestion.losses where server = 'broker') limit 1`,
    [names],
  );
