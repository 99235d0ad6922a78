import { DEVIATIONS, type DeviationKind } from './deviation.ts';
import type { LookResult } from './look.ts';
import type { Deviations } from './tally.ts';

/** The result of a check. */
export interface CheckResult extends LookResult {
  settled: boolean;
  looks: 1 | 2;
}

const kindsOf = (deviations: Deviations): DeviationKind[] => Object.keys(deviations) as DeviationKind[];

export const isBalanced = ({ deviations }: CheckResult): boolean => kindsOf(deviations).length === 0;

/** Formats the result as JSON, with the first `show` deviations of each kind. */
export function asJson(result: CheckResult, show: number): string {
  const deviations = Object.fromEntries(
    Object.entries(result.deviations).map(([kind, { count, kept }]) => [
      kind,
      { count, first: kept.slice(0, show).map(({ about, detail }) => ({ about, detail })) },
    ]),
  );
  const queues = Object.fromEntries(
    Object.entries(result.queues).map(([name, { ready, unacknowledged }]) => [name, { ready, unacknowledged }]),
  );
  return JSON.stringify({ balanced: isBalanced(result), ...result, queues, deviations }, undefined, 2);
}

/** Formats the result as text, with the first `show` deviations of each kind. */
export function asText(result: CheckResult, show: number): string {
  return [...countsOf(result), '', ...factsOf(result), '', ...deviationsOf(result, show)].join('\n');
}

const COLUMNS = ['rows', 'unpublished', 'in_flight', 'stored', 'waiting', 'dead', 'discarded', 'lost'] as const;

function countsOf({ sources }: CheckResult): string[] {
  const all = Object.entries(sources).map(([system, books]) => [
    system,
    ...COLUMNS.map((column) => String(books[column])),
  ]);
  if (all.length === 0) return [];
  const table = [['source', ...COLUMNS.map((column) => column.replace('_', ' '))], ...all];
  const widths = (table[0] ?? []).map((_, column) => Math.max(...table.map((row) => (row[column] ?? '').length)));
  return table.map((row) =>
    row.map((cell, at) => (at === 0 ? cell.padEnd(widths[at] ?? 0) : cell.padStart(widths[at] ?? 0))).join('  '),
  );
}

function factsOf(result: CheckResult): string[] {
  const { reasons, attempts, foreign, copiedRows } = result;
  const hasCopies = Object.keys(copiedRows).length > 0;
  const counts = (of: Record<string, number>) =>
    Object.entries(of)
      .map(([name, count]) => `${name}: ${count}`)
      .join(', ') || 'none';
  const facts: [string, string | undefined][] = [
    ...Object.entries(result.queues).map(([name, { ready, unacknowledged }]): [string, string] => [
      name,
      `${ready} ready, ${unacknowledged} unacknowledged`,
    ]),
    ['rows of copied tables', hasCopies ? counts(copiedRows) : undefined],
    ['dead letters', counts(reasons)],
    ['messages by recorded attempts', counts(attempts)],
    ['expired attempt records', some(result.expired)],
    ['attempt records still to come', some(result.notYetRecorded)],
    ['obsolete copies in dlq_queue', some(result.copies)],
    ['suspects of the crash guard', some(result.suspects)],
    [
      hasCopies ? 'copies and other messages' : 'messages without a source',
      Object.keys(foreign).length > 0 ? counts(foreign) : undefined,
    ],
    ['dlq_queue was only counted:', result.deadLettersCountedBecause],
  ];
  return facts.flatMap(([name, value]) => (value === undefined ? [] : [`${name.padEnd(30)}  ${value}`]));
}

const some = (count: number): string | undefined => (count > 0 ? String(count) : undefined);

function deviationsOf(result: CheckResult, show: number): string[] {
  const { deviations, settled, looks } = result;
  if (isBalanced(result)) return [settled ? 'Balanced, and everything has been processed.' : 'Balanced.'];
  return [
    looks === 2 ? 'NOT BALANCED, confirmed by a second check:' : 'NOT BALANCED:',
    ...kindsOf(deviations).flatMap((kind) => {
      const { count = 0, kept = [] } = deviations[kind] ?? {};
      const shown = kept.slice(0, show).map(({ about, detail }) => `  ${about}  ${detail}`);
      const rest = count > shown.length ? [`  and ${count - shown.length} more`] : [];
      return [`${kind}, ${count}: ${DEVIATIONS[kind]}`, ...shown, ...rest];
    }),
  ];
}
