import type { TProperties } from 'typebox';
import type { Total } from '../../../db/destination/totals.ts';
import type { SourceTotals, Totals } from '../schemas.ts';

/** Fields that a plugin adds to the totals of sources. `read` returns them by the name of the source. */
export interface AddedTotals {
  fields: TProperties;
  read: (totals: readonly Total[]) => ReadonlyMap<string, object>;
}

export function shownTotals(
  totals: readonly Total[],
  nextDue: Date | undefined,
  now: Date,
  additions: readonly AddedTotals[] = [],
): Totals {
  const sources = new Map<string, SourceTotals>();
  const needed = new Map<number, number>();
  const reasons = new Map<string, number>();
  for (const { source, state, attempt, reason, messages } of totals) {
    if (state === 'deleted') continue;
    const known = sources.get(source) ?? nothingOf(source);
    known[state] += messages;
    sources.set(source, known);
    if (attempt !== null) needed.set(attempt, (needed.get(attempt) ?? 0) + messages);
    if (state === 'dead' && reason !== null) reasons.set(reason, (reasons.get(reason) ?? 0) + messages);
  }
  for (const { read } of additions)
    for (const [source, fields] of read(totals)) Object.assign(sources.get(source) ?? {}, fields);
  return {
    as_of: now.toISOString(),
    sources: [...sources.values()].sort((a, b) => (a.source < b.source ? -1 : 1)),
    waiting: {
      count: [...sources.values()].reduce((sum, { waiting }) => sum + waiting, 0),
      next_due_at: nextDue?.toISOString() ?? null,
    },
    attempts_needed: [...needed].sort(([a], [b]) => a - b).map(([attempt, messages]) => ({ attempt, messages })),
    dead_by_reason: [...reasons].sort(([a], [b]) => (a < b ? -1 : 1)).map(([reason, count]) => ({ reason, count })),
  };
}

export const nothingOf = (source: string): SourceTotals => ({ source, stored: 0, waiting: 0, dead: 0, discarded: 0 });

const FEED_SOURCES = 20;
const OTHERS = 'others';

/** Like `shownTotals`, but keeps only the largest sources and sums the rest as `others`, because messages can name any number of sources. */
export function feedTotals(
  totals: readonly Total[],
  nextDue: Date | undefined,
  now: Date,
  additions: readonly AddedTotals[],
): Totals {
  const size = ({ stored, waiting, dead, discarded }: SourceTotals) => stored + waiting + dead + discarded;
  const bySize = shownTotals(totals, nextDue, now).sources.sort((a, b) => size(b) - size(a));
  const largest = new Set(bySize.slice(0, FEED_SOURCES).map(({ source }) => source));
  const folded = totals.map((total) => (largest.has(total.source) ? total : { ...total, source: OTHERS }));
  const shown = shownTotals(folded, nextDue, now, additions);
  shown.sources.sort((a, b) => Number(a.source === OTHERS) - Number(b.source === OTHERS));
  return shown;
}
