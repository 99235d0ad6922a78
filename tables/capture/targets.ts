// A *target* is a (table, kind) pair. The source database records each target's message IDs and publishing options.
import { isDeepStrictEqual } from 'node:util';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { RUNNING_DATABASE_ID } from '../../db/same-database.ts';
import { askSource } from './server.ts';
import type { Database } from '../../db/pool.ts';

/** An entry in `ingestion.attached_tables.targets`. Retained even after the kind is removed from the config. */
export interface KeptTarget {
  /** Part of the target's message IDs, so it never changes. Empty for a table's first kind. */
  slot: string;
  kind: string;
  /** A hash of the options that affect the target's messages. Null if the target was removed from the config. */
  digest: string | null;
  /** The current columns, for a copy that has no column list in the config and so tracks the table's schema. */
  columns?: readonly string[];
  /** The columns that are no longer published. The destination still has their last values. */
  former?: readonly string[];
  /** A hash that changes when PostgreSQL rewrites the table, which may fill a new column. Only set if empty new columns can skip the snapshot. */
  files?: string;
  /** The columns that are withheld until an operator allows or hides them. */
  waiting?: readonly string[];
  /** The source database's `RUNNING_DATABASE_ID` when this target was last opened. Lets a consumer detect that its destination is that database. */
  database?: string;
  /**
   * Set if this target was left out of snapshots. `until` is the highest snapshot version that skipped it. `lastWalk` is the version of the
   * last snapshot that included it.
   */
  skipped?: { until: number; lastWalk: number | null };
}

/** The starting versions of a table's current snapshot (`walk`) and last completed snapshot (`lastWalk`). */
interface SnapshotVersions {
  walk: number | null;
  lastWalk: number | null;
}

export interface KeptTargets extends SnapshotVersions {
  /** Null until a source records the table's kinds. */
  targets: readonly KeptTarget[] | null;
  isRequested: boolean;
}

/** A kind configured for a table. */
export interface WantedTarget extends Pick<KeptTarget, 'kind' | 'columns' | 'files' | 'waiting' | 'database'> {
  /** Columns that may have been populated as soon as they were added, e.g. by a default. */
  filled?: readonly string[];
  aliases: readonly string[];
  digest: string;
  /** True if the target neither filters nor masks rows. A table that was published before its kinds were recorded then needs no snapshot. */
  isPlain: boolean;
}

export const namespaceOf = (namespace: string, slot: string): string => (slot ? `${namespace}/${slot}` : namespace);

/** Returns the table's snapshot versions for one target, ignoring snapshots that the target skipped. */
export function snapshotsOf({ walk, lastWalk }: SnapshotVersions, target: KeptTarget | undefined): SnapshotVersions {
  const { until = 0, lastWalk: own = null } = target?.skipped ?? {};
  return { walk: (walk ?? 0) > until ? walk : null, lastWalk: (lastWalk ?? 0) > until ? lastWalk : own };
}

/**
 * Assigns each configured kind a `slot`, the string that keeps its message IDs distinct. A kind keeps any slot recorded under its name or an alias.
 * Returns the entries to store and the slots to republish. Throws a `ConfigurationError` if it is unclear which kind owns existing messages.
 */
export function planTargets(table: string, kept: KeptTargets, wanted: readonly WantedTarget[]) {
  const wasPublished = kept.walk !== null || kept.lastWalk !== null;
  if (!kept.targets && wasPublished && wanted.length > 1)
    throw new ConfigurationError(
      `${table} has several kinds, but the database has not recorded which of them owns its messages. Start the source once with only ` +
        'the kind that the table had, and then add the others',
    );
  const before = kept.targets ?? [];
  const active = before.filter(({ digest }) => digest !== null);
  const targets: KeptTarget[] = before.map((one) => ({ ...one, digest: null }));
  const outdated: string[] = [];
  // Sort by name, so that the order of kinds in the config does not affect their message IDs.
  for (const { aliases, isPlain, filled = [], ...target } of wanted.toSorted((a, b) => (a.kind < b.kind ? -1 : 1))) {
    const { kind } = target;
    const previous =
      before.find((one) => one.kind === kind) ??
      before.find((one) => aliases.includes(one.kind)) ??
      // If a table's only kind is replaced, the new kind inherits the existing messages.
      (wanted.length === 1 && active.length === 1 ? active[0] : undefined);
    let slot = previous?.slot ?? '';
    for (let n = 1; !previous && targets.some((one) => one.slot === slot); n++) slot = n === 1 ? kind : `${kind} ${n}`;
    const lost = previous?.columns?.filter((name) => !target.columns?.includes(name)) ?? [];
    const former = [...new Set([...(previous?.former ?? []), ...lost])];
    const entry: KeptTarget = { slot, ...target, ...(former.length > 0 && { former }) };
    if (previous?.skipped) entry.skipped = previous.skipped;
    targets[previous ? before.indexOf(previous) : targets.length] = entry;
    if (kept.targets ? isOutdated(previous, entry, filled) : !isPlain) outdated.push(slot);
  }
  return { targets, outdated };
}

function isOutdated(before: KeptTarget | undefined, now: KeptTarget, filled: readonly string[]): boolean {
  if (before?.digest !== now.digest) return true;
  if (before.waiting?.some((name) => !now.waiting?.includes(name))) return true;
  if (isDeepStrictEqual(before.columns, now.columns)) return false;
  // A column that starts out null on both sides needs no snapshot, because the triggers capture every later write.
  const { columns = [], former = [], files } = now;
  const beginsEmpty = (name: string) => !filled.includes(name) && !former.includes(name);
  return (
    files === undefined ||
    files !== before.files ||
    !before.columns?.every((name) => columns.includes(name)) ||
    !columns.every((name) => before.columns?.includes(name) || beginsEmpty(name))
  );
}

type TargetPlan = ReturnType<typeof planTargets>;

/** Allocates the next version. Holds a lock until the transaction ends. */
export const nextVersion = async (client: Database): Promise<number> =>
  (await askSource<{ version: number }>(client, 'select ingestion.next_version()::float8 as version'))[0]?.version ?? 0;

export const readDatabaseId = async (client: Database): Promise<string> =>
  (await askSource<{ id: string }>(client, `select ${RUNNING_DATABASE_ID} as id`))[0]?.id ?? '';

export async function readTargets(client: Database, namespace: string): Promise<KeptTargets> {
  const [kept] = await askSource<KeptTargets>(client, {
    text: `select targets, walk::float8, last_walk::float8 as "lastWalk", walk_requested as "isRequested"
             from ingestion.attached_tables where namespace = $1`,
    values: [namespace],
  });
  return kept ?? { targets: null, walk: null, lastWalk: null, isRequested: true };
}

/**
 * Saves a plan and starts a snapshot for just the outdated targets, so that other kinds' handlers do not rerun. The new snapshot replaces
 * any running one and covers its targets too. Resolves with false without saving if the stored state has changed since it was read.
 */
export async function saveTargets(
  client: Database,
  namespace: string,
  kept: KeptTargets,
  plan: TargetPlan,
): Promise<boolean> {
  if (isDeepStrictEqual(kept.targets, plan.targets)) return true;
  // Do not start a snapshot if one is already requested, since a requested snapshot covers all targets.
  const version = plan.outdated.length === 0 || kept.isRequested ? null : await nextVersion(client);
  const targets = plan.targets.map((target): KeptTarget => {
    if (version === null) return target;
    const { walk, lastWalk } = snapshotsOf(kept, target);
    const until = plan.outdated.includes(target.slot) || walk !== null ? version - 1 : version;
    const isNew = kept.targets?.every(({ slot, digest }) => slot !== target.slot || digest === null);
    return { ...target, skipped: { until, lastWalk: isNew ? null : lastWalk } };
  });
  const begin = version === null ? '' : `, walk = ${version}, walked = null, walked_rows = 0, walk_began_at = now()`;
  const changed = await askSource(client, {
    text: `
      update ingestion.attached_tables set targets = $2::jsonb${begin}
       where namespace = $1 and (targets, walk, last_walk, walk_requested) is not distinct from ($3::jsonb, $4::int8, $5::int8, $6::bool)
      returning name`,
    values: [
      ...[namespace, JSON.stringify(targets), kept.targets && JSON.stringify(kept.targets)],
      ...[kept.walk, kept.lastWalk, kept.isRequested],
    ],
  });
  return changed.length > 0;
}

/** SQL that checks that the targets saved for a table are still the given ones. A source process with another config may have overwritten them. */
export const hasTargets = (namespace: string, targets: readonly KeptTarget[]): string => `
  (select jsonb_path_query_array(targets, '$[*].digest') from ingestion.attached_tables where namespace = '${namespace}')
  = '${JSON.stringify(targets.map(({ digest }) => digest))}'::jsonb`;
