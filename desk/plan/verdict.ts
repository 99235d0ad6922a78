// Decides whether a queue is a dead-letter queue or a service's own, or whether we have to ask the operator. The absence of a consumer
// proves nothing, because the service may be in the middle of a deploy.
import { waysOutOf } from '../../rabbitmq/dead-lettering.ts';
import { type Hazard, hazard, listOf } from '../../rabbitmq/hazards/hazard.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import { shellWord } from '../../runtime/shell.ts';
import type { Candidate } from './candidates.ts';
import type { Evidence } from './evidence.ts';
import { liveBindingOf } from './live-bindings.ts';

/** `why` begins in lowercase, and has no period. */
export type Verdict = { is: 'dead-letter queue' } | { is: 'ask' | 'service'; why: string };

export type EvidenceOf = (queue: string) => Evidence;

/**
 * `isConventional` is true if a pattern confirms that this is an error queue. Its other bindings are then expected, because the service
 * publishes its failed messages through them.
 */
export function verdictOf(
  survey: Survey,
  { queue, from }: Candidate,
  evidenceOf: EvidenceOf,
  isConventional: boolean,
): Verdict {
  const { name } = queue;
  const { readerSeenAgo, wasUsed, canCountReaders, givenBack } = evidenceOf(name);
  const hasExchange = passesDeathsOn(survey, queue);
  if (readerSeenAgo === 0) return { is: 'service', why: `another program reads queue ${name}` };
  if (readerSeenAgo !== undefined || (wasUsed && hasExchange))
    return { is: 'service', why: `another program has read queue ${name}` };

  const ask = (why: string): Verdict => ({ is: 'ask', why });
  if (givenBack?.neverDied) return ask(`we have given messages that never died back to queue ${name}`);
  if (from.length === 0 && !wasUsed) return ask(`no queue dead-letters to queue ${name}, but a program may fill it`);
  if (hasExchange) return ask(`queue ${name} has a dead-letter exchange, as the queue of a service has`);
  if (from.length > 0 && !from.some((feeder) => hasHadReader(survey.queues.get(feeder), evidenceOf(feeder))))
    return ask(
      `we have never seen a program read ${listOf(from)}, so queue ${name} may get delayed messages for a stopped service`,
    );
  const live = from.length > 0 && !isConventional ? liveBindingOf(survey, queue) : undefined;
  if (live)
    return ask(
      `queue ${name} may also get live messages, because no death is routed by the key ${JSON.stringify(live.key)} of exchange ${live.source}`,
    );
  if (!canCountReaders) return ask(`RabbitMQ does not show us whether another program reads queue ${name}`);
  if (wasUsed) return ask(`the statistics show that queue ${name} has been read, perhaps by a program that is stopped`);
  const converted = from.filter((feeder) => evidenceOf(feeder).usesOtherProtocol);
  if (converted.length > 0)
    return ask(
      `a service reads ${listOf(converted)} over AMQP 1.0 or MQTT, and the messages that we take from queue ${name} lose the properties that AMQP 0-9-1 lacks`,
    );
  return { is: 'dead-letter queue' };
}

/**
 * Whether the queue has a dead-letter exchange of its own. A policy for all queues also gives one to a dead-letter queue, so an exchange
 * that only leads back to this queue does not count.
 */
function passesDeathsOn(survey: Survey, queue: SurveyedQueue): boolean {
  if (!queue.deadLettering) return false;
  const reached = waysOutOf(survey, queue).flatMap(({ route }) => route);
  return reached.length === 0 || reached.some((name) => name !== queue.name);
}

function hasHadReader(feeder: SurveyedQueue | undefined, { readerSeenAgo, wasUsed, isTaken }: Evidence): boolean {
  // A service that polls and rejects every message only shows in the count of fetched messages. A queue with a TTL is probably a delay
  // queue, so there we attribute that count to an operator.
  const wasFetchedFrom = !isTaken && feeder?.ttl === undefined && Number(feeder?.statistics?.fetched) > 0;
  return readerSeenAgo !== undefined || wasUsed || wasFetchedFrom;
}

/**
 * How long we wait before we take a queue that another program has read, in milliseconds. That program may only be restarting, so this also
 * applies to an exact name.
 */
export const COURTESY = 600_000;

export const takeFlagFor = (queue: string): string => `--take ${shellWord(queue)}`;

/**
 * Returns why the verdict keeps us from reading a queue that a pattern matches, or undefined if it does not. See `Match` for `isExact` and
 * `isConventional`.
 */
export function objectionTo(
  survey: Survey,
  { queue, from }: Candidate,
  verdict: Verdict,
  known: Evidence & { isExact: boolean; isConventional: boolean },
): Hazard | undefined {
  const { isExact, isConventional, readerSeenAgo = Infinity, isTaken, wasUsed, canCountReaders, neverDied } = known;
  if (verdict.is === 'dead-letter queue') return undefined;
  const leave = (remedy: string) => hazard('wait', verdict.why, remedy);
  const hasExchange = passesDeathsOn(survey, queue);
  if (verdict.is === 'ask') {
    const wasTakenByMistake = wasUsed || (neverDied > 0 && (hasExchange || liveBindingOf(survey, queue) !== undefined));
    // A pattern for error queues confirms that the queue holds failed messages, but not that it has no reader, which may be stopped.
    const isErrorQueue = isConventional && canCountReaders && !wasUsed && !known.givenBack?.neverDied;
    const isAnswered = from.length === 0 ? isErrorQueue : isTaken && !wasTakenByMistake;
    if (isExact || isAnswered) return undefined;
    return leave(`If it only holds failed messages, take it with ${takeFlagFor(queue.name)}`);
  }
  if (hasExchange) return leave("It is that program's own queue. Take its dead-letter queue instead");
  if (!isExact)
    return leave(`If that program goes for good, ${takeFlagFor(queue.name)} takes the queue ten minutes later`);
  return readerSeenAgo < COURTESY ? leave('We take it ten minutes after that program has stopped') : undefined;
}
