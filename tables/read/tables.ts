import { isDeepStrictEqual } from 'node:util';
import { type Attachment, describeAttached } from '../capture/attachments.ts';
import { probeTable } from '../capture/changes.ts';
import { checkAttachment, claimTable, NotAttachedError, ownsOutbox } from '../capture/claims.ts';
import { type Definition, hasColumnsOf, readDefinitions } from '../capture/definitions.ts';
import { findGap, findOutboxGap } from '../capture/gaps.ts';
import { requireMigrated } from '../capture/migrations/old-form.ts';
import { refuseTakenNames } from '../capture/own-objects.ts';
import { hasOutbox, OUTBOX, probeOutbox } from '../capture/outbox.ts';
import type { Publishable } from '../capture/pages.ts';
import { hasPartitionsOf } from '../capture/partitions.ts';
import { referencedFirst } from '../capture/references.ts';
import type { TableShape } from '../capture/table.ts';
import type { Database } from '../../db/pool.ts';
import { refuseStandby } from '../capture/server.ts';
import { readDatabaseId } from '../capture/targets.ts';
import type { Guard, Permit } from './hiding/guard.ts';
import type { Addition } from './table-state.ts';
import { type DroppedTable, type Matching, matchTables, withAdvice } from './matching.ts';
import { followKey } from './replaced-keys.ts';
import { openTargets, type Target } from './targets.ts';
import { explain, refuseGap, type StoppedTable, TableProblem } from './problems.ts';

export interface PublishedTable extends Publishable {
  /** The table name as written in the config. */
  spelling: string;
  /** The table's kinds, in config order. They all share one change list. */
  targets: readonly [Target, ...Target[]];
  /** All columns that appear in the table's messages, including the key columns. */
  published: readonly string[];
  /** The catalog state used to detect migrations. We query it before the table's shape, so that a migration in between is not missed. */
  definition: Definition;
  /** The checks that protect hidden data, and the source database's ID. Both date from when the table was opened. Undefined for plugin tables. */
  terms?: { permit: Permit; database: string } & Pick<Guard, 'noteCopy' | 'checkPage'>;
}

/** A source's tables. A problem with one table does not affect the rest. */
export interface OpenedTables {
  /** The tables that can be published, in publishing order. */
  tables: PublishedTable[];
  /** The tables that cannot be published, which may include the outbox. */
  stopped: StoppedTable[];
  /** Whether the source has an outbox that can be published. */
  isOutboxOpen: boolean;
  dropped?: DroppedTable[];
  added?: Addition[];
  warnings?: string[];
  /** Says what to run if the source cannot update our functions in its database. */
  outdated?: string | undefined;
}

interface GivenTables extends Matching {
  /** Open tables that have not changed and can be reused. */
  unchanged?: readonly PublishedTable[];
  onProgress?: (opened: number, total: number) => void;
}

const TABLES_PER_REPORT = 100;

/** Opens the outbox and every table that the config lists or matches. Rejects only if the database is unavailable, is a standby or needs a migration. */
export async function openTables(
  client: Database,
  { claims = false, unchanged: known = [], onProgress, ...matching }: GivenTables,
): Promise<OpenedTables> {
  await refuseStandby(client);
  await requireMigrated(client);
  const { system } = matching;
  const { targets: tables, stopped, dropped, guard } = await matchTables(client, { ...matching, claims });
  const database = await readDatabaseId(client);
  const unchanged = known.filter((table) => hasSameTerms(table, guard, database));
  const names = new Set(unchanged.map(({ shape }) => shape.name));
  const check = (shape: TableShape) => {
    if (names.has(shape.name))
      throw new TableProblem(
        'unusable',
        `The config names ${shape.name} twice. Name it once, with a list if it has several kinds`,
      );
    names.add(shape.name);
    return (claims ? claimTable : checkAttachment)(client, shape, system);
  };
  // Open tables one at a time to avoid exhausting the connection pool.
  const opened: (PublishedTable | StoppedTable)[] = [];
  const spellings = new Set(tables.map((one) => one.table));
  for (const table of spellings) {
    const entries = tables.filter((one) => one.table === table);
    const types = entries.map(({ kind }) => kind.name);
    const follow = (shape: TableShape) => followKey(client, shape, entries, { ...matching, claims, guard });
    const complete: Complete = async (shape, { namespace, keySince }, definition) => {
      const { permitOf, noteCopy, checkPage } = guard;
      const terms = { permit: permitOf(shape.name), database, noteCopy, checkPage };
      const opening = { system, shape, definition, namespace, keySince, claims, ...terms };
      return { ...(await openTargets(client, opening, entries)), terms };
    };
    const one =
      unchanged.find(({ spelling }) => spelling === table) ??
      (await openTable(client, { table, types, describe: describeAttached, follow, check }, complete));
    opened.push('problem' in one && entries[0]?.pattern !== undefined ? withAdvice(one) : one);
    if (unchanged.length === 0 && !('problem' in one) && opened.length % TABLES_PER_REPORT === 0)
      onProgress?.(opened.length, spellings.size);
  }
  opened.push(...stopped);
  const hasTables = tables.length > 0 || Boolean(matching.patterns?.length);
  const outbox = await openOutbox(client, { source: system, hasTables, claims });
  const sorted = sortOut(typeof outbox === 'boolean' ? opened : [...opened, outbox]);
  return {
    ...sorted,
    tables: await referencedFirst(client, sorted.tables),
    isOutboxOpen: outbox === true,
    dropped,
    added: guard.added,
    warnings: guard.warnings,
  };
}

function hasSameTerms({ shape, terms }: PublishedTable, guard: Guard, database: string): boolean {
  try {
    return terms?.database === database && isDeepStrictEqual(terms.permit, guard.permitOf(shape.name));
  } catch {
    // Reopening the table will report why the permit was denied.
    return false;
  }
}

export const sortOut = (opened: readonly (PublishedTable | StoppedTable)[]) => ({
  tables: opened.flatMap((one) => ('problem' in one ? [] : one)),
  stopped: opened.flatMap((one) => ('problem' in one ? one : [])),
});

interface Opening {
  table: string;
  /** The table's kind names. */
  types: readonly string[];
  describe: (client: Database, table: string) => Promise<TableShape>;
  /** Handles a replaced table or key. Resolves with true if the table was reattached. */
  follow?: (shape: TableShape) => Promise<boolean>;
  /** Rejects unless the table is attached and this source is allowed to publish it. */
  check: (shape: TableShape) => Promise<Attachment>;
  /** Returns the CLI command that repairs the triggers, unless that is `attach`. */
  command?: (name: string) => string;
}
type Completion = Pick<PublishedTable, 'isCurrent' | 'terms'> & { targets: readonly Target[] };
type Complete = (shape: TableShape, attachment: Attachment, definition: Definition) => Promise<Completion>;

/** Validates all prerequisites for publishing a table. The `complete` callback supplies the targets, which convert rows to messages. */
export async function openTable(
  client: Database,
  opening: Opening,
  complete: Complete,
): Promise<PublishedTable | StoppedTable> {
  const { table: given, types, describe, follow, check, command } = opening;
  let name = given;
  let attached: StoppedTable['attached'];
  try {
    const [definition = { files: {}, columns: {}, triggers: {} }] = await readDefinitions(client, [given]);
    const shape = await describe(client, given);
    name = shape.name;
    if (await follow?.(shape)) return await openTable(client, opening, complete);
    const attachment = await check(shape).catch((error: unknown) => {
      throw error instanceof NotAttachedError ? new TableProblem('not_attached', error.message) : error;
    });
    attached = { shape, targets: types.map((type) => ({ type })) };
    refuseGap(await findGap(client, name, command));
    const { targets, isCurrent = 'true', ...rest } = await complete(shape, attachment, definition);
    const table: PublishedTable = {
      ...rest,
      ...{ shape, spelling: given, definition, targets: targets as PublishedTable['targets'] },
      published: [...new Set(targets.flatMap(({ published }) => published))],
      isCurrent: `${hasColumnsOf(name, definition)} and ${hasPartitionsOf(shape, definition)} and ${isCurrent}`,
    };
    await probeTable(client, table);
    return table;
  } catch (error) {
    return { ...(await explain(client, name, error)), ...(attached && { attached }) };
  }
}

/** Resolves with false if another source publishes the outbox. */
async function openOutbox(client: Database, who: Parameters<typeof ownsOutbox>[1]): Promise<StoppedTable | boolean> {
  try {
    await refuseTakenNames(client);
    if (!(await hasOutbox(client)))
      throw new TableProblem(
        'not_attached',
        `The database has no table ${OUTBOX}. Run: order-ingestion attach DATABASE_URL`,
      );
    refuseGap(await findOutboxGap(client));
    await probeOutbox(client);
    return await ownsOutbox(client, who);
  } catch (error) {
    return explain(client, OUTBOX, error);
  }
}
