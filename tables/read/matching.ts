// Finds the tables that match a source's patterns, and tracks creates, drops and renames. A matched table's messages and copy are tied to
// its name: a renamed table counts as new, and a table that reuses an old name inherits the old message IDs.
import { isDeepStrictEqual } from 'node:util';
import { asArgument, type Attachment, readAttachments } from '../capture/attachments.ts';
import { attachBriefly, detachBriefly, hasPublishedNothing } from '../capture/by-source.ts';
import { releaseTable } from '../capture/claims.ts';
import { type ListedTable, listTables } from '../capture/listing.ts';
import { isLocked } from '../capture/pages.ts';
import type { Database, Pool } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { AttachedTable, ConfiguredTables } from '../../messages/source-table.ts';
import { identityOf } from '../../messages/table-names.ts';
import { learnKind, patternOf, tablesOf } from '../../messages/table-patterns.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { type Guard, guardHidden } from './hiding/guard.ts';
import { concernsTable, explain, ignoreTableProblem, type StoppedTable, TableProblem } from './problems.ts';

export interface Matching extends ConfiguredTables {
  system: string;
  /** The registry that matched tables' kinds are added to. A table is stopped if its kind collides with an existing kind. */
  kinds?: Kinds | undefined;
  /** True if the caller is the source itself, which claims the tables it opens. If false, nothing is modified. */
  claims?: boolean;
  /** Lets the source attach and detach tables. */
  attaching?: { pool: Pool; logger: Logger } | undefined;
}

/** A dropped source table that matched a pattern in the config. Its copies are kept, so the balance takes their row counts from the destination. */
export interface DroppedTable {
  table: string;
  kinds: string[];
}

interface Matched {
  targets: readonly AttachedTable[];
  stopped: StoppedTable[];
  dropped: DroppedTable[];
  guard: Guard;
}

interface State extends Matching {
  client: Database;
  listed: readonly ListedTable[];
  attachments: readonly Attachment[];
  /** Whether one of the listed tables has been attached since. The next update of the triggers then completes the grants. */
  hasAttached?: boolean;
}

/** Resolves with the targets to open, plus a reason for each matched table that was skipped. */
export async function matchTables(client: Database, matching: Matching): Promise<Matched> {
  const listed = matching.patterns?.length ? await listTables(client) : undefined;
  let guard = await guardHidden(client, matching);
  if (!listed) return { targets: matching.tables, stopped: [], dropped: [], guard };
  const read = async (): Promise<State> => ({
    ...{ ...matching, client, listed: await listTables(client) },
    attachments: await readAttachments(client),
  });
  let state: State;
  try {
    state = { ...matching, client, listed, attachments: await readAttachments(client) };
    if (await detachOutdated(state)) state = await read();
  } catch (error) {
    if (!concernsTable(error)) throw error;
    // If our own tables are unreadable, we cannot tell which matched tables are safe to publish, so stop them all.
    const stopped: StoppedTable[] = [];
    for (const { name } of listed) if (isMatched(matching, name)) stopped.push(await explain(client, name, error));
    return { targets: matching.tables, stopped, dropped: [], guard };
  }

  const targets = tablesOf(
    matching,
    state.listed.map(({ name }) => name),
  );
  const stopped: StoppedTable[] = [];
  for (const table of state.listed)
    try {
      if (isMatched(matching, table.name)) guard.admit(table.name);
      if (patternOf(matching, table.name)) await prepareMatched(state, table, targets);
      else if (isOverride(state, table)) await prepare(state, table);
    } catch (error) {
      stopped.push(withAdvice(await explain(client, table.name, error)));
    }
  // Rebuild the guard: attaching may have changed a table's key or created the inventory table.
  if (matching.attaching && !isDeepStrictEqual(state.attachments, await readAttachments(client)))
    guard = await guardHidden(client, matching);
  const refused = new Set(stopped.map(({ table }) => identityOf(table)));
  const gone = await findGone(state);
  return {
    targets: targets.filter(({ table }) => !refused.has(identityOf(table))),
    stopped: [...stopped, ...gone.filter((one) => 'problem' in one)],
    dropped: gone.flatMap((one) => ('problem' in one ? [] : one)),
    guard,
  };
}

/** Appends a hint about excluding the table. Use only for tables matched by a pattern rather than by name. */
export const withAdvice = (stopped: StoppedTable): StoppedTable =>
  ['unusable', 'permission', 'policy', 'not_attached'].includes(stopped.problem) && !stopped.advisesLeavingOut
    ? {
        ...stopped,
        reason: `${stopped.reason}. To do without the table, leave it out with '${stopped.table}': [] in the config`,
      }
    : stopped;

const isMatched = (configured: ConfiguredTables, name: string): boolean =>
  Boolean(patternOf(configured, name)?.entries.length);

export const isNamed = ({ tables }: ConfiguredTables, name: string): boolean =>
  tables.some(({ table }) => identityOf(table) === identityOf(name));

const holderOf = ({ listed }: State, attachment: Attachment | undefined): ListedTable | undefined =>
  listed.find(({ stem }) => stem !== undefined && stem === attachment?.stem);

/**
 * Whether to auto-attach a table that the config lists by name. We do if a pattern also matches it, unless an earlier table was attached
 * under this name and then renamed.
 */
function isOverride(state: State, { name, stem }: ListedTable): boolean {
  if (stem !== undefined || !isNamed(state, name) || !isMatched({ ...state, tables: [] }, name)) return false;
  const previous = state.attachments.find((one) => one.name === name);
  return !holderOf(state, previous);
}

/** Detaches pattern-matched tables that were dropped or renamed, and resolves with true if it detached any. The next call retries any failures. */
async function detachOutdated(state: State): Promise<boolean> {
  const { system, attaching, client } = state;
  if (!attaching) return false;
  let isChanged = false;
  for (const attachment of state.attachments) {
    const { name, stem, source } = attachment;
    if (stem === undefined || (source ?? system) !== system || !isMatched(state, name)) continue;
    const holder = holderOf(state, attachment);
    if (holder && (holder.name === name || keepsAttachment(state, holder.name))) continue;
    const isUnused = source === undefined || (await leavesNothing(state, attachment));
    if (!(await detachBriefly(attaching.pool, attachment, holder?.name).catch(ignoreTableProblem))) continue;
    if (isUnused) await releaseTable(client, attachment);
    isChanged = true;
    const why = holder ? `been renamed to ${holder.name}` : 'been dropped or become a partition';
    attaching.logger.warn({ table: name }, `detached ${name}, which has ${why}. Its copy is not dropped`);
  }
  return isChanged;
}

/** Whether the balance can forget a dropped table. False if its copy remains, since that may have rows even if the source table was empty. */
async function leavesNothing(state: State, attachment: Attachment): Promise<boolean> {
  return !staysAsCopy(state, attachment.name) && hasPublishedNothing(state.client, attachment);
}

const matchedKindsOf = (state: State, table: string) =>
  tablesOf(state, [table]).flatMap(({ kind, pattern }) => (pattern === undefined ? [] : kind));

/**
 * Whether the destination keeps its copies of a dropped source table. They are not kept if another table has taken over the dropped table's
 * name and kind. In that case, the name we have on record ends in `~` and 8 hex digits.
 */
const staysAsCopy = (state: State, table: string): boolean =>
  matchedKindsOf(state, table).every(({ copying }) => copying) && !/~[\da-f]{8}$/.test(table);

/**
 * Whether a table keeps its message IDs after being renamed to a name that the config lists. It does, unless it replaces a table whose copy
 * has the `create` option. In that case, it takes over the replaced table's IDs.
 */
function keepsAttachment(state: State, name: string): boolean {
  const entries = state.tables.filter(({ table }) => identityOf(table) === identityOf(name));
  const isTaken = state.attachments.some((one) => one.name === name && one.stem !== undefined);
  return entries.some(({ kind }) => !isTaken || !kind.copying?.create);
}

async function prepareMatched(state: State, table: ListedTable, targets: readonly AttachedTable[]): Promise<void> {
  const { system: source, kinds } = state;
  const own = targets.filter((one) => one.table === table.name);
  if (own.length === 0) return;
  for (const { kind } of own) {
    const learned = kinds && learnKind(kinds, { source, table: table.name, kind: kind.name });
    if (typeof learned === 'string') throw new TableProblem('unusable', learned);
  }
  await prepare(state, table);
}

/** Attaches a table if necessary. If the table cannot be published, rejects with the reason. */
async function prepare(state: State, table: ListedTable): Promise<void> {
  const { system, attachments, attaching } = state;
  const { name, stem, obstacle } = table;
  const own = attachments.find((one) => stem !== undefined && one.stem === stem);
  const previous = attachments.find((one) => one.name === name);
  const attach = `order-ingestion attach DATABASE_URL ${asArgument(name)}`;
  const owner = (own ?? previous)?.source ?? system;
  if (own && owner !== system) return;
  // An already attached table may need fewer permissions, so defer that check until the table is opened.
  if (obstacle && (!own || obstacle.problem === 'unusable')) throw new TableProblem(obstacle.problem, obstacle.reason);
  if (own && own.name !== name) {
    if (isNamed(state, own.name))
      throw new TableProblem(
        'unusable',
        `${own.name} has been renamed to ${name}. Rename its entry in the config, too`,
      );
    throw new TableProblem('not_attached', `${name} was attached as ${own.name}. Run: ${attach}`);
  }
  if (own) return;
  const holder = holderOf(state, previous);
  if (!attaching || holder || owner !== system)
    throw new TableProblem(
      'not_attached',
      `${name} is not attached${attaching ? '' : ' yet, which a running source does unless MIGRATE is off'}. Run: ${attach}` +
        (owner === system ? '' : ` --source ${system}`),
    );
  try {
    if (!(await attachBriefly(attaching.pool, name, previous?.source, state.hasAttached === true))) return;
    state.hasAttached = true;
    attaching.logger.info({ table: name }, `attached ${name}`);
  } catch (error) {
    if (isLocked(error) || !(concernsTable(error) || error instanceof ConfigurationError)) throw error;
    throw new TableProblem(
      'not_attached',
      `The source could not attach ${name}: ${reasonOf(error)}. Let an administrator run what this prints: ${attach} --dry-run`,
    );
  }
}

/** Finds matched tables that this source has published but that no longer exist. */
async function findGone(state: State): Promise<(DroppedTable | StoppedTable)[]> {
  const { system, listed, attachments } = state;
  const names = new Set(listed.map(({ name }) => name));
  const gone: (DroppedTable | StoppedTable)[] = [];
  for (const attachment of attachments) {
    const { name: table, source } = attachment;
    if (source !== system || names.has(table) || !isMatched(state, table)) continue;
    // A table renamed to a name listed in the config still exists and keeps its messages.
    const holder = holderOf(state, attachment);
    if ((holder && isNamed(state, holder.name)) || (await leavesNothing(state, attachment))) continue;
    if (staysAsCopy(state, table)) gone.push({ table, kinds: matchedKindsOf(state, table).map(({ name }) => name) });
    else
      gone.push({
        ...{ table, problem: 'unusable' },
        reason: `${table} no longer exists, but the balance still counts its messages. Run: order-ingestion retire ${system} ${asArgument(table)}`,
      });
  }
  return gone;
}
