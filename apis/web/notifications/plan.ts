// Compares the current problems with those already tracked for a channel, and queues notifications about the changes.
import { isDeepStrictEqual } from 'node:util';
import type { ConfiguredChannel } from '../../../messages/channels.ts';
import { findRegressions, reviewRedrives } from '../../../desk/store/fixed-causes.ts';
import { findQueuesOfCauses } from '../../../desk/store/queue-counts.ts';
import { readVirtualHostNames } from '../../../desk/store/origins.ts';
import {
  beginCheck,
  type CauseCount,
  countCauses,
  endCheck,
  readTracked,
} from '../../../db/destination/notifications/problems.ts';
import { inTransaction, type Pool, type PoolClient } from '../../../db/pool.ts';
import { isForeign, type Kinds, namesOfForeign } from '../../../messages/message-kind.ts';
import { byKind, sumOf } from '../by-kind.ts';
import { decide, OTHER_CAUSES, type Timing, type Tracked } from './decide.ts';
import { withLettersLeft } from './left.ts';
import type { Absence } from '../status/rule.ts';
import { namesWanted, readScope } from './scope.ts';
import type { HealthCheck, StoredProblem } from './select.ts';

/** Stop queuing notifications once this many are pending. When the channel recovers, it is notified of any problems that are still open. */
export const MAX_WAITING = 10;
/** Caps the number of kinds in a digest, because publishers can send arbitrary kind names. */
const MAX_KINDS = 50;

/** Queues the notifications that are due for a channel, unless it was already checked within the last `interval` milliseconds. */
export async function planNotifications(
  { pool, kinds }: { pool: Pool; kinds: Kinds },
  channel: Pick<ConfiguredChannel, 'name' | 'kinds' | 'queues'>,
  health: HealthCheck,
  { interval, ...timing }: Timing & { interval: number },
): Promise<void> {
  if (namesOfForeign(kinds).length > 0) await reviewRedrives(pool);
  await inTransaction(pool, async (client) => {
    const check = await beginCheck(client, channel.name, interval);
    if (!check) return;
    if (check.waiting >= MAX_WAITING) return endCheck(client, channel.name, {});

    const { queues, narrow } = await readScope(client, kinds, channel.queues);
    const wanted = channel.kinds && namesWanted(channel.kinds, kinds, await readVirtualHostNames(client));
    const isWanted = (problem: StoredProblem) =>
      !wanted || problem.kinds.length === 0 || problem.kinds.some((kind) => wanted.includes(kind));
    const absenceOf = (problem: StoredProblem): Absence => {
      // Never report the "other causes" total as resolved: it also disappears when those causes start being tracked individually.
      if (!isWanted(problem) || problem.key === OTHER_CAUSES) return 'unwatched';
      if (problem.type === 'dead_letters') return 'over';
      return narrow(problem) ? health.absenceOf(problem) : 'unwatched';
    };
    const states = await readTracked<Tracked>(client, channel.name);
    const before = new Map(states.map((state) => [state.problem.key, state]));
    const tracked = states.flatMap(({ problem }) => causeKeyOf(problem) ?? []);
    const { counts, deathsUntil } = await countCauses(client, channel.name, { kinds: wanted, queues, tracked });
    const digests = counts.map((count) => digestOf(count, kinds));
    const found = [
      ...(await withRegressions(client, digests, before, { queues, kinds: wanted })),
      // outage.ts reports the destination's own problems.
      ...health.found
        .flatMap(({ problem }) => narrow(problem) ?? [])
        .filter((problem) => isWanted(problem) && problem.type !== 'destination_unwritable')
        .map((problem) => ({ problem })),
    ];
    const { after, notifications } = decide(before, { ...check, found, absenceOf }, timing);
    const isReportedNow = ({ problem, reportedAt }: Tracked) =>
      reportedAt === check.now && problem.kinds.some((kind) => isForeign(kinds, kind));
    for (const one of await withQueues(client, [...after.values()].filter(isReportedNow), queues))
      after.set(one.problem.key, one);
    const ended = [...after.values()].filter(({ problem, isOpen }) => !isOpen && before.get(problem.key)?.isOpen);
    await endCheck(client, channel.name, {
      deathsUntil,
      changed: [...after].flatMap(([key, state]) => (isDeepStrictEqual(state, before.get(key)) ? [] : state)),
      removed: [...before.keys()].filter((key) => !after.has(key)),
      notifications: await withLettersLeft(client, notifications, ended, namesOfForeign(kinds)),
    });
  });
}

const causeKeyOf = (problem: StoredProblem): string | null =>
  problem.type === 'dead_letters' ? problem.cause_key : null;

/** Adds the regressions to the digests that may have new letters. */
async function withRegressions(
  client: PoolClient,
  digests: readonly ReturnType<typeof digestOf>[],
  before: ReadonlyMap<string, Tracked>,
  scope: Parameters<typeof findRegressions>[2],
) {
  const grown = digests.filter(({ problem, recent }) => {
    const tracked = before.get(problem.key);
    return recent > 0 || tracked?.goneSince !== null || problem.count > (tracked.problem.count ?? 0);
  });
  const all = await findRegressions(
    client,
    grown.flatMap(({ problem }) => problem.cause_key ?? []),
    scope,
  );
  return digests.map((digest) => ({
    ...digest,
    regressions: all
      .filter(({ causeKey }) => causeKey === digest.problem.cause_key)
      .map(({ queue, redrivenAt }) => ({ queue, redriven_at: redrivenAt.toISOString() })),
  }));
}

/** Adds the queues of the digests that we report now. When one is over, it has no letters from which we could learn them. */
async function withQueues(client: PoolClient, reported: readonly Tracked[], queues: readonly string[] | undefined) {
  const found = await findQueuesOfCauses(
    client,
    reported.flatMap(({ problem }) => causeKeyOf(problem) ?? []),
    queues,
  );
  return reported.flatMap((tracked) => {
    const own = found.get(causeKeyOf(tracked.problem) ?? '');
    return own ? { ...tracked, diedIn: [...new Set([...(tracked.diedIn ?? []), ...own])] } : [];
  });
}

function digestOf({ causeKey, causes, reason, recent, returned, kinds: stored }: CauseCount, kinds: Kinds) {
  const largest = byKind(stored, kinds)
    .map(([kind, own]) => ({ kind, count: sumOf(own, 'count') }))
    .toSorted((a, b) => b.count - a.count || a.kind.localeCompare(b.kind))
    .slice(0, MAX_KINDS);
  const problem: StoredProblem & { type: 'dead_letters' } = {
    type: 'dead_letters',
    key: causeKey === null ? OTHER_CAUSES : `dead_letters:${causeKey}`,
    kinds: largest.map(({ kind }) => kind),
    cause_key: causeKey,
    causes,
    reason,
    count: sumOf(stored, 'count'),
    by_kind: largest,
  };
  return { problem, recent, returned };
}
