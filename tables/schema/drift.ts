// Detects schema drift between copied tables and their source descriptions. Only reads from the destination.
import type pg from 'pg';
import type { DescribedColumn, Description } from '../../messages/description.ts';
import { hasTable, type Kinds, type TableKind } from '../../messages/message-kind.ts';
import { ignoreTableError } from '../../db/errors.ts';
import { learnFrom, readDescriptions, readHistory, type WholeDescription } from './descriptions.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { readExisting } from './catalog.ts';
import { planColumns, planTable, scriptOf } from './plan.ts';
import { typeSql } from './sql.ts';
import { additions, holds } from './types.ts';

export interface Drift {
  source: string;
  /** The name of the table in the source. */
  table: string;
  /** Whether the drift prevents the copy from accepting rows. */
  isStopped: boolean;
  /** Describes the difference and how to fix it. */
  reason: string;
}
type Found = Pick<Drift, 'isStopped' | 'reason'>;

/** Finds what each copy lacks compared to its source. Tables that consumers migrate themselves are only compared if `withCreated` is true. */
export async function readDrift(client: pg.ClientBase, kinds: Kinds, { withCreated = false } = {}): Promise<Drift[]> {
  if (![...kinds.values()].some(({ copying, standsFor }) => copying ?? standsFor)) return [];
  const kept = await readDescriptions(client);
  learnFrom(kept, kinds);
  const drift: Drift[] = [];
  for (const one of kept) {
    const { source, table, kind: name, description } = one;
    const kind = kinds.get(name);
    if (kind?.name !== name || !kind.copying || !hasTable(kind)) continue;
    const compare = kind.copying.create ? (withCreated ? compareCreated : undefined) : compareTable;
    // Ignore errors such as missing permissions. The dry run of the table's write statement already reports them.
    const ofTable = await compare?.(client, kind, one).catch(ignoreTableError);
    for (const found of [ofTable, compareList(kind, description)]) if (found) drift.push({ source, table, ...found });
  }
  return drift;
}

/** Reports source columns that are neither copied nor excluded. The source lists them, but its config may be older, so we check against ours. */
function compareList({ columns, copying }: TableKind, { unlisted = [] }: Description): Found | undefined {
  const names = unlisted.filter((name) => !columns.includes(name) && !copying?.except?.includes(name));
  if (copying?.hasAllColumns || names.length === 0) return undefined;
  const reason = `these columns are not copied: ${names.join(', ')}. Add them to "columns" of copyOf, or to "except" if that is intended`;
  return { isStopped: false, reason };
}

async function compareCreated(client: pg.ClientBase, kind: TableKind, kept: WholeDescription) {
  const [table, { description }] = [tableOf(kind), kept];
  const history = await readHistory(client, kept, kind);
  const plan =
    'refusal' in history ? history : planTable(description, await readExisting(client, table, description), history);
  if ('refusal' in plan) return { isStopped: true, reason: plan.refusal };
  const script = scriptOf(plan);
  if (script === '') return undefined;
  const reason = `table ${table} does not fit its source yet. If a consumer is running, its log says why. The table needs: ${script}`;
  return { isStopped: false, reason };
}

async function compareTable(client: pg.ClientBase, kind: TableKind, { description }: WholeDescription) {
  const table = tableOf(kind);
  const existing = await readExisting(client, table, description);
  const remedy = (columns: readonly DescribedColumn[]) =>
    `Set create: true in copyOf, or run: ${scriptOf(planColumns({ ...description, columns }, existing))}`;
  if (!existing.columns)
    return { isStopped: true, reason: `the destination has no table ${table}. ${remedy(description.columns)}` };
  const own = new Map(existing.columns.map((column) => [column.name, column]));
  const lagging = description.columns.flatMap((column) => {
    const fault = faultOf(own.get(column.name), column);
    return fault === undefined ? [] : { column, fault };
  });
  if (lagging.length === 0) return undefined;
  const columns = lagging.map(({ column }) => column);
  return {
    isStopped: columns.some(({ name }) => !own.has(name)),
    reason: `in table ${table} of the destination, ${lagging.map(({ fault }) => fault).join(', and ')}. ${remedy(columns)}`,
  };
}

function faultOf(own: DescribedColumn | undefined, { name, type }: DescribedColumn): string | undefined {
  if (!own) return `column ${name} is missing`;
  if (!holds(own.type, type))
    return `column ${name} has type ${typeSql(own.type)}, which cannot hold all values of the source's ${typeSql(type)}`;
  const missing = additions(own.type, type).map((one) => ('label' in one ? `'${one.label}'` : `field ${one.field}`));
  return missing.length > 0 ? `the type of column ${name} lacks ${missing.join(', ')}` : undefined;
}
