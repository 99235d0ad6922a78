// The descriptions of copied tables that the destination keeps. They also tell every process which tables the patterns have matched.
import type pg from 'pg';
import type { Description } from '../../messages/description.ts';
import { type AnyKind, hasTable, type Kinds, type TableKind } from '../../messages/kind.ts';
import type { AttachedTable } from '../../messages/source-table.ts';
import { learnKind } from '../../messages/table-patterns.ts';
import { CodedError } from '../../runtime/logger.ts';
import { hasRow, type Pool, rowsOf } from '../pool.ts';
import { type Applied, applyDescription } from './follow/apply.ts';
import { refusalOfOwnSource } from './own-source.ts';
import { tableOf } from './sinks/table.ts';

type Client = Pool | pg.ClientBase;

export interface KeptDescription {
  id: string;
  source: string;
  table: string;
  kind: string;
  /** The destination table that was made to fit it. */
  appliedTo: string | null;
  /** Whether its source has sent no other one for this table and kind since. */
  isNewest: boolean;
}

const ALL = `
  select id, source, table_name as table, kind, applied_to as "appliedTo", first_received_at, description,
         row_number() over (partition by source, table_name, kind order by sent_at desc, first_received_at desc) = 1 as "isNewest"
    from ingestion.descriptions`;

/** Lists all descriptions in the order of their arrival, without their columns. */
export const listDescriptions = (client: Client): Promise<KeptDescription[]> =>
  rowsOf(
    client,
    `select id, source, "table", kind, "appliedTo", "isNewest" from (${ALL}) d order by first_received_at`,
  );

/** Reads the newest description of each copy. */
export const readDescriptions = (client: Client): Promise<(KeptDescription & { description: Description })[]> =>
  rowsOf(client, `select * from (${ALL}) d where "isNewest" order by first_received_at`);

/**
 * A source whose clock was ahead must not keep later descriptions from becoming the newest. A description that returns, because a migration was
 * rolled back, has to be applied again.
 */
export async function keepDescription(
  pool: Pool,
  sent: Omit<KeptDescription, 'appliedTo' | 'isNewest'> & { description: Description; sentAt: number },
): Promise<void> {
  await pool.query(
    `insert into ingestion.descriptions as d (id, source, table_name, kind, description, sent_at)
     values ($1, $2, $3, $4, $5, to_timestamp(least($6::float8 / 1000, extract(epoch from clock_timestamp()))))
     on conflict (id) do update set sent_at = greatest(d.sent_at, excluded.sent_at),
       applied_to = (select d.applied_to where not exists (
         select from ingestion.descriptions where applied_to = d.applied_to and sent_at > d.sent_at and sent_at < excluded.sent_at
            and (source, table_name, kind) = (d.source, d.table_name, d.kind)))`,
    [sent.id, sent.source, sent.table, sent.kind, JSON.stringify(sent.description), sent.sentAt],
  );
}

/** Adds the kinds of all tables that patterns have matched to `kinds`, and resolves with their targets. */
export async function learnTables(client: Client, kinds: Kinds): Promise<(AttachedTable & { source: string })[]> {
  if (![...kinds.values()].some(({ standsFor }) => standsFor)) return [];
  return learnFrom(await listDescriptions(client), kinds);
}

export const learnFrom = (kept: readonly KeptDescription[], kinds: Kinds): (AttachedTable & { source: string })[] =>
  kept.flatMap((one) => {
    const target = learnKind(kinds, one);
    return typeof target === 'object' && one.isNewest ? { ...target, source: one.source } : [];
  });

/** Whether the table of a kind may be missing at startup, because it only appears once its source has described it. */
export const appearsLater = ({ copying, matched }: AnyKind): boolean =>
  copying?.create === true || matched !== undefined;

/** Whether a config has patterns, or copies with `create`. */
export const followsSources = (kinds: Kinds): boolean =>
  [...kinds.values()].some((kind) => kind.standsFor !== undefined || appearsLater(kind));

/** The copy with `create` whose table has to fit a description. */
export function creatorOf({ source, table, kind: name }: KeptDescription, kinds: Kinds): TableKind | undefined {
  const kind = kinds.get(name);
  const isOwn = !kind?.matched || (kind.matched.source === source && kind.matched.table === table);
  return kind?.copying?.create && hasTable(kind) && isOwn ? kind : undefined;
}

const isMissing = (pool: Pool, table: string): Promise<boolean> =>
  hasRow(pool, 'select where to_regclass($1) is null', [table]);

/**
 * Makes the table of a kind fit a description. Unless it `recreates`, it creates no table for a kind that has had one, because an empty table would
 * look like a complete copy. Rejects only if the destination is unavailable.
 */
export async function applyKept(
  pool: Pool,
  { id }: Pick<KeptDescription, 'id'>,
  kind: TableKind,
  { migrates, recreates = false, isDryRun = false }: { migrates: boolean; recreates?: boolean; isDryRun?: boolean },
): Promise<Applied> {
  const table = tableOf(kind);
  const refusal = await refusalOfOwnSource(pool, kind);
  if (refusal !== undefined) return { state: 'refused', reason: refusal };
  const [found] = await rowsOf<{ description: Description; earlier: Description[]; previous: string | null }>(
    pool,
    `select description, array(select description from ingestion.descriptions where applied_to = $2) as earlier,
            (select applied_to from ingestion.descriptions where (source, kind) = (d.source, d.kind) and applied_to is not null
              order by sent_at desc limit 1) as previous
       from ingestion.descriptions d where id = $1`,
    [id, table],
  );
  if (!found) return { state: 'busy', reason: `the description of ${table} has been deleted` };
  const { description, earlier, previous } = found;
  if ((earlier.length > 0 || previous !== null) && !recreates && (await isMissing(pool, table))) {
    const trouble =
      earlier.length > 0
        ? `table ${table} was dropped. Restore it`
        : `table ${table} does not exist, and the rows so far were copied to ${String(previous)}. Rename that table`;
    return {
      state: 'refused',
      reason: `${trouble}, or run order-ingestion migrate to create it and order-ingestion verify --repair to fill it`,
    };
  }
  const applied = await applyDescription(pool, table, description, { migrates, earlier });
  if (applied.state === 'applied' && !isDryRun)
    // An older description may have undone what the newest one needs, such as the name of the key.
    await pool.query(
      `update ingestion.descriptions set applied_to = case when id = $1 then $2 end
        where id = $1 or ($3 and id in (select id from (${ALL}) d where "isNewest" and "appliedTo" = $2))`,
      [id, table, applied.statements.length > 0],
    );
  return applied;
}

/**
 * Makes the tables of all copies with `create` fit their descriptions, and resolves with the names of these steps. If tables cannot be
 * changed, it finishes the others and then rejects with a `CodedError`.
 */
export async function migrateCopies(
  pool: Pool,
  kinds: Kinds,
  { isDryRun, onStep }: { isDryRun: boolean; onStep?: ((name: string) => void) | undefined },
): Promise<string[]> {
  if (await isMissing(pool, 'ingestion.descriptions')) return [];
  const kept = await listDescriptions(pool);
  learnFrom(kept, kinds);
  const steps = new Set<string>();
  const faults: string[] = [];
  for (const one of kept) {
    const kind = creatorOf(one, kinds);
    if (!kind || (!one.isNewest && one.appliedTo === tableOf(kind))) continue;
    if ((await applyKept(pool, one, kind, { migrates: false, isDryRun })).state === 'applied') continue;
    const name = `table ${tableOf(kind)} of message kind ${kind.name}`;
    if (!steps.has(name)) onStep?.(name);
    steps.add(name);
    if (isDryRun) continue;
    const applied = await applyKept(pool, one, kind, { migrates: true, recreates: true });
    if (applied.state !== 'applied' && one.isNewest) faults.push(`${name} failed: ${applied.reason}`);
  }
  // The loop has seen only the copies with `create` whose descriptions have arrived.
  for (const kind of faults.length > 0 ? [] : kinds.values()) {
    const refusal = kind.copying && hasTable(kind) ? await refusalOfOwnSource(pool, kind) : undefined;
    if (refusal !== undefined) faults.push(refusal);
  }
  if (faults.length > 0) throw new CodedError('MIGRATION_FAILED', faults.join('; '));
  return [...steps];
}
