// Recognizes a database that release 1.2.0 or 1.3.0 has attached. Later releases updated such a database table by table, so any of these
// signs can occur alone. Outdated functions are not among them, because updates.ts replaces those while a source publishes.
import type { Database } from '../../../db/pool.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { OUR_SCHEMA, ownTable } from '../identity.ts';
import { IS_INSTALLED, LISTS } from '../own-objects.ts';
import { askSource, sourceHas } from '../server.ts';

/** Selects the column `n` of each change list that numbers its entries with a sequence. */
export const OLD_LISTS = `select attrelid, attnum from pg_attribute where attrelid in (${LISTS}) and attname = 'n' and attidentity <> ''`;

/** Selects the functions of the fifth trigger, with which release 1.2.0 recorded a change of a key. */
export const MOVE_FUNCTIONS = `
  select oid, proname from pg_proc where pronamespace = ${OUR_SCHEMA} and proname ^@ 'note_moved_' and prosrc ~ 'ingestion[.]changes_'`;

/** An SQL condition that is true if the tables and columns that release 1.4.0 added are missing. */
export const LACKS_TABLES = `not exists (select from pg_attribute where attrelid = ${ownTable(`'attached_tables'`)} and attname = 'key_shape')`;

const SIGNS = `
  select relowner::regrole::text as owner,
         ${LACKS_TABLES} or exists (${OLD_LISTS})
           or exists (select from pg_trigger where tgfoid = any (array(select oid from (${MOVE_FUNCTIONS}) f))) as "isOld",
         ${ownTable(`'hidden_tables'`)} is not null and has_schema_privilege(relnamespace, 'usage') and has_table_privilege(oid, 'select')
           and has_table_privilege(${ownTable(`'inventories'`)}, 'select') as "mayLackInventory"
    from pg_class where oid = ${ownTable(`'attached_tables'`)} and ${IS_INSTALLED}`;

/** Selects the tables of sources that last ran with release 1.3.0, which kept no inventory. */
const WITHOUT_INVENTORY = `
  select from ingestion.attached_tables a
   where definition is not null and source is not null and not exists (select from ingestion.inventories i where i.source = a.source)`;

/** Says how to migrate the database, with no trailing period. Resolves with undefined if it needs no migration. Needs no permissions. */
export async function adviseMigration(client: Database): Promise<string | undefined> {
  const [signs] = await askSource<{ owner: string; isOld: boolean; mayLackInventory: boolean | null }>(client, SIGNS);
  if (!signs) return undefined;
  if (!signs.isOld && !(signs.mayLackInventory && (await sourceHas(client, WITHOUT_INVENTORY)))) return undefined;
  return (
    'Schema ingestion needs a migration. Until then, its triggers keep recording changes, but nothing is published. ' +
    `As role ${signs.owner}, run: order-ingestion attach DATABASE_URL. Or let an administrator run what that command prints with --dry-run`
  );
}

/** Rejects with a `ConfigurationError` if the database needs a migration. */
export async function requireMigrated(client: Database): Promise<void> {
  const advice = await adviseMigration(client);
  if (advice !== undefined) throw new ConfigurationError(advice);
}
