import { requireBroker } from '../../config/broker.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { CodedError } from '../../runtime/errors.ts';
import type { Target } from '../../tables/verify/comparison.ts';
import { openDestination, type Sources, withSources } from './connections.ts';
import { createFlow } from '../../tables/verify/flow.ts';
import type { Project } from '../../tables/verify/result.ts';
import { findTargets } from './targets.ts';

/** A key value. For a composite key, pass a list, which may omit trailing columns. */
type Bound = string | number | bigint | readonly (string | number | bigint)[];

/** The options of {@link republish}. */
export interface RepublishOptions {
  /** The name of a table, such as `public.invoices` or `invoices`. */
  table: string;
  /** The name of the source. It is required if several sources have a table with this name. */
  source?: string;
  /** The kind that `rerun` and `wait` apply to. `rerun` requires it if the table has several kinds. */
  kind?: string;
  /**
   * The first key to publish. For a composite key, pass a list, which may omit trailing columns.
   * @defaultValue the first row
   */
  from?: Bound;
  /**
   * The last key to publish, in the same form as `from`.
   * @defaultValue the last row
   */
  to?: Bound;
  /**
   * Also processes unchanged rows: handlers run again, and copies are rewritten. A rerun retries dead letters and replaces the edits of
   * operators, but skips discarded messages. It deletes nothing, and does not call `onDelete`. A pending rerun of a range is dropped
   * if a migration changes the type of the key, unless it only widens an integer.
   * @defaultValue `false`
   */
  rerun?: boolean;
  /**
   * Waits until the rows have been processed, or until nothing has moved for a minute.
   * @defaultValue `false`
   */
  wait?: boolean;
  /** With `wait`, reports how many rows have been published so far. */
  onProgress?: (progress: { rows: number; of: number }) => void;
}

/** What {@link republish} has requested. */
export interface RepublishReport {
  /** The name of the source. */
  source: string;
  /** The full name of the table. */
  table: string;
  /** The requested kind, or all of the table's kinds if none was specified. */
  kinds: string[];
  /** The number of rows to republish. For a whole table, this is an estimate. */
  rows: number;
  /** Only set with `wait`. Null if all rows were processed, and otherwise the reason why not. The source continues to publish them. */
  waited_for?: string | null;
  /** Only set with `wait`. The total number of dead letters for this source and these kinds, including those from before the request. */
  dead?: number;
}

/** Stop waiting after this many milliseconds without progress. Leaves time for the slow row count that follows a snapshot. */
const TIMEOUT = 60_000;

/** Asks a source to republish a table. The request is stored in the source database, so the source does not have to be running. */
export function runRepublish(
  env: NodeJS.ProcessEnv,
  project: Project,
  options: RepublishOptions,
  timeout = TIMEOUT,
): Promise<RepublishReport> {
  const { kind, from = [], to = [], rerun = false, wait = false } = options;
  return withSources(env, project, async (opened) => {
    requireBroker(project.kinds, 'republish');
    // Waiting needs the destination. Connect before storing the request, so that a connection error does not leave the request behind.
    const flow = wait && createFlow({ ...(await openDestination(env, project, opened)), timeout });
    const targets = await chooseTargets(opened.sources, project, options);
    const [target] = targets;
    const { table } = target.table;
    const range = { from: [from].flat().map(String), to: [to].flat().map(String) };
    const { rows } = await target.source.republish({ table, ...(kind !== undefined && { kind }), ...range, rerun });
    const report = { source: target.system, table, kinds: targets.map((one) => one.table.kind), rows };
    if (!flow) return report;

    const isWhole = range.from.length + range.to.length === 0;
    const reason =
      (await flow.awaitPublished(target, ({ entries, snapshot }) => {
        const done = isWhole ? (snapshot ?? rows) : Math.max(0, rows - entries);
        options.onProgress?.({ rows: done, of: Math.max(done, rows) });
      })) ?? [...(await flow.awaitProcessed(targets)).values()].find(Boolean);
    let dead = 0;
    for (const one of targets) dead += await flow.countDead(one);
    return { ...report, waited_for: reason ?? null, dead };
  });
}

/** Resolves with one target per selected kind, all for the same source and table. */
async function chooseTargets(
  sources: Sources,
  project: Project,
  { table, source, kind }: RepublishOptions,
): Promise<[Target, ...Target[]]> {
  const names = [...sources.keys()].join(', ');
  if (source !== undefined && !sources.has(source))
    throw new ConfigurationError(`There is no source ${source}. The sources are: ${names}`);
  const asked = new Map([...sources].filter(([name]) => name === (source ?? name)));
  const { targets, failures } = await findTargets(asked, project, [asked.has(table) ? `public.${table}` : table]);
  const [first] = targets;
  const [failure] = failures;
  if (failure || !first)
    throw new CodedError(
      'REPUBLISH_FAILED',
      `Source ${failure?.source ?? ''} may have ${table}, but cannot be asked: ${failure?.problem ?? ''}${first ? `. To use ${first.system}, name it as the source` : ''}`,
    );
  const owners = new Set(targets.map(({ system }) => system));
  if (owners.size > 1)
    throw new ConfigurationError(`Several sources have a table ${table}. Name one of them: ${[...owners].join(', ')}`);
  if (first.table.problem !== null)
    throw new CodedError('REPUBLISH_FAILED', `${first.table.table} is stopped: ${first.table.problem}`);
  const isOfPlugin = project.kinds.get(first.table.kind)?.plugins?.some((plugin) => plugin.source);
  if (isOfPlugin && !project.sources[first.system]?.attached)
    throw new ConfigurationError(
      `Source ${first.system} has no attached tables. To publish its rows again, call POST /v0/process/clear of its API`,
    );
  // An unknown kind needs no check here, because the source rejects it.
  const chosen = targets.find((one) => one.table.kind === kind);
  return chosen ? [chosen] : [first, ...targets.slice(1)];
}
