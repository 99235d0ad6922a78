// Follows a dead-letter queue while sends depend on it: how far we have read it, and whether it can have missed a death.
import { forgetTotals, saveWatermark, READER_TIMEOUT, type Watermark } from '../store/watermarks.ts';
import type { Exposure } from '../store/watches.ts';
import type { Pool } from '../../db/pool.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { describeOutage, outageOf } from '../../rabbitmq/hazards/failures.ts';
import { deadLetterRouteOf } from '../../rabbitmq/routing.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import type { Tally } from '../../rabbitmq/foreign/tally.ts';
import type { Counted } from '../send/depth.ts';
import { advance, type Candidate, changeInGap, confirm, NO_PROGRESS, upSince } from './watermark.ts';

/** The findings of one round of the watcher. Their times are on the database's clock. */
export interface Round {
  now: number;
  /** Converts a value of `performance.now()`. The result may be a little too early, but never too late. */
  timeOf: (at: number) => number;
  survey: Survey | undefined;
  counts: ReadonlyMap<string, Counted>;
  /** Unlike the other times, this is a value of `performance.now()`. */
  lastMissingAt: (queue: string) => number;
  othersStoredUntil: number;
  readUptimes: () => Promise<ReadonlyMap<string, number>>;
  /** Resolves with a survey that began after this time, or with undefined if the management API does not answer. */
  surveyAfter: (time: number) => Promise<Survey | undefined>;
}

/** These sends may have died without our knowledge. */
export interface Loss extends Exposure {
  why: string;
  /** Set if only the sends to this queue are affected. */
  queue?: string;
}

/** After a longer gap than this many milliseconds, we need evidence that the queue was up. */
const LONGEST_GAP = 3_000;
const SHORTEST_OUTAGE = 5_000;

export function followDeadLetterQueue(pool: Pool, { kind, queue: own }: ReadQueue, name: string, tally: Tally) {
  const isOfPattern = own.patterns !== undefined;
  let progress = NO_PROGRESS;
  let candidates: readonly Candidate[] = [];
  /** When the last round began in which we could not count the queue. */
  let failedAt = -Infinity;
  /** The queues that dead-lettered to this one according to the last survey. */
  let feeders = new Set<string>();

  /** A survey from before a deletion says nothing about the bindings and the totals of the queue that has this name now. */
  const surveySinceDeletion = ({ survey, lastMissingAt }: Round) =>
    survey && survey.takenAt > lastMissingAt(name) ? survey : undefined;

  /** The next queue with this name starts without bindings and totals, which would look like another loss. */
  async function forgetDeleted(): Promise<void> {
    feeders.clear();
    await forgetTotals(pool, namesOf(kind), name);
  }

  /** Finds the queues whose policy, dead-letter exchange or binding has been removed. */
  function lossesByRoute(queues: readonly string[], round: Round): Loss[] {
    const survey = surveySinceDeletion(round);
    if (!survey) return [];
    const routeOf = (queue: string) => {
      const found = survey.queues.get(queue);
      return found && !found.isDown ? deadLetterRouteOf(survey, found, {}) : 'unknown';
    };
    const routes = queues.map((queue) => ({ queue, route: routeOf(queue) }));
    const cut = routes.filter(({ queue, route }) => feeders.has(queue) && route !== 'unknown' && !route.includes(name));
    feeders = new Set(routes.flatMap(({ queue, route }) => (route !== 'unknown' && route.includes(name) ? queue : [])));
    return cut.map(({ queue }) => ({
      queue,
      sends: 'all',
      startedBefore: round.now,
      why: `queue ${queue} stopped dead-lettering to ${name}`,
    }));
  }

  function totalsIn(round: Round): Watermark['totals'] {
    const survey = surveySinceDeletion(round);
    const statistics = survey?.seesPollers ? survey.queues.get(name)?.statistics : undefined;
    return statistics ? { delivered: statistics.delivered, fetched: statistics.fetched } : null;
  }

  /** Our own failure is no gap if another consumer has seen the queue since. */
  const hasGap = ({ upAt }: Watermark, at: number) => failedAt > upAt || at - upAt > LONGEST_GAP;

  async function lossesInGap(stored: Watermark, at: number, queues: readonly string[], round: Round): Promise<Loss[]> {
    if (!hasGap(stored, at)) return [];
    const nodesOf = (queue: string) => round.survey?.queues.get(queue)?.nodes ?? [];
    const shortestOutage = responseTimeout(SHORTEST_OUTAGE);
    const since = upSince({
      ...{
        at,
        hasFailed: failedAt > stored.upAt,
        shortestOutage,
        nodes: nodesOf(name),
        serviceNodes: queues.map(nodesOf),
      },
      uptimes: await round.readUptimes(),
    });
    const losses: Loss[] = [];
    const mayHave = (what: string) => `the dead-letter queue ${name} may have been ${what} while we could not watch it`;
    if (since > stored.upAt) losses.push({ sends: 'all', startedBefore: since, why: mayHave('down') });

    const totals = totalsIn(round);
    const onlyPolls = isOfPattern && !round.survey?.queues.get(name)?.hasSingleActiveConsumer;
    const change = stored.totals && totals && changeInGap(stored.totals, totals, onlyPolls);
    if (change) losses.push({ sends: 'all', startedBefore: at - LONGEST_GAP, why: describeOutage(name, change) });
    // Other sends get the benefit of the doubt, because each restart would otherwise return them to the desk.
    else if (!totals && at - stored.upAt > shortestOutage)
      losses.push({ sends: 'canaries', startedBefore: at - shortestOutage, why: mayHave('replaced') });
    return losses;
  }

  function lossInBacklog(readUntil: number, at: number, { survey }: Round): Loss | undefined {
    const { ttl = Infinity } = survey?.queues.get(name) ?? {};
    const why = `the dead-letter queue ${name} lets letters expire faster than we have read them`;
    return readUntil < at - ttl ? { sends: 'all', startedBefore: at - ttl, why } : undefined;
  }

  /** `queues` have open sends from this queue. `lose` must end the exposed ones before the watermark passes them. */
  return async (stored: Watermark, queues: readonly string[], round: Round, lose: (loss: Loss) => Promise<void>) => {
    const { counts, survey, now, timeOf } = round;
    const depth = counts.get(name);
    const outage = outageOf(survey?.queues.get(name), depth);
    if (outage) await lose({ sends: 'all', startedBefore: now, why: describeOutage(name, outage) });
    if (outage === 'missing') await forgetDeleted();
    if (outage || typeof depth === 'string' || !counts.has(name) || depth?.ready === Infinity) {
      // A slow answer is more often a busy broker than one without a leader.
      if (!counts.has(name) || outage !== undefined) failedAt = now;
      return stored.readUntil;
    }

    const at = depth ? timeOf(depth.at) : now;
    const held = tally.held();
    // If the broker refuses to count, only an idle reader shows that the queue is empty.
    const ready = depth?.ready ?? (held > 0 ? Infinity : 0);
    progress = advance(progress, { at, waiting: ready + held, gone: tally.stored });
    const reachedAt = timeOf(performance.now());
    // A reader that has timed out since may have returned its deliveries to the queue.
    const recent = candidates.filter((one) => one.reachedAt > now - READER_TIMEOUT / 2);
    const confirmed = confirm([...recent, { watermark: progress.watermark, reachedAt }], round.othersStoredUntil);
    candidates = confirmed.candidates;
    const readUntil = Math.max(stored.readUntil, confirmed.watermark);

    // The stored totals may come from another consumer's survey. If ours is older, its lower totals would look like a deletion.
    const current = hasGap(stored, at) && survey ? { ...round, survey: await round.surveyAfter(stored.upAt) } : round;
    const losses = [
      ...(await lossesInGap(stored, at, queues, current)),
      lossInBacklog(stored.readUntil, at, round),
      ...lossesByRoute(queues, round),
    ];
    for (const loss of losses) if (loss) await lose(loss);
    await saveWatermark(pool, namesOf(kind), name, { upAt: at, readUntil, totals: totalsIn(current) ?? stored.totals });
    failedAt = -Infinity;
    return readUntil;
  };
}
