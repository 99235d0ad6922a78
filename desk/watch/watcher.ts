// Ends the sends of a kind on evidence: their queue has delivered them, the `watch` time has passed, and we have read their dead-letter
// queue up to then. Each consumer of the kind runs this task. They need no lock, because each statement only acts on what its caller has seen.
import type { DeskContext } from '../context.ts';
import { noteWaitForQueue } from '../store/sends.ts';
import { AT_ONCE, endWatches, markDelivered, markFinished, type OpenWatch, readOpenWatches } from '../store/watches.ts';
import { NO_WATERMARK, readWatermarks } from '../store/watermarks.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { readUptimes } from '../../rabbitmq/uptimes.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import { managementOfQueue, surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import type { Tallies } from '../../rabbitmq/foreign/tally.ts';
import { reportNotSeenAgain } from '../events.ts';
import { mayHaveExpired } from '../send/timing.ts';
import { createCounting } from './counting.ts';
import { followDeadLetterQueue, type Reading, type Round } from './dead-letter-queue.ts';
import { FAIR_CHANCE, overdueAt, overdueSends, patientUntil } from './exposure.ts';
import { createFinishedRecorder } from './finished.ts';
import { createReporter } from './reporting.ts';
import { deliveredUntil, finishedUntil, observe, type ServiceProgress, UNOBSERVED } from './service.ts';
import { createStatisticsReader } from './statistics.ts';
import { createGiveUp } from './unknown.ts';
import { waitsOf } from './waits.ts';

/** The pauses between two rounds with and without open sends, and how long a shutdown waits for the database. In milliseconds. */
const INTERVAL = 400;
const IDLE_INTERVAL = 1_000;
const LEAVE_TIMEOUT = 1_000;
/** How long a survey is reused while a send is about to change its state, and how long a round waits for its first survey. */
const BUSY_SURVEY = 2_000;
const FIRST_SURVEY = 10_000;
/** A watch is about to end if it has fewer than this many milliseconds left. */
const SOON = 10_000;
/** How often we count a queue that has delivered all our letters, in milliseconds. These counts only serve to see it idle. */
const IDLE_CHECK = 3_000;

export function watcherOf(read: ReadQueue, tallies: Tallies, context: DeskContext): Task {
  const { kind, queue: own } = read;
  const { pool } = context;
  const { rabbitmq } = context.configuration;
  const duration = kind.sendsBack?.watch ?? 0;
  const surveyor = surveyorOf(rabbitmq, own, rabbitmq);
  const management = managementOfQueue(own, rabbitmq);
  const counting = createCounting(read, rabbitmq, pool);
  const statisticsReader = createStatisticsReader(management);
  const giveUp = createGiveUp(kind, context);
  const recordFinished = createFinishedRecorder(pool);
  const reporter = createReporter(pool, kind.name, tallies);
  let deadLetterQueues = new Map<string, ReturnType<typeof followDeadLetterQueue>>();
  let services = new Map<string, ServiceProgress>();
  /** For each watch, the earliest time at which this process may give up on its overdue sends. */
  let givesUpFrom = new Map<string, number>();
  let lastRoundAt = -Infinity;
  /** The operations for which this process has noted a wait, each with its queue. */
  let noted = new Map<string, string>();

  /** A slow management API must not interrupt the counts, so only the first round waits for it. */
  async function currentSurvey(watches: readonly OpenWatch[], now: number) {
    const isBusy = watches.some(
      ({ queued, delivered, watching }) => queued ?? delivered ?? Number(watching?.time) < now + SOON,
    );
    const reading = surveyor.read(undefined, isBusy ? BUSY_SURVEY : undefined);
    const isFirst = services.size + deadLetterQueues.size === 0;
    await inTime(reading, isFirst ? FIRST_SURVEY : 0);
    const { survey, error } = surveyor.last();
    return { survey: error === undefined ? survey : undefined, lastSurvey: survey };
  }

  async function surveySince(since: number) {
    const view = await inTime(surveyor.read(since), FIRST_SURVEY);
    return view?.error === undefined ? view?.survey : undefined;
  }

  function observeService(queue: string, { counts, survey, now, timeOf }: Round): ServiceProgress {
    const before = services.get(queue) ?? UNOBSERVED;
    const depth = counts.get(queue);
    if (!counts.has(queue) || typeof depth === 'string' || depth?.ready === Infinity) return before;
    const found = survey && statisticsReader.of(queue, survey);
    const statistics = survey &&
      found && {
        at: timeOf(found.takenAt),
        isEmpty: found.ready + found.unacknowledged === 0,
        reductions: found.reductions,
        showsEachReport: Number(found.reductions) > 0 && !counting.isRefused(queue),
        totals: survey.seesPollers
          ? { delivered: found.delivered + found.fetched - (found.redelivered ?? 0), finished: found.finished }
          : undefined,
      };
    // If the broker refuses to count the queue, only the `watch` time can cover its backlog.
    return observe(before, {
      at: depth ? timeOf(depth.at) : now,
      ready: depth?.ready ?? 0,
      consumers: depth?.consumers ?? 1,
      statistics,
    });
  }

  /** Resolves with the number of letters that now count as stored. */
  async function end(watch: OpenWatch, watermark: number): Promise<number> {
    const stored = await endWatches(pool, watch, watermark);
    reportNotSeenAgain(context, kind, stored);
    return stored.length;
  }

  /** Resolves with the largest number of sends that one statement has changed. */
  async function advanceSends(watch: OpenWatch, watermark: number, { counts, now }: Round): Promise<number> {
    const { queue, queued, delivered, watching } = watch;
    const [service = UNOBSERVED, depth] = [services.get(queue), counts.get(queue)];
    const changed = [0];
    if (queued) {
      if (queued.time < service.purgedAt)
        await giveUp(
          watch,
          { sends: 'queued', startedBefore: service.purgedAt },
          `queue ${queue} was emptied without a delivery`,
        );
      const until = deliveredUntil(service);
      if (queued.time <= until) changed.push(await markDelivered(pool, watch, until, duration));
      if (queued.mayExpire) await giveUp(watch, { sends: 'expired', startedBefore: now }, mayHaveExpired(queue));
      if (depth === 'missing')
        await giveUp(
          watch,
          { sends: 'queued', startedBefore: now },
          `queue ${queue} was deleted, possibly with the letter`,
        );
    }
    if (delivered) changed.push(await markFinished(pool, watch, finishedUntil(service, duration), duration));
    if (watching && watching.time <= watermark) changed.push(await end(watch, watermark));
    return Math.max(...changed);
  }

  /** Call this after the round has acted on its evidence. */
  async function endOverdue(watches: readonly OpenWatch[], now: number): Promise<void> {
    const before = now - lastRoundAt < FAIR_CHANCE ? givesUpFrom : undefined;
    givesUpFrom = new Map<string, number>();
    lastRoundAt = now;
    for (const watch of watches) {
      const from = before?.get(watch.ids.join()) ?? patientUntil(watch, duration, now);
      givesUpFrom.set(watch.ids.join(), from);
      if (now >= Math.max(from, overdueAt(watch, duration)))
        await giveUp(
          watch,
          overdueSends(duration, now),
          'we could not find out within a day whether it has failed again',
        );
    }
  }

  async function noteWaits(watches: readonly OpenWatch[], round?: Round): Promise<void> {
    const waiting = new Map<string, string>();
    for (const watch of watches) {
      const hasStatistics = round?.survey?.hasStatistics === true;
      const isUnanswered = watch.deadLetterQueue !== undefined && !round?.counts.has(watch.deadLetterQueue);
      const circumstances = { now: round?.now ?? 0, duration, hasStatistics, isUnanswered };
      for (const [operation, reason] of waitsOf(watch, circumstances)) {
        const queue = shownName(watch.queue, kind);
        if (!waiting.has(operation)) await noteWaitForQueue(pool, operation, queue, reason);
        waiting.set(operation, waiting.get(operation) ?? queue);
      }
    }
    for (const [operation, queue] of noted)
      if (!waiting.has(operation)) await noteWaitForQueue(pool, operation, queue, undefined);
    noted = waiting;
  }

  /** Resolves with how far we have read each dead-letter queue. */
  async function followDeadLetterQueues(names: readonly string[], watches: readonly OpenWatch[], round: Round) {
    const stored = await readWatermarks(pool, namesOf(kind), names);
    const follow = (name: string) =>
      deadLetterQueues.get(name) ?? followDeadLetterQueue(pool, read, name, tallies.of(name));
    deadLetterQueues = new Map(names.map((name) => [name, follow(name)]));
    const readings = new Map<string | undefined, Reading>([
      [undefined, { readUntil: round.now, endsUntil: round.now }],
    ]);
    for (const [name, update] of deadLetterQueues) {
      const dependent = watches.filter(({ deadLetterQueue }) => deadLetterQueue === name);
      const queues = dependent.map(({ queue }) => queue);
      const reading = await update(
        stored.get(name) ?? NO_WATERMARK,
        queues,
        round,
        async ({ why, queue, ...exposure }) => {
          for (const watch of dependent) if (watch.queue === (queue ?? watch.queue)) await giveUp(watch, exposure, why);
        },
      );
      readings.set(name, reading);
    }
    return readings;
  }

  async function rest(now: number): Promise<void> {
    counting.rest();
    statisticsReader.follow([]);
    deadLetterQueues.clear();
    services.clear();
    givesUpFrom.clear();
    await noteWaits([]);
    await reporter.rest(now);
  }

  async function runRound() {
    const { now, watches } = await readOpenWatches(pool, namesOf(kind));
    const offset = now - performance.now();
    if (watches.length === 0) return rest(now).then(() => ({ nextIn: IDLE_INTERVAL }));

    const names = [...new Set(watches.flatMap(({ deadLetterQueue }) => deadLetterQueue ?? []))];
    counting.follow(names);
    const othersStoredUntil = await reporter.report(now);
    const { survey, lastSurvey } = await currentSurvey(watches, now);
    statisticsReader.follow(lastSurvey?.hasStatistics ? watches : []);
    const isDue = ({ queue, queued, delivered }: OpenWatch) =>
      queued ?? delivered ?? (survey?.hasStatistics && now - (services.get(queue)?.last?.at ?? 0) > IDLE_CHECK);
    const due = watches.filter(isDue).map(({ queue }) => queue);
    const counts = await counting.count([...new Set([...names, ...due])], survey);
    let uptimes: ReturnType<typeof readUptimes> | undefined;
    const round: Round = {
      now,
      survey,
      lastSurvey,
      counts,
      othersStoredUntil,
      timeOf: (at) => at + offset,
      presenceOf: counting.presenceOf,
      readUptimes: () => (uptimes ??= readUptimes(management)),
      surveyAfter: (time) => surveySince(Math.min(time - offset, performance.now())),
    };

    const readings = await followDeadLetterQueues(names, watches, round);
    const queues = [...new Set(watches.map(({ queue }) => queue))];
    services = new Map(queues.map((queue) => [queue, observeService(queue, round)]));
    await recordFinished(watches, services, readings, round);
    let hasMore = false;
    for (const watch of watches)
      if ((await advanceSends(watch, readings.get(watch.deadLetterQueue)?.endsUntil ?? -Infinity, round)) >= AT_ONCE)
        hasMore = true;
    if (!hasMore) await endOverdue(watches, now);
    await noteWaits(watches, round);
    return hasMore ? { nextIn: 0 } : undefined;
  }

  return {
    name: 'watching sent letters',
    interval: INTERVAL,
    restFactor: 1,
    maxBackoff: 2 * IDLE_INTERVAL,
    runOnce: (stop) => (context.isConsuming() ? unlessAborted(runRound(), stop) : undefined),
    async close() {
      await inTime(counting.close(), LEAVE_TIMEOUT);
      await inTime(reporter.close(), LEAVE_TIMEOUT);
    },
  };
}
