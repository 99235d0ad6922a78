// Gives an attached table today's record and trigger functions. A table that was renamed or has lost its key gets them, too, so that it can
// resume once that is fixed.
import pg from 'pg';
import { hasRow, rowsOf } from '../../../db/pool.ts';
import { finishSql, rebuildStep } from '../attach.ts';
import { exists, findHolder } from '../attachments.ts';
import { findGap } from '../gaps.ts';
import { OUR_SCHEMA, readMark } from '../identity.ts';
import { columnsOfKey, type UniqueKey, uniqueKeysOf } from '../keys.ts';
import { changesOf, type Column, readTableColumns, type TableShape } from '../table.ts';
import {
  dropSql,
  functionsSql,
  type Holder,
  irreplaceableTriggers,
  keyLiteral,
  keyNumbersOf,
  triggersOf,
  triggersSql,
} from '../triggers.ts';
import type { OldRow } from './old-rows.ts';

interface TableMigration {
  /** Drops triggers, and so locks the application's table. */
  drop?: string;
  /** Completes the table's row in `attached_tables`. */
  record: string;
  /** Needs the shared functions and the converted list. */
  create?: string;
}

export async function planTable(client: pg.ClientBase, row: OldRow, stem: string): Promise<TableMigration> {
  const set = (changes: string) =>
    `update ingestion.attached_tables set ${changes} where namespace = '${row.namespace}';\n`;
  const holder = await findHolder(client, { stem });
  // Release 1.5.0 introduced marks, and its functions are today's.
  const hasMark = await hasRow(client, `select where ${readMark('$1::text')} is not null`, [stem]);
  const table = holder && !hasMark ? await describeOld(client, row, stem, holder) : undefined;
  if (!table) return { record: set(`stem = '${stem}'`) };

  const record = set(`stem = '${stem}', key = ${keyLiteral(table)}, key_numbers = ${keyNumbersOf(table)}`);
  const gap = await findGap(client, table.name);
  // A mark is written for the recorded name. So a renamed table gets its mark when a source or `attach` records the new name.
  const isRenamed = table.name !== row.name;
  if (gap?.needsRebuild && !isRenamed) return { record, create: rebuildStep(table).sql };
  const functions = functionsSql(table) + (isRenamed ? '' : finishSql(table));
  if (!(await mayAddSuffixes(client, table))) return { record, create: functions };
  // Renaming the triggers would require ownership, and miss partitions before PostgreSQL 15.
  return {
    drop: dropSql(table, ['new', 'gone'], table),
    record: record + (gap?.problem === 'triggers' ? set('walk_requested = true') : ''),
    create: functions + triggersSql({ ...table, triggers: ['ingestion_truncate'] }),
  };
}

/**
 * Release 1.3.0 and earlier gave the triggers of a partitioned table the plain names, so an attached table could not become its partition.
 * They work under these names, too, so they stay if the user could only replace them with weaker ones.
 */
const mayAddSuffixes = async (client: pg.ClientBase, table: TableShape): Promise<boolean> =>
  table.isPartitioned &&
  (await hasRow(client, `${triggersOf(table)} and tgname ~ '^ingestion_(insert|update|delete)$'`)) &&
  !(await hasRow(client, irreplaceableTriggers(table)));

/** Describes a table with the key that its change list has. Resolves with undefined if the list is gone, or nothing shows its key. */
async function describeOld(
  client: pg.ClientBase,
  row: OldRow,
  stem: string,
  { name, isPartitioned }: Holder,
): Promise<TableShape | undefined> {
  const [found] = await rowsOf<{ id: number; keys: UniqueKey[] }>(
    client,
    `select c.oid::int8::float8 as id, ${uniqueKeysOf('c.oid')} as keys
       from pg_class c join pg_namespace n on n.oid = relnamespace where format('%I.%I', nspname, relname) = $1`,
    [name],
  );
  const names = row.key ?? (await readKeyOfTrigger(client, stem));
  if (!found || names.length === 0 || !(await exists(client, changesOf({ stem })))) return undefined;
  const columns = await readTableColumns(client, found.id);
  // Release 1.2.0 recorded no numbers. Its triggers found a renamed column through the primary key.
  const primary = found.keys.find(({ isPrimary, numbers }) => isPrimary && numbers.length === names.length);
  const resolved = columnsOfKey(columns, { key: names, keyNumbers: row.key_numbers ?? primary?.numbers });
  const key = names.map((plainName, n) => resolved[n] ?? droppedColumn(plainName));
  return { name, isPartitioned, stem, columns, key, triggers: [] };
}

/** While a column of the key is missing, the triggers request a snapshot instead of recording keys. */
const droppedColumn = (plainName: string): Column => ({
  name: pg.escapeIdentifier(plainName),
  plainName,
  type: 'text',
  number: 0,
});

/** Release 1.2.0 kept the names of the key columns only in its functions, as in `values (old.id, old."Day", -1)`. */
async function readKeyOfTrigger(client: pg.ClientBase, stem: string): Promise<string[]> {
  const columns = await rowsOf<{ name: string }>(
    client,
    `
      select (parse_ident(found[1]))[1] as name
        from pg_proc, regexp_matches(substring(prosrc from 'values [(](old[.].*), -1[)];'), 'old[.]((?:"[^"]*")+|[^,]+)', 'g')
                        with ordinality m (found, place)
       where pronamespace = ${OUR_SCHEMA} and proname = ('note_gone_' || $1)::name order by place`,
    [stem],
  );
  return columns.map(({ name }) => name);
}
