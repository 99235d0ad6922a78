// Detects a table that would be copied onto itself. Consumers do not know the source's URL, but each source records its database ID in
// `attached_tables`. If the destination is the same database, the consumer finds the ID there.
import { namesOf, type TableKind } from '../../messages/message-kind.ts';
import { OWN_TRIGGERS } from '../capture/identity.ts';
import { ignoreTableError } from '../../db/errors.ts';
import { hasRow, type Pool } from '../../db/pool.ts';
import { DATABASE_ID, RUNNING_DATABASE_ID } from '../../db/same-database.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';

const IS_ATTACHED = `select from ${OWN_TRIGGERS} where tgrelid = to_regclass($1)`;

/**
 * Returns a row if a table would be copied onto itself. Also compares the table's OID, since another project may use the same kind name. Saves a
 * positive result, because the check relies on a database ID that changes when the server restarts, and the table's rows may still be queued then.
 */
const IS_OWN_SOURCE = `
  with noted as (
    select a.source
      from ingestion.attached_tables a, jsonb_path_query(a.targets, '$[*]') target
     where a.stem in (select stem from ${OWN_TRIGGERS} where tgrelid = to_regclass($1))
       and target ->> 'kind' = any ($2) and target ->> 'database' = ${RUNNING_DATABASE_ID}
  ), described as (
    select id, found_in = ${DATABASE_ID} as was_found, split_part(description ->> 'keyId', '.', 1) = to_regclass($1)::oid::text as is_same,
           source in (table noted) as is_noted
      from ingestion.descriptions where kind = any ($2)
  ), recorded as (
    update ingestion.descriptions set found_in = ${DATABASE_ID}
     where id in (select id from described where is_same and is_noted and was_found is not true)
  )
  select from described where (is_same and is_noted) or (was_found and (is_same or is_noted))
   union all select from noted where not exists (table described)`;

/**
 * Resolves with an error message if a copy's source and destination are the same table. In that setup, a delayed row would overwrite the
 * application's newer changes.
 */
export async function refusalOfOwnSource(pool: Pool, kind: TableKind): Promise<string | undefined> {
  const table = tableOf(kind);
  const isAttached = await hasRow(pool, IS_ATTACHED, [table]).catch(ignoreTableError);
  const isOwn = isAttached && (await hasRow(pool, IS_OWN_SOURCE, [table, namesOf(kind)]).catch(ignoreTableError));
  if (!isOwn) return undefined;
  return (
    `table ${table} would be copied onto itself, because DESTINATION_DATABASE_URL is the database of its source. Name another database, ` +
    'or another table in copyOf. If the source has moved, detach the table in this database'
  );
}
