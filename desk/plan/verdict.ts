// Says what a queue is. Silence is not evidence: a queue without a consumer may belong to a service in a deploy.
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

/** `isConventional` says that a pattern for error queues matches it, which explains the bindings by which a program parks its failures. */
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

/** A policy for all queues also gives a dead-letter queue the exchange that feeds it, which leads nowhere else. */
function passesDeathsOn(survey: Survey, queue: SurveyedQueue): boolean {
  if (!queue.deadLettering) return false;
  const reached = waysOutOf(survey, queue).flatMap(({ route }) => route);
  return reached.length === 0 || reached.some((name) => name !== queue.name);
}

function hasHadReader(feeder: SurveyedQueue | undefined, { readerSeenAgo, wasUsed, isTaken }: Evidence): boolean {
  // A poller that rejects everything leaves no other trace. In a queue with a TTL, it was more likely an operator who looked at it.
  const wasFetchedFrom = !isTaken && feeder?.ttl === undefined && Number(feeder?.statistics?.fetched) > 0;
  return readerSeenAgo !== undefined || wasUsed || wasFetchedFrom;
}

/** A program that has read a queue may only be restarting, so even its exact name takes it only after this many milliseconds. */
export const COURTESY = 600_000;

export const takeFlagFor = (queue: string): string => `--take ${shellWord(queue)}`;

/**
 * Returns why a verdict keeps us from reading a queue that a pattern matches. `isExact` is true if the pattern is its name, and
 * `isConventional` if it is one for error queues.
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
    // A pattern for error queues answers whether a program fills the queue, but not whether a stopped one reads it.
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
