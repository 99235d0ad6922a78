import { readConfigs, readSummaries } from '../../db/destination/configs.ts';
import { expireKept, type KeptSet, maskResults, readKeptSets } from '../../db/destination/messages/kept.ts';
import { type Pool, withClient } from '../../db/pool.ts';
import { hiddenIn, keptTimeIn, lastWith, versionIn } from '../../messages/config-summary.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { hashOfRules } from '../../messages/result.ts';
import { keptTimesOf } from '../../messages/retention.ts';
import type { Task } from '../../runtime/tasks.ts';
import { learnTables } from '../../tables/schema/descriptions.ts';

/** In milliseconds. A config that keeps nothing only has to clean up after an earlier one. */
const INTERVALS = { shortest: 1_000, longest: 60_000, unused: 600_000 };

/** The least that a kind without a summary keeps, in milliseconds. Its application may only be down. */
const WEEK = 7 * 24 * 3_600_000;

/** Applies the current `keep` and `hide` to kept data and results. */
export function keptTask(pool: Pool, kinds: Kinds): Task {
  const times = [...kinds.values()].flatMap((kind) => Object.values(keptTimesOf(kinds, kind)));
  const intervals = times.map((time) => (time === 0 ? INTERVALS.unused : Math.min(time / 10, INTERVALS.longest)));
  return {
    name: 'kept data and results',
    interval: Math.max(INTERVALS.shortest, Math.min(INTERVALS.unused, ...intervals)),
    warning: 'deleting expired data and results failed and will be repeated',
    async runOnce() {
      const began = performance.now();
      const sets = await readKeptSets(pool);
      if (sets.some(({ kind }) => !kinds.get(kind))) await withClient(pool, (client) => learnTables(client, kinds));
      let hasMore = false;
      for (const set of sets) {
        const kind = kinds.get(set.kind);
        const age = kind ? keptTimesOf(kinds, kind)[set.part] : await keptTimeOfOther(pool, set);
        if (age < Infinity && (await expireKept(pool, set, age))) hasMore = true;
        if (kind && set.part === 'result' && (await needsMasking(pool, kind, set.hidden)))
          hasMore = (await maskResults(pool, set, kind)) || hasMore;
      }
      return hasMore ? { nextIn: performance.now() - began, hasMore } : undefined;
    },
  };
}

/** A kind that was removed, or belongs to another application, follows the `keep` of the last consumer that had it. */
async function keptTimeOfOther(pool: Pool, { kind, part }: KeptSet): Promise<number> {
  const all = await readSummaries(pool);
  const config = lastWith(all, kind);
  const last = config && versionIn(config, { names: [kind] });
  if (last) return keptTimeIn(last, part);
  // Summaries lack the kinds that patterns create, and a removed kind may have no summary.
  return Math.max(WEEK, ...all.flatMap(({ kinds }) => kinds.map((one) => keptTimeIn(one, part))));
}

/** Spares the results of a config that hides at least as much. Otherwise, two versions would keep rewriting each other's results. */
async function needsMasking(pool: Pool, { hide = [] }: AnyKind, hash: number): Promise<boolean> {
  if (hide.length === 0) return false;
  const covers = (other: readonly string[]) =>
    hash === hashOfRules({ hide: other }) && hide.every((field) => other.includes(field));
  return !covers(hide) && !(await readConfigs(pool)).flatMap(({ kinds }) => kinds.map(hiddenIn)).some(covers);
}
