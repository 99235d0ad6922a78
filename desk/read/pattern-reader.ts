// Reads all dead-letter queues that match the patterns of a kind. One connection visits them in turn, so a queue needs neither its own
// connection nor a subscription. If a message breaks the connection, we hold no deliveries from other queues.
import type { DeskContext } from '../context.ts';
import { claimsIn } from '../../rabbitmq/claims.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { describeHazard } from '../../rabbitmq/hazards/hazard.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { follow, pause, unlessAborted } from '../../runtime/abort.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { createOwnership } from './ownership.ts';
import type { Books } from './bookkeeping.ts';
import { createFloodLimit } from './flood.ts';
import { slowdownFor, surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import type { PauseCheck } from './pause.ts';
import { createHazardMonitor } from '../../rabbitmq/foreign/hazard-monitor.ts';
import { createBatchStore } from './batch.ts';
import { candidatesIn, unmatchedIn } from '../plan/candidates.ts';
import { matchesNothing, needsManagement } from '../plan/matches.ts';
import { createPlanner } from '../plan/planner.ts';
import { sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { connectTo, queueInlet } from '../../rabbitmq/foreign/reader.ts';
import { createRoundRobin } from './round-robin.ts';
import { createStallMonitor } from '../../rabbitmq/foreign/stalls.ts';
import { createSteps } from '../../rabbitmq/foreign/steps.ts';
import type { TalliedQueue } from '../../rabbitmq/foreign/tally.ts';

/** How long to pause after a round without letters, and how long a visit to one queue may last, in milliseconds. */
const REST = 250;
const LONGEST_VISIT = 500;

/** With many virtual hosts, we check idle ones less often. One that has had letters within this many milliseconds is not idle. */
const LATELY = 60_000;

interface Surroundings {
  isPaused: PauseCheck;
  /** Returns how many virtual hosts the kind reads. */
  neighbors: () => number;
}

export async function consumeMatches(
  read: TalliedQueue,
  context: DeskContext,
  { isPaused, neighbors }: Surroundings,
  onProblem: (problem: string | undefined) => void,
): Promise<void> {
  const { kind, queue: selected } = read;
  const { configuration, pool, stop } = context;
  const { rabbitmq, batchSize, batchWait } = configuration;
  const logger = context.logger.child({ kind: kind.name });
  const surveyor = surveyorOf(rabbitmq, selected, rabbitmq);
  const sourceOf = (name: string) => sourceOfQueue(name, selected);
  const steps = createSteps(`the queues of ${kind.name}`, { ...context, logger }, onProblem);
  const isFailing = () => steps.problems.has('storing');
  const stalls = createStallMonitor({ ...context, logger }, { isFailing, isPattern: true });
  const storeBatch = createBatchStore(read, context, steps);
  const withFloodLimit = createFloodLimit(kind, context);
  const hazardMonitorOf = rememberingAll((name: string) =>
    stalls.watch(
      name,
      withFloodLimit(
        sourceOf(name),
        createHazardMonitor(
          { ...read, queue: { source: sourceOf(name), name, url: selected.url, virtualHost: selected.virtualHost } },
          surveyor,
          logger,
        ),
      ),
    ),
  );
  const roundRobin = createRoundRobin(stalls);
  const said = new Map<string, Set<string>>();
  const planner = createPlanner(read, rabbitmq, pool);
  const ownership = createOwnership(read, { ...context, logger }, steps);
  let books: Books | undefined;
  let planned: Survey | undefined;
  let storedAt = -Infinity;
  /** The time from which the plan needs a new survey, as a value of `performance.now()`. */
  let surveyAt = Infinity;

  /** Logs a text once for each subject. We only log the obstacle of a queue, and stay ready, because we still read the other queues. */
  function sayOnce(subject: string, text: string | undefined): void {
    if (text === undefined) return void said.delete(subject);
    const texts = said.get(subject) ?? new Set();
    if (!texts.has(text)) logger.warn(text);
    said.set(subject, texts.add(text));
  }

  /** Updates the list of queues from the latest survey. If the survey fails, we keep reading the same queues. */
  async function replan(connection: BrokerConnection): Promise<void> {
    const since = performance.now() >= surveyAt ? surveyAt : undefined;
    const { survey, error } = await surveyor.read(since);
    if (since !== undefined) surveyAt = Infinity;
    if (error === undefined) steps.succeeds('checking it');
    else steps.fails('checking it', new Error(needsManagement(error)));
    if (!survey || survey === planned) return;
    if (!(await ownership.isAlone(survey))) {
      roundRobin.set([]);
      planned = survey;
      return;
    }
    const count = async (names: readonly string[]) => (await stalls.count(connection, names)).counts;
    const { matches, free, nextAt } = await planner.plan(survey, count);
    const { patterns = [] } = selected;
    const unmatched = unmatchedIn(candidatesIn(survey, patterns), patterns);
    // A pattern need not match in each of several virtual hosts.
    for (const pattern of selected.virtualHosts ? [] : patterns)
      sayOnce(`pattern ${pattern}`, unmatched.includes(pattern) ? matchesNothing(pattern) : undefined);
    for (const { queue, obstacle } of matches)
      sayOnce(`plan ${queue.name}`, obstacle && `leaving queue ${queue.name} alone: ${describeHazard(obstacle)}`);
    // Only the next survey shows whether our new claims came first.
    const hasClaimed = await ownership.claim(connection, survey, free);
    const owned = hasClaimed ? free.filter((name) => claimsIn(survey).has(name)) : free;
    surveyAt = hasClaimed ? performance.now() : nextAt;
    if (roundRobin.set(owned)) logger.info({ queues: owned.length }, 'reading dead-letter queues');
    planned = survey;
  }

  /**
   * Stops reading a queue for which AMQP has counted a consumer. The survey shows a new consumer only seconds later, and without statistics
   * never.
   */
  async function leaveToConsumer(name: string): Promise<void> {
    if (await planner.isOfAnotherProgram(name)) roundRobin.remove(name);
    else roundRobin.rest(name);
  }

  /** Reads from one queue for a short time. Resolves with true if it has stored letters. */
  async function visit(connection: BrokerConnection, name: string): Promise<boolean> {
    const hazardMonitor = hazardMonitorOf(name);
    const outlook = await unlessAborted(hazardMonitor.look(connection), stop);
    const { obstacle } = outlook;
    sayOnce(`visit ${name}`, obstacle && `leaving queue ${name} alone: ${describeHazard(obstacle)}`);
    const hasConsumer = Boolean(outlook.counts?.consumers);
    if (hasConsumer) await leaveToConsumer(name);
    if (obstacle || hasConsumer || outlook.counts?.ready === 0) return false;
    // We prefer polling, because it leaves no message in transit at the end of a visit. A quorum queue with a single active consumer
    // refuses polls.
    const polls = outlook.polls || !planned?.queues.get(name)?.hasSingleActiveConsumer;
    // A quorum queue counts each polled message as a consumer, until it has processed the acknowledgment.
    if (!polls || outlook.type === 'quorum') await ownership.announce(name);
    const enough = new AbortController();
    const timer = setTimeout(() => enough.abort(), LONGEST_VISIT);
    const { signal, release } = follow(stop, enough.signal);
    let hasStored = false;
    let emptyPolls = 0;
    // We recognize another program's poller by polls that find the queue empty, so we stop at the last message.
    const onEmpty = (wasInVain: boolean) => {
      emptyPolls += Number(wasInVain);
      enough.abort();
    };
    try {
      const way = { ...outlook, polls, batchSize, batchWait, readsAhead: true, onEmpty, tally: read.tallies.of(name) };
      await hazardMonitor.read(connection, way, queueInlet(connection, name, way).read({ signal }), async (batch) => {
        const origin = { source: sourceOf(name), queueName: name, virtualHost: ownership.virtualHost(), books };
        await stalls.watchStoring(name, storeBatch(batch, origin));
        hasStored = true;
        if (batch.size >= (outlook.counts?.ready ?? 0)) enough.abort();
      });
    } finally {
      clearTimeout(timer);
      release();
    }
    sayOnce(`refusal ${name}`, undefined);
    if (emptyPolls > 0) await ownership.announce(name);
    return hasStored;
  }

  const isOpen = async () => !stop.aborted && (await steps.tryOnce('checking the lane', isPaused())) === false;

  async function session(works: () => void): Promise<void> {
    const connection = await connectTo(selected, rabbitmq, `consumer: ${kind.name}`);
    books = ownership.openBooks(connection);
    try {
      steps.report();
      while (!stop.aborted) {
        let hasStored = false;
        // We also plan while the lane is paused, so that we notice another program that reads a queue during the pause.
        const isPlanned = context.isConsuming() && (await ownership.settle(connection));
        if (isPlanned) await unlessAborted(replan(connection), stop);
        if (isPlanned && (await isOpen())) {
          const { filled, consumed } = await roundRobin.ask(connection, planned);
          for (const name of consumed) await leaveToConsumer(name);
          for (const name of filled) {
            if (!(await isOpen())) break;
            const visiting = visit(connection, name).catch((error: unknown) => {
              const code = replyCodeOf(error) ?? 0;
              // The queue has been deleted, or we may not read it.
              if (![403, 404, 405].includes(code)) throw error;
              if (code !== 404) sayOnce(`refusal ${name}`, `leaving queue ${name} alone: ${String(error)}`);
              return false;
            });
            if (await visiting) hasStored = true;
            else roundRobin.rest(name);
          }
          steps.succeeds('reading');
          works();
        }
        if (hasStored) storedAt = performance.now();
        else await pause(REST * (performance.now() - storedAt < LATELY ? 1 : slowdownFor(neighbors())), stop);
      }
    } finally {
      await books.close();
      await connection.close();
    }
  }

  try {
    await keepRunning(session, { stop, onFailure: (error) => steps.fails('reading', error) });
  } finally {
    await ownership.leave();
  }
}
