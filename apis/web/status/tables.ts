// Combines what the sources and the destination know about each attached table.
import type { StateCount } from '../../../db/destination/by-kind.ts';
import type { Verification } from '../../../tables/verify/verifications.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { identityOf } from '../../../messages/table-names.ts';
import { isConclusive, type TableResult, unaccountedIn } from '../../../tables/verify/result.ts';
import type { SourceAnswer } from '../balance/source-apis.ts';
import { currentName, sumOf } from '../by-kind.ts';
import type { TableOverview } from './schema.ts';

export type TableFacts = Omit<TableOverview, 'verdict' | 'problems'>;

interface NamedTable {
  source: string;
  table: string;
  kind: string;
}

export interface TableReads {
  /** Maps each source that has an API to its response, or to undefined if it did not respond. */
  answers: ReadonlyMap<string, SourceAnswer | undefined>;
  /** Tables that are listed in the config or matched by a pattern. Used as a fallback when their source does not respond. */
  known: readonly NamedTable[];
  states: readonly StateCount[];
  verifications: readonly Verification<TableResult>[];
}

type Row = Pick<TableFacts, 'source' | 'table' | 'kind'>;

/** Returns one entry per table and kind. */
export function factsOfTables(reads: TableReads, kinds: Kinds): TableFacts[] {
  const listed = [...reads.answers].flatMap(([source, answer]) => (answer ? rowsOf(source, answer, reads.known) : []));
  const rows = [...listed, ...reads.known.filter(({ source }) => !reads.answers.get(source))];
  const distinct = new Map(rows.map((row) => [JSON.stringify([row.source, row.table, row.kind]), row]));
  return [...distinct].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => factsOf(row, reads, kinds));
}

function rowsOf(source: string, { tables, stopped, dropped = [] }: SourceAnswer, known: readonly NamedTable[]): Row[] {
  // A source does not report the kinds of a stopped table whose rows it cannot count. Take those kinds from the config.
  const uncounted = stopped.filter(({ table }) => !tables.some((one) => one.table === table));
  return [
    ...tables.map(({ table, kind }) => ({ source, table, kind })),
    ...dropped.flatMap(({ table, kinds }) => kinds.map((kind) => ({ source, table, kind }))),
    ...uncounted.flatMap(({ table }): Row[] => {
      const named = known.filter((one) => one.source === source && identityOf(one.table) === identityOf(table));
      return named.length > 0 ? named.map(({ kind }) => ({ source, table, kind })) : [{ source, table, kind: null }];
    }),
  ];
}

function factsOf({ source, table, kind: named }: Row, reads: TableReads, kinds: Kinds): TableFacts {
  const kind = named === null ? null : currentName(named, kinds);
  const answer = reads.answers.get(source);
  const counts = answer?.tables.find((one) => one.table === table && one.kind === named);
  const stopped = answer?.stopped.find((one) => one.table === table)?.reason;
  const snapshot = stopped === undefined ? counts?.walk : undefined;
  const working = counts ? (snapshot ? 'copying' : 'following') : answer ? 'dropped' : 'unknown';
  // Pending deletions are reported as a negative count.
  const unpublished = counts ? Math.abs(counts.unpublished) + counts.changed : null;
  const isOwn = (one: { source: string; kind: string }) =>
    one.source === source && currentName(one.kind, kinds) === kind;
  const inState = (wanted: StateCount['state']) =>
    sumOf(
      reads.states.filter((one) => one.state === wanted && isOwn(one)),
      'messages',
    );
  const verified = reads.verifications.find((one) => one.table === table && isOwn(one));
  const found = verified ? unaccountedIn(verified.result) : 0;
  return {
    source,
    table,
    kind,
    state: stopped === undefined ? working : 'stopped',
    copy: snapshot ? { ...snapshot, first: counts?.last_walk === null } : null,
    rows: counts?.rows ?? null,
    unpublished,
    lag_seconds: counts?.lag_seconds ?? (unpublished === 0 ? 0 : null),
    added: answer?.added?.filter((one) => one.table === table) ?? [],
    stored: inState('stored'),
    dead: inState('dead'),
    verified_at: verified?.endedAt.toISOString() ?? null,
    differences: found > 0 || (verified && isConclusive(verified.result)) ? found : null,
  };
}
