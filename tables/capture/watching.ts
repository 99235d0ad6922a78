// Polling queries for a running source. The query count is independent of the number of tables.
import pg from 'pg';
import type { Pool } from '../../db/pool.ts';
import { readAttachments } from './attachments.ts';
import { findGaps } from './gaps.ts';
import { OWN_TRIGGERS } from './identity.ts';
import { uniqueKeysOf } from './keys.ts';
import { lastEntryOf } from './list.ts';
import { noticeOf, NOTICES } from './missed.ts';
import { OUTBOX } from './outbox.ts';
import { askSource, askTogether } from './server.ts';
import { digestOf, type TableShape } from './table.ts';

export interface Work {
  /** Maps each table with pending changes to its last change list entry, and the outbox to its last message. */
  changes: ReadonlyMap<string, string>;
  /** Tables with a running or pending snapshot. */
  snapshots: ReadonlySet<string>;
  /** Tables with deletions queued in `ingestion.former_keys`. These are keys that the destination still has, but that a migration made obsolete. */
  former: ReadonlySet<string>;
}

const WAITS_BRIEFLY = { name: 'wait_briefly', text: `select set_config('lock_timeout', '200ms', true)` };

/**
 * Polls all change lists with one prepared statement. Never touches application tables, so it is unaffected by their locks. If one of our
 * own tables is locked, rejects with a lock timeout (see `isLocked`).
 */
export async function findWork(
  pool: Pool,
  attached: readonly { shape: TableShape }[],
  hasOutbox: boolean,
): Promise<Work> {
  const tables = attached.map(({ shape }) => shape);
  const changes = new Map<string, string>();
  const snapshots = new Set<string>();
  const former = new Set<string>();
  const parts = tables.map(
    (table) =>
      `select ${pg.escapeLiteral(table.name)}, last from ${lastEntryOf(table)} l (last) where last is not null`,
  );
  if (hasOutbox) parts.push(`select '${OUTBOX}', max(n) from ${OUTBOX} having max(n) is not null`);
  if (tables.length > 0)
    parts.push(
      `
      select name, null from ingestion.attached_tables
       where walk_requested or walk is not null or system_identifier <> (select system_identifier from pg_control_system())`,
      'select name, -1 from ingestion.attached_tables where stem in (select stem from ingestion.former_keys)',
    );
  if (parts.length === 0) return { changes, snapshots, former };
  const text = parts.join(' union all ');
  const names = new Set(tables.map(({ name }) => name));
  const onRow = ([name, last]: readonly (string | null)[]) => {
    if (last && last !== '-1') changes.set(name ?? '', last);
    else if (name && names.has(name)) (last ? former : snapshots).add(name);
  };
  await askTogether(pool, [WAITS_BRIEFLY, { name: `find_work_${digestOf(text)}`, text, onRow }]);
  return { changes, snapshots, former };
}

/** SQL that fingerprints catalog rows by their `xmin`, which changes with every update except in-place updates of table statistics. */
const stampOf = (rows: string): string =>
  `(select count(*) || ' ' || coalesce(sum(hashtext(c.xmin::text)), 0) from ${rows})`;

const STAMP = `
  with triggers as materialized (select tgrelid, xmin from pg_trigger where tgname >= 'ingestion_' and tgname < 'ingestion\`'),
       attached as (select array(select distinct tgrelid from triggers) as ids)
  select concat_ws(' ', pg_is_in_recovery(),
           ${stampOf(`pg_class c where relkind in ('r', 'p', 'f', 'c') and relpersistence <> 't'`)},
           ${stampOf('triggers c')},
           ${stampOf('pg_attribute c where attrelid = any (ids) and attnum > 0')},
           ${stampOf('pg_index c where indrelid = any (ids)')},
           ${stampOf('pg_enum c')}) as stamp
    from attached`;

/** Reads a fingerprint that changes with nearly every migration. This is much cheaper than reading the table definitions. */
export const readCatalogStamp = async (pool: Pool): Promise<string | undefined> =>
  (await askSource<{ stamp: string }>(pool, { name: 'read_catalog_stamp', text: STAMP }))[0]?.stamp;

const CONDITIONS = `
  select format('%I.%I', nspname, relname) as name, stem,
         concat_ws(' ', ${uniqueKeysOf('c.oid')}, has_schema_privilege(n.oid, 'usage'), has_table_privilege(c.oid, 'select'),
           relowner, (select l.oid || ' ' || l.xmin from pg_class l where l.oid = to_regclass('ingestion.changes_' || stem)),
           c.oid in (select relation from pg_locks where mode = 'AccessExclusiveLock' and granted)) as condition
    from ${OWN_TRIGGERS} join pg_class c on c.oid = tgrelid join pg_namespace n on n.oid = relnamespace
   where event = 'ingestion_insert' and ${noticeOf('stem')} not in (select description from ${NOTICES})`;

/**
 * Fingerprints each attached table's keys, permissions, change list, source and exclusive locks, so that callers can tell when to reopen
 * it. Omits those that always need reopening: tables with a gap, a notice of missed changes, or rows in `unlisted_changes`.
 */
export async function readConditions(pool: Pool): Promise<Map<string, string>> {
  const all = await readAttachments(pool);
  const unlisted = all.some(({ stem }) => stem)
    ? await askSource<{ stem: string }>(
        pool,
        'select stem from ingestion.attached_tables a where exists (select from ingestion.unlisted_changes u where u.stem = a.stem)',
      )
    : [];
  const tables = await askSource<{ name: string; stem: string; condition: string }>(pool, {
    name: 'read_conditions',
    text: CONDITIONS,
  });
  const gaps = await findGaps(
    pool,
    tables.map(({ name }) => name),
  );
  const listed = tables.filter(({ name, stem }) => !gaps.has(name) && !unlisted.some((one) => one.stem === stem));
  const byStem = new Map(all.map((one) => [one.stem, one]));
  const recordOf = (stem: string) => JSON.stringify(byStem.get(stem));
  return new Map(listed.map(({ name, stem, condition }) => [name, `${condition} ${recordOf(stem)}`]));
}
