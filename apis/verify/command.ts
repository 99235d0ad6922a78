import { ConfigurationError } from '../../runtime/configuration.ts';
import type { Target } from '../../tables/verify/comparison.ts';
import { openDestination, withSources } from './connections.ts';
import {
  type Difference,
  differencesIn,
  emptyResult,
  labelOf,
  type Project,
  type TableResult,
} from '../../tables/verify/result.ts';
import { findTargets } from './targets.ts';
import { createVerifier, type Verifier } from '../../tables/verify/verifier.ts';

/** Names the table that a result is about. */
export interface OfTable {
  /** The name of the source. */
  source: string;
  /** Null if the source could not list its tables. */
  table: string | null;
  /** A table has one result for each of its kinds. Null if the source could not open the table. */
  kind: string | null;
  /** A display name made up of the source and table, plus the kind if the table feeds several kinds. */
  label: string;
}

/** The options of {@link verify}. */
export interface VerifyOptions {
  /**
   * The sources or tables to compare, such as `public.invoices`, `invoices` or `billing:invoices`.
   * @defaultValue all tables
   */
  tables?: readonly string[];
  /**
   * Publishes the differing rows again, waits for them, and compares again. The source and a consumer must be running. With
   * `deletes: 'follow'`, this deletes extra rows in the destination, even if another program has inserted them.
   * @defaultValue `false`
   */
  repair?: boolean;
  /** Called for each differing row that is found before a repair. `columns` is empty if the differing columns are not known. */
  onDifference?: (difference: OfTable & Difference) => void;
  /** Called as the comparison of a table advances, with the `rows` that are done `of` the expected number. */
  onProgress?: (progress: OfTable & { rows: number; of: number; isRepairing: boolean }) => void;
}

/** What {@link verify} has found. */
export interface VerifyReport {
  /** True if all tables were compared and no differences remain. */
  equal: boolean;
  /** The command's exit code: 1 if differences remain, otherwise 2 if a comparison was incomplete, and otherwise 0. */
  code: number;
  /**
   * One result for each table and kind. It has the fields of {@link OfTable} and these:
   *
   * - `rows`: how many rows of the source were compared. `compared` is `values` for a copy, and `versions` for a handler.
   * - `missing`, `different` and `surplus`: the differences. `dead` counts those that are dead letters, and `examples` lists the first ones.
   * - `kept`, `overruled` and `in_flight`: rows that do not count as differences, because of `deletes: 'keep'`, an operator's edit or discard,
   *   or a change that is on its way.
   * - `waited_for`: why it is not known whether the rows in flight will arrive, or null.
   * - `problem`: why the comparison did not finish, or null.
   * - `after_repair`: the same counts from the last comparison, or null if nothing was repaired.
   */
  tables: (OfTable & TableResult & { after_repair: TableResult | null })[];
}

/** The command stops waiting for a source or lane after this many milliseconds without progress. */
const TIMEOUT = 20_000;
/** The maximum number of repair rounds. One repair can reveal more differences, for example through destination triggers. */
const REPAIRS = 3;

/** Compares source tables with the destination. Rejects if the settings or names are invalid, or if the destination is unavailable. */
export function runVerify(
  env: NodeJS.ProcessEnv,
  config: Project,
  options: VerifyOptions = {},
  timeout = TIMEOUT,
): Promise<VerifyReport> {
  return withSources(env, config, async (opened) => {
    const destination = await openDestination(env, config, opened);
    const { targets, failures } = await findTargets(opened.sources, config, options.tables ?? []);
    if (targets.length + failures.length === 0)
      throw new ConfigurationError(
        'There is nothing to compare: no source in the config or in SOURCE_API_URLS has a table',
      );
    const nameOf = ({ system, table }: Target): OfTable => {
      const own = targets.flatMap((other) => (other.system === system ? other.table : []));
      return {
        source: system,
        table: table.table,
        kind: table.kind || null,
        label: `${system} ${labelOf(table, own)}`,
      };
    };
    let isRepairing = false;
    const verifier = createVerifier({
      ...destination,
      timeout,
      onStep: (target, { rows }) =>
        options.onProgress?.({ ...nameOf(target), rows, of: Math.max(rows, target.table.rows), isRepairing }),
    });
    const found = new Map<Target, TableResult>();
    for (const target of targets) {
      const of = nameOf(target);
      const onDifference = (difference: Difference) => options.onDifference?.({ ...of, ...difference });
      found.set(target, await verifier.verify(target, { repairs: options.repair ?? false, onDifference }));
    }
    isRepairing = true;
    const repaired = options.repair ? await finishRepair(verifier, found) : undefined;
    const tables: VerifyReport['tables'] = [];
    for (const [target, result] of found)
      tables.push({ ...nameOf(target), ...result, after_repair: repaired?.get(target) ?? null });
    for (const { source, problem } of failures)
      tables.push({ source, table: null, kind: null, label: source, ...emptyResult(), problem, after_repair: null });
    return reportOf(tables);
  });
}

/** Waits for the requested repairs and compares again. Resolves with each repaired table's final result. */
async function finishRepair(
  verifier: Verifier,
  found: ReadonlyMap<Target, TableResult>,
): Promise<Map<Target, TableResult>> {
  const latest = new Map([...found].filter(([, result]) => differencesIn(result) > 0));
  let open = [...latest];
  for (let round = 1; round <= REPAIRS && open.length > 0; round += 1) {
    const reasons = await verifier.awaitProcessed(open.map(([target]) => target));
    const next: typeof open = [];
    for (const [target, before] of open) {
      const reason = reasons.get(target);
      if (reason !== undefined) {
        latest.set(target, { ...before, problem: `the repair has not finished, because ${reason}` });
        continue;
      }
      const result = await verifier.verify(target);
      latest.set(target, result);
      // Stop if the number of differences has not changed, because another repair would not help.
      if (round === REPAIRS || differencesIn(result) === 0 || differencesIn(result) === differencesIn(before)) continue;
      next.push([target, await verifier.verify(target, { repairs: true })]);
    }
    open = next;
  }
  return latest;
}

function reportOf(tables: VerifyReport['tables']): VerifyReport {
  const results = tables.map((table) => table.after_repair ?? table);
  const isComplete = results.every(({ problem }) => problem === null);
  const isDifferent = results.some((result) => differencesIn(result) > 0);
  return { equal: isComplete && !isDifferent, code: isDifferent ? 1 : isComplete ? 0 : 2, tables };
}
