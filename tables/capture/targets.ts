// A *target* is a table together with one of its kinds. The source database records each target's message IDs and publishing options.
import { isDeepStrictEqual } from 'node:util';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { RUNNING_DATABASE_ID } from '../../db/same-database.ts';
import { askSource } from './server.ts';
import type { Database } from '../../db/pool.ts';

/** An entry of `ingestion.attached_tables.targets`. It remains after its kind has left the config. */
export interface KeptTarget {
  /** The slot is part of the target's message IDs, so it never changes. It is empty for a table's first kind, which keeps the IDs of release 1.2.0. */
  slot: string;
  kind: string;
  /** A hash of the options that determine its messages. Null if the config no longer names it. */
  digest: string | null;
  /** The current columns of a copy whose config lists none, and which therefore follows its table. */
  columns?: readonly string[];
  /** The columns that are no longer published. The destination still has their last values. */
  former?: readonly string[];
  /** A hash of the files of the table, if new columns may start without a snapshot. A rewrite changes it. */
  files?: string;
  /** The columns that are withheld until an operator allows or hides them. */
  waiting?: readonly string[];
  /** The `RUNNING_DATABASE_ID` with which a source has last opened it. With that, a consumer notices that its destination is the source. */
  database?: string;
  /** The target skipped all snapshots after its own `lastWalk`, up to and including version `until`. */
  skipped?: { until: number; lastWalk: number | null };
}

/** The versions at which the current and the last complete snapshot of a table began. */
interface SnapshotVersions {
  walk: number | null;
  lastWalk: number | null;
}

export interface KeptTargets extends SnapshotVersions {
  /** Null until a source has opened the table. Undefined if the database has no column for them, because release 1.2.0 attached it. */
  targets: readonly KeptTarget[] | null | undefined;
  isRequested: boolean;
}

/** A kind that the config gives to a table. */
export interface WantedTarget extends Pick<KeptTarget, 'kind' | 'columns' | 'files' | 'waiting' | 'database'> {
  /** The columns that may have had values as soon as they were added, such as those with a default. */
  filled?: readonly string[];
  aliases: readonly string[];
  digest: string;
  /** True if the target uses only options of release 1.2.0, so that release probably published the same messages. */
  isPlain: boolean;
}

export const namespaceOf = (namespace: string, slot: string): string => (slot ? `${namespace}/${slot}` : namespace);

/** The snapshots of a table as one of its targets sees them. */
export function snapshotsOf({ walk, lastWalk }: SnapshotVersions, target: KeptTarget | undefined): SnapshotVersions {
  const { until = 0, lastWalk: own = null } = target?.skipped ?? {};
  return { walk: (walk ?? 0) > until ? walk : null, lastWalk: (lastWalk ?? 0) > until ? lastWalk : own };
}

/**
 * Gives each wanted kind the slot that it had under its name or an alias, or a new one. Returns the entries to keep, and the slots whose rows
 * have to be published again. Throws a `ConfigurationError` if it is not known which kind owns the existing messages.
 */
export function planTargets(table: string, kept: KeptTargets, wanted: readonly WantedTarget[]) {
  const wasPublished = kept.walk !== null || kept.lastWalk !== null;
  if (!kept.targets && wasPublished && wanted.length > 1)
    throw new ConfigurationError(
      `${table} has several kinds, but release 1.2.0 has not recorded which of them owns its messages. Start the source once with only ` +
        'the kind that the table had, and then add the others',
    );
  const before = kept.targets ?? [];
  const active = before.filter(({ digest }) => digest !== null);
  const targets: KeptTarget[] = before.map((one) => ({ ...one, digest: null }));
  const outdated: string[] = [];
  // We sort by name, because the order in the config must not decide which kind gets the first slot.
  for (const { aliases, isPlain, filled = [], ...target } of wanted.toSorted((a, b) => (a.kind < b.kind ? -1 : 1))) {
    const { kind } = target;
    const previous =
      before.find((one) => one.kind === kind) ??
      before.find((one) => aliases.includes(one.kind)) ??
      // The only kind of a table passes its messages on to the one that replaces it.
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
  // A column that begins with nulls on both sides needs no snapshot, because the triggers record each row that gets a value.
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

/** Assigns a version. It takes a lock that lasts until the end of the transaction. */
export const nextVersion = async (client: Database): Promise<number> =>
  (await askSource<{ version: number }>(client, 'select ingestion.next_version()::float8 as version'))[0]?.version ?? 0;

export const readDatabaseId = async (client: Database): Promise<string> =>
  (await askSource<{ id: string }>(client, `select ${RUNNING_DATABASE_ID} as id`))[0]?.id ?? '';

export async function readTargets(client: Database, namespace: string): Promise<KeptTargets> {
  const [row] = await askSource<Omit<KeptTargets, 'targets'> & { row: Partial<Pick<KeptTargets, 'targets'>> }>(client, {
    text: `select to_jsonb(t) - 'definition' as row, walk::float8, last_walk::float8 as "lastWalk", walk_requested as "isRequested"
             from ingestion.attached_tables t where namespace = $1`,
    values: [namespace],
  });
  const { walk = null, lastWalk = null, isRequested = true } = row ?? {};
  return { targets: row?.row.targets, walk, lastWalk, isRequested };
}

/**
 * Stores a plan, and begins a snapshot for its outdated targets alone, so that the handlers of other kinds do not run again. That replaces a snapshot
 * in progress, and includes its targets. Resolves with false, and changes nothing, if the database no longer matches `kept`.
 */
export async function saveTargets(
  client: Database,
  namespace: string,
  kept: KeptTargets,
  plan: TargetPlan,
): Promise<boolean> {
  if (kept.targets === undefined || isDeepStrictEqual(kept.targets, plan.targets)) return true;
  // A snapshot that is already requested covers all targets, so we do not begin another one.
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

/** SQL for whether the database still has these targets. Another process of the source may have recorded those of another config. */
export const hasTargets = (namespace: string, targets: readonly KeptTarget[]): string => `
  (select jsonb_path_query_array(targets, '$[*].digest') from ingestion.attached_tables where namespace = '${namespace}')
  = '${JSON.stringify(targets.map(({ digest }) => digest))}'::jsonb`;
