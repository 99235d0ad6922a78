import type pg from 'pg';
import { relationExists, rowsOf } from '../../db/pool.ts';
import { warnOfSearchPath } from '../../db/search-path.ts';

/** This limitation is unavoidable: every trigger references a function, and `pg_dump -t` never dumps functions. */
export const PARTIAL_DUMPS =
  'A dump of single schemas or tables (pg_dump -n or -t) will contain our triggers, but not the schema ingestion that they need. To restore ' +
  "it elsewhere, leave them out: pg_restore -l DUMP | grep -v ' TRIGGER .* ingestion_' > list; pg_restore -L list -d DATABASE_URL DUMP";

/** Returns setup warnings for the database and these tables, each with a suggested fix. Read-only. */
export const warnOfSetup = async (client: pg.ClientBase, names: readonly string[]): Promise<string[]> => [
  ...(await warnOfEncoding(client)),
  ...(await warnOfSearchPath(client)),
  ...(await warnOfTriggers(client, names)),
];

async function warnOfEncoding(client: pg.ClientBase): Promise<string[]> {
  const rows = await rowsOf(client, `select where current_setting('server_encoding') = 'SQL_ASCII'`);
  return rows.map(
    () =>
      'The database has the encoding SQL_ASCII, so it accepts any bytes as text. A row with text that is not valid UTF-8 becomes a dead ' +
      'letter until you correct it.',
  );
}

async function warnOfTriggers(client: pg.ClientBase, names: readonly string[]): Promise<string[]> {
  const tables = await rowsOf<{ name: string; isOff: boolean; statements: string }>(
    client,
    `with recursive tree (name, id) as (
       select name, to_regclass(name)::oid from unnest($1::text[]) name
        union select name, inhrelid from pg_inherits join tree on id = inhparent
     )
     select name, bool_or(is_off) as "isOff", string_agg(statement, '; ' order by id) as statements
       from (select name, id, bool_or(tgenabled <> 'O') as is_off,
                    format('alter table %I.%I %s', nspname, relname,
                           string_agg(format('enable always trigger %I', tgname), ', ' order by tgname)) as statement
               from tree join pg_trigger on tgrelid = id join pg_class c on c.oid = id join pg_namespace n on n.oid = relnamespace
              where tgname ~ '^ingestion_(insert|update|delete|move|truncate)' and tgenabled <> 'A'
              group by name, id, nspname, relname) relations
      group by name order by name`,
    [names],
  );
  return tables.map(({ name, isOff, statements }) =>
    isOff
      ? `Triggers of ${name} are disabled, so its changes are missed. As its owner, run: ${statements}`
      : `The triggers of ${name} miss changes that are made with session_replication_role = replica, as logical replication and some ` +
        `bulk loaders do. As its owner, run: ${statements}`,
  );
}

/** Returns a warning for each publication that includes, or would include, our schema's tables. */
export async function warnOfPublications(client: pg.ClientBase): Promise<string[]> {
  // Schema-level publications were added in PostgreSQL 15.
  const hasSchemas = await relationExists(client, 'pg_catalog.pg_publication_namespace');
  const ofSchema = ` or p.oid in (select pnpubid from pg_publication_namespace join pg_namespace n on n.oid = pnnspid where nspname = 'ingestion')`;
  const publications = await rowsOf<{ name: string }>(
    client,
    `select quote_ident(pubname) as name from pg_publication p where puballtables${hasSchemas ? ofSchema : ''} order by 1`,
  );
  return publications.map(
    ({ name }) =>
      `Publication ${name} includes all tables of schema ingestion, and logical replication stops for each subscriber that lacks them. ` +
      'Replace it with a publication that names your own tables or schemas. Or create our tables in each subscriber after every attach, ' +
      'as pg_dump --schema-only --schema=ingestion prints them.',
  );
}
