import pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { type Database, relationExists } from '../../db/pool.ts';
import { isNoteOf, OWN_TRIGGERS } from './identity.ts';
import { isRecordedKey, type KeyShape, type RecordedKey } from './keys.ts';
import { requireMigrated } from './migrations/old-form.ts';
import { hasOwnTable } from './own-objects.ts';
import { askSource, onSource, preparedAs } from './server.ts';
import { describeTable, type TableShape } from './table.ts';
import type { Holder } from './triggers.ts';

/** A row in `ingestion.attached_tables`. The row is kept after the table is detached. */
export interface Attachment extends RecordedKey {
  /** The table name as last seen by `attach` or a source. */
  name: string;
  namespace: string;
  /** The base name of the table's change list and functions. Undefined if the table is detached. */
  stem: string | undefined;
  /** The only source allowed to publish the table. Undefined until a source opens the table. */
  source: string | undefined;
  /** A description of the table's key. Undefined until a source has opened the table. */
  keyShape?: KeyShape;
  /** The version at which the table's key was last replaced. The next field lists the message ID namespaces used with earlier keys. */
  keySince?: number;
  formerNamespaces?: readonly string[];
}

export const exists = (client: Database, table: string): Promise<boolean> =>
  onSource(() => relationExists(client, table));

/** Rejects with a `ConfigurationError` if the database has to be migrated first. */
export async function readAttachments(client: Database): Promise<Attachment[]> {
  await requireMigrated(client);
  return selectAttachments(client, 'table ingestion.attached_tables', []);
}

/** Reads the attachments that have this table's name or stem. Use it in work that is repeated for each table. */
export function readAttachmentsOf(
  client: Database,
  { name, stem }: Pick<TableShape, 'name' | 'stem'>,
): Promise<Attachment[]> {
  // With `or`, PostgreSQL would scan a list of some dozen tables.
  const rows = `select * from ingestion.attached_tables where name = $1
      union all select * from ingestion.attached_tables where stem = $2 and name <> $1`;
  return selectAttachments(client, rows, [name, stem]);
}

async function selectAttachments(client: Database, rows: string, values: unknown[]): Promise<Attachment[]> {
  if (!(await hasOwnTable(client, 'attached_tables'))) return [];
  const found = await askSource<{ attachment: Attachment }>(
    client,
    `select jsonb_strip_nulls(jsonb_build_object(
              'name', name, 'namespace', namespace, 'stem', stem, 'source', source, 'key', key, 'keyNumbers', key_numbers,
              'keyShape', key_shape, 'keySince', key_since, 'formerNamespaces', former_namespaces)) as attachment
       from (${rows}) t order by name`,
    values,
  );
  return found.map(({ attachment }) => attachment);
}

/** Finds a table's attachment even after a rename. A clone with copied triggers has none. */
export const attachmentOf = (all: readonly Attachment[], table: TableShape): Attachment | undefined =>
  table.triggers.length > 0 ? all.find(({ stem }) => stem === table.stem) : undefined;

/** Finds the table that an attachment belongs to, even if it has been renamed. */
export async function findHolder(client: Database, { stem }: Pick<Attachment, 'stem'>): Promise<Holder | undefined> {
  const [holder] = await askSource<Holder>(client, {
    ...preparedAs(client, 'find_holder'),
    text: `select format('%I.%I', nspname, relname) as name, relkind = 'p' as "isPartitioned", relispartition as "isPartition"
             from pg_proc p, lateral (
                    select (select tgrelid from pg_trigger where oid = objid) as id from pg_depend
                     where refclassid = 'pg_proc'::regclass and refobjid = p.oid and classid = 'pg_trigger'::regclass offset 0) caller,
                  lateral (select * from pg_class where oid = id offset 0) c join pg_namespace n on n.oid = relnamespace
            where ${isNoteOf('$1::text')} and exists (select from ${OWN_TRIGGERS} where tgrelid = c.oid and stem = $1 offset 0) limit 1`,
    values: [stem],
  });
  return holder;
}

/** Finds an attachment by a user-supplied table name, even if the table no longer exists. */
export async function findAttachment(client: Database, given: string): Promise<Attachment | undefined> {
  const all = await readAttachments(client);
  const table = await describeTable(client, given).catch((error: unknown) => {
    if (!(error instanceof ConfigurationError)) throw error;
    return undefined;
  });
  const names = table ? [table.name] : [given, `public.${given}`];
  return (table && attachmentOf(all, table)) ?? all.find(({ name }) => names.includes(name));
}

/** Throws a `ConfigurationError` if the table's key has changed since its change list was created. */
export function requireSameKey(table: TableShape, attachment: Attachment): void {
  if (!isRecordedKey(table.columns, table.key, attachment))
    throw new ConfigurationError(`${lostKey(table, attachment)}. Restore it, or detach the table and attach it again`);
}

export const lostKey = ({ name }: Pick<TableShape, 'name'>, { key }: RecordedKey): string =>
  `${name} was attached with ${key ? `the key (${key.join(', ')})` : 'a key'}, which is now gone, not unique, or allows nulls`;

/**
 * SQL that records an attached table's new name. If another attachment has that name, we add a suffix to free it up. A copy's kind is named after its
 * table by default, so the kind may change too. If the table's kinds were never recorded, we cannot detect that, so we request a snapshot.
 */
export function renameSql(all: readonly Attachment[], { namespace }: Attachment, name: string): string {
  const literal = pg.escapeLiteral(name);
  const isTaken = all.some((one) => one.name === name && one.namespace !== namespace);
  const makeRoom = `
update ingestion.attached_tables set name = name || '~' || left(namespace::text, 8) where name = ${literal} and namespace <> '${namespace}';`;
  return `${isTaken ? makeRoom : ''}
update ingestion.attached_tables set name = ${literal}, walk_requested = walk_requested or targets is null where namespace = '${namespace}';
`;
}

/** Like `describeTable`, but gives a more helpful error if an attached table has been renamed. */
export const describeAttached = (client: Database, given: string): Promise<TableShape> =>
  describeTable(client, given).catch(async (error: unknown) => {
    const attachment = error instanceof ConfigurationError ? await findAttachment(client, given) : undefined;
    const holder = attachment && (await findHolder(client, attachment));
    if (!attachment || !holder || holder.name === attachment.name) throw error;
    throw new ConfigurationError(
      `${attachment.name} has been renamed to ${holder.name}. Use the new name in the config; its messages and its waiting changes are ` +
        'kept. For a copy, set the options table and name of copyOf to their previous values, unless you rename the table in the destination, too',
    );
  });

/** Shell-quotes a name. */
export const asArgument = (name: string): string =>
  /^[\w.]+$/.test(name) ? name : `'${name.replaceAll("'", `'\\''`)}'`;
