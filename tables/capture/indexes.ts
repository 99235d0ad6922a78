// Indexes `attached_tables` in databases with many tables, where each lookup would otherwise read the rows of all of them. This is not part
// of schema.sql, because a change there makes every attached database outdated.
import type pg from 'pg';
import { hasRow } from '../../db/pool.ts';
import { exists } from './attachments.ts';
import { ownTable } from './identity.ts';
import type { Step } from './steps.ts';

const MANY_TABLES = 16;

const CREATE = `
-- Rows grow severalfold when a source opens their tables. In a compact table, sessions would also cache plans that ignore the indexes.
alter table ingestion.attached_tables set (fillfactor = 10);
create index if not exists attached_tables_by_stem on ingestion.attached_tables (stem);
create index if not exists attached_tables_by_namespace on ingestion.attached_tables (namespace);
`;

const CAN_CREATE = `
  select from pg_class where oid = ${ownTable(`'attached_tables'`)} and ${ownTable(`'attached_tables_by_stem'`)} is null
     and pg_has_role(relowner, 'usage') and has_schema_privilege(relnamespace, 'create')`;
const HAS_MANY = `select from ingestion.attached_tables having count(*) + $1 >= ${MANY_TABLES}`;

/** Plans the indexes if they are missing, useful and permitted. `added` counts the tables that are about to be attached. */
export async function planIndexes(client: pg.ClientBase, added: number): Promise<Step[]> {
  const isDue = (await exists(client, 'ingestion.attached_tables'))
    ? (await hasRow(client, CAN_CREATE)) && (await hasRow(client, HAS_MANY, [added]))
    : added >= MANY_TABLES;
  return isDue ? [{ subject: 'schema ingestion', sql: CREATE }] : [];
}
