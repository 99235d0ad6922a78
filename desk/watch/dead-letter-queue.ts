// Follows a dead-letter queue while sends depend on it: how far we have read it, and whether it can have missed a death.
import type { Pool } from '../../db/pool.ts';
import { namesOf } from '../../messages/message-kind.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import type { Tally } from '../../rabbitmq/foreign/tally.ts';
import { describeOutage, type Outage, outageOf } from '../../rabbitmq/hazards/failures.ts';
import { isReplicated, type LeaderChange } from '../../rabbitmq/leaders.ts';
import { deadLetterRouteOf } from '../../rabbitmq/routing.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { Counted } from '../send/depth.ts';
import type { Exposure } from '../store/watches.ts';
import { forgetTotals, noteStopped, saveWatermark, type Watermark } from '../store/watermarks.ts';
import { changeInGap, exposedToOutage, type Gap, hasResetTotals } from './exposure.ts';
import { LONGEST_GAP, type Presence } from './presence.ts';
import { COUNT_LASTS } from './reporting.ts';
import { advance, type Candidate, confirm, NO_PROGRESS } from './watermark.ts';

/** The findings of one round of the watcher. Their times are on the database's clock. */
export interface Round {
  now: number;
  /** Converts a value of `performance.now()`. The result may be a little too early, but never too late. */
  timeOf: (at: number) => number;
  /** Undefined if the last request to the management API has failed. `lastSurvey` is the last one that has succeeded. */
  survey: Survey | undefined;
  lastSurvey: Survey | undefined;
  counts: ReadonlyMap<string, Counted>;
  presenceOf: (queue: string) => Presence;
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

/** We have stored all letters that had reached the queue by `readUntil`. The watches that were over by `endsUntil` can end. */
export type Reading = Record<'readUntil' | 'endsUntil', number>;

// These times are in milliseconds.
const SHORTEST_OUTAGE = 5_000;
/** After a gap, we wait this long for a management API that has answered before, because it has the evidence about the gap. */
const EVIDENCE_TIMEOUT = 30_000;
/** A consumer that has seen a shutdown tries to reach the broker at least this often. After a longer silence, it may have missed a crash. */
const LONGEST_RECONNECT = 15_000;
/** A broker that shuts down may still answer one consumer this long after it has disconnected another. */
const CLOSING_TIME = 1_000;

export function followDeadLetterQueue(pool: Pool, { kind, queue: own }: ReadQueue, name: string, tally: Tally) {
  const isOfPattern = own.patterns !== undefined;
  let progress = NO_PROGRESS;
  let candidates: readonly Candidate[] = [];
  /** The queues that dead-lettered to this one according to the last survey. */
  let feeders = new Set<string>();
  let knownLeaderChange: LeaderChange | undefined;

  /** A survey from before a deletion or a restart says nothing about the bindings and the totals that the queue has now. */
  const surveySinceFailure = ({ survey, presenceOf }: Round) =>
    survey && survey.takenAt > presenceOf(name).failedAt ? survey : undefined;

  /** The next queue with this name starts without bindings and totals, which would look like another loss. */
  async function forgetDeleted(): Promise<void> {
    feeders.clear();
    await forgetTotals(pool, namesOf(kind), name);
  }

  /** Finds the queues whose policy, dead-letter exchange or binding has been removed. */
  function lossesByRoute(queues: readonly string[], round: Round): Loss[] {
    const survey = surveySinceFailure(round);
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

  const lossInElection = ({ after, before }: LeaderChange, { timeOf }: Round): Loss => ({
    sends: 'all',
    startedBefore: timeOf(before),
    watchEndsAfter: timeOf(after),
    why: `the dead-letter queue ${name} was down while it changed its leader`,
  });

  /** Returns the time of the last survey if this queue is replicated. A watch that ends later must wait, because the leader may have changed since. */
  const leaderKnownUntil = ({ survey, timeOf }: Round): number =>
    survey && isReplicated(survey.queues.get(name)) ? timeOf(survey.takenAt) : Infinity;

  function totalsIn(round: Round): Watermark['totals'] {
    const survey = surveySinceFailure(round);
    const statistics = survey?.seesPollers ? survey.queues.get(name)?.statistics : undefined;
    return statistics ? { delivered: statistics.delivered, fetched: statistics.fetched } : null;
  }

  /** We notice another program's consumer late, and by then its reading has advanced our watermark. So it also exposes the finished sends. */
  const lossTo = (outage: Outage, startedBefore: number): Loss => ({
    sends: 'all',
    startedBefore,
    why: describeOutage(name, outage),
    ...(outage === 'shared' && { sparesFinished: false }),
  });

  /** Once another consumer has seen the queue again, the shutdown that we saw says nothing about a later outage. */
  function ownStopAfter({ upAt }: Watermark, { presenceOf, timeOf }: Round): number {
    const { stoppedAt, stoppedUntil } = presenceOf(name);
    return upAt < timeOf(stoppedAt) + CLOSING_TIME ? timeOf(stoppedUntil) : -Infinity;
  }

  async function gapSince(stored: Watermark, at: number, round: Round): Promise<Gap> {
    const { upSince, failedAt } = round.presenceOf(name);
    const until = Math.min(at, round.timeOf(upSince));
    const stoppedUntil = Math.max(stored.stoppedUntil, ownStopAfter(stored, round));
    return {
      from: stored.upAt,
      until,
      now: at,
      uptimes: await round.readUptimes(),
      hasFailed: round.timeOf(failedAt) > stored.upAt,
      wasShutDown: stoppedUntil > stored.upAt && until - stoppedUntil < responseTimeout(LONGEST_RECONNECT),
      shortestOutage: responseTimeout(SHORTEST_OUTAGE),
    };
  }

  function lossesInGap(gap: Gap, stored: Watermark, queues: readonly string[], round: Round): Loss[] {
    const placementOf = (queue: string) => (round.survey ?? round.lastSurvey)?.queues.get(queue) ?? {};
    const mayHave = (what: string) => `the dead-letter queue ${name} may have been ${what} while we could not watch it`;
    const losses = queues.flatMap((queue): Loss[] => {
      const exposure = exposedToOutage(gap, placementOf(name), placementOf(queue));
      const why =
        exposure?.sends === 'transient' ? 'RabbitMQ has restarted, and the letter was not persistent' : mayHave('down');
      return exposure ? [{ ...exposure, queue, why }] : [];
    });

    const totals = hasResetTotals(gap) ? null : totalsIn(round);
    const onlyPolls = isOfPattern && !round.survey?.queues.get(name)?.hasSingleActiveConsumer;
    const change = stored.totals && totals && changeInGap(stored.totals, totals, onlyPolls);
    if (change) losses.push(lossTo(change, gap.now - LONGEST_GAP));
    // Other sends get the benefit of the doubt, because each restart of our consumer would otherwise return them to the desk.
    else if (!totals && !gap.wasShutDown && gap.until - gap.from > gap.shortestOutage)
      losses.push({ sends: 'canaries', startedBefore: gap.until - gap.shortestOutage, why: mayHave('replaced') });
    return losses;
  }

  function lossInBacklog(readUntil: number, at: number, { survey }: Round): Loss | undefined {
    const { ttl = Infinity } = survey?.queues.get(name) ?? {};
    const why = `the dead-letter queue ${name} lets letters expire faster than we have read them`;
    return readUntil < at - ttl ? { sends: 'all', startedBefore: at - ttl, why } : undefined;
  }

  function outageIn({ counts, survey }: Round): Outage | undefined {
    const [queue, depth] = [survey?.queues.get(name), counts.get(name)];
    // The survey lags. A classic queue that has just answered is up, whereas a replica may answer without its majority.
    const isUp = queue?.type === 'classic' && typeof depth === 'object' && depth.at > Number(survey?.takenAt);
    return outageOf(isUp ? { ...queue, isDown: false } : queue, depth);
  }

  /** Returns the time up to which all consumers have stored the letters of this queue, as far as this count shows. */
  function readUntilAfter(ready: number | undefined, at: number, { now, timeOf, othersStoredUntil }: Round): number {
    const held = tally.held();
    // If the broker refuses to count, only an idle reader shows that the queue is empty.
    const waiting = (ready ?? (held > 0 ? Infinity : 0)) + held;
    // Only a checkpoint that this count passes is a candidate. An older watermark may rest on deliveries that have since returned.
    progress = advance({ ...progress, watermark: -Infinity }, { at, waiting, gone: tally.stored });
    const reached = { watermark: progress.watermark, reachedAt: timeOf(performance.now()) };
    const recent = candidates.filter((one) => one.reachedAt > now - COUNT_LASTS);
    const confirmed = confirm(reached.watermark > -Infinity ? [...recent, reached] : recent, othersStoredUntil);
    candidates = confirmed.candidates;
    return confirmed.watermark;
  }

  /** `queues` have open sends from this queue. `lose` must end the exposed ones before the watermark passes them. */
  return async (
    stored: Watermark,
    queues: readonly string[],
    round: Round,
    lose: (loss: Loss) => Promise<void>,
  ): Promise<Reading> => {
    const { counts, now, timeOf } = round;
    const [depth, presence] = [counts.get(name), round.presenceOf(name)];
    const ownStop = ownStopAfter(stored, round);
    const reading = (readUntil: number) => ({ readUntil, endsUntil: Math.min(readUntil, leaderKnownUntil(round)) });
    const unchanged = reading(stored.readUntil);
    const loseUnlessSpared = (loss: Loss) => lose({ sparesFinished: true, watchEndsAfter: stored.readUntil, ...loss });

    const leaderChange = round.survey?.queues.get(name)?.leaderChange;
    if (leaderChange && leaderChange !== knownLeaderChange) {
      await loseUnlessSpared(lossInElection(leaderChange, round));
      knownLeaderChange = leaderChange;
    }

    const outage = outageIn(round);
    if (outage) {
      await loseUnlessSpared(lossTo(outage, now));
      if (outage === 'missing') await forgetDeleted();
      // The outage cannot affect the sends that are still open, so they need not wait for its end.
      return { ...unchanged, endsUntil: now };
    }
    if (typeof depth === 'string' || !counts.has(name) || depth?.ready === Infinity) {
      if (ownStop > stored.upAt) await noteStopped(pool, namesOf(kind), name, ownStop);
      return unchanged;
    }

    const at = depth ? timeOf(depth.at) : now;
    const readUntil = Math.max(stored.readUntil, readUntilAfter(depth?.ready, at, round));
    const losses = [lossInBacklog(stored.readUntil, at, round)];
    let totals = totalsIn(round) ?? stored.totals;
    // A count between two rounds may have found a deletion.
    if (timeOf(presence.missingAt) > stored.upAt) losses.push(lossTo('missing', timeOf(presence.missingAt)));

    // Our own failure leaves no gap if another consumer has seen the queue meanwhile.
    if (at - stored.upAt > LONGEST_GAP || Math.max(stored.stoppedUntil, ownStop) > stored.upAt) {
      // The stored totals may come from another consumer's survey. If ours is older, its lower totals would look like a deletion.
      const survey = await round.surveyAfter(Math.max(stored.upAt, timeOf(presence.failedAt)));
      const gap = await gapSince(stored, at, round);
      const isUnexplained = gap.until - gap.from > LONGEST_GAP && gap.hasFailed;
      if (isUnexplained && !survey && round.lastSurvey && now - gap.until < EVIDENCE_TIMEOUT) return unchanged;
      losses.push(...lossesInGap(gap, stored, queues, { ...round, survey }));
      totals = totalsIn({ ...round, survey }) ?? (hasResetTotals(gap) ? null : stored.totals);
    }
    for (const loss of [...losses, ...lossesByRoute(queues, round)]) if (loss) await loseUnlessSpared(loss);
    await saveWatermark(pool, namesOf(kind), name, { upAt: at, readUntil, totals });
    return reading(readUntil);
  };
}
