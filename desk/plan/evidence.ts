// Decides whether another program reads a queue. It combines the survey, the counts from AMQP, and what we have stored earlier.
import type { GivenBackQueue } from '../store/given-back-queues.ts';
import type { SeenQueue } from '../store/seen-queues.ts';
import { isOurs } from '../../rabbitmq/hazards/hazard.ts';
import { HIDDEN_CONSUMER, type SurveyedQueue } from '../../rabbitmq/survey.ts';

export interface Evidence {
  /** How many milliseconds ago another program last consumed or polled the queue. Undefined if we have never seen one. */
  readerSeenAgo: number | undefined;
  /** Whether the statistics have shown that the queue was read, although we have not seen its reader. */
  wasUsed: boolean;
  /** Whether a program or an operator has just asked it for a message. The next surveys show whether that goes on. */
  mayBePolled: boolean;
  /** Whether it has a consumer that may be another program or a hanging connection of a desk. This is never stored. */
  hasUnknownConsumer: boolean;
  /** Whether its service consumes over AMQP 1.0 or MQTT, or did so when we last saw it. */
  usesOtherProtocol: boolean;
  /** False if neither the survey nor AMQP counts its consumers. */
  canCountReaders: boolean;
  /** Whether we have taken the queue, and have not given it back by name since. */
  isTaken: boolean;
  givenBack: GivenBackQueue | undefined;
  /** How many dead letters we hold from this queue. */
  dead: number;
  /** How many of those have no record of a death. */
  neverDied: number;
  /** The number of ready messages. Undefined if neither the survey nor AMQP counts them. */
  ready: number | undefined;
}

export interface Sources extends Pick<Evidence, 'isTaken' | 'givenBack' | 'dead' | 'neverDied'> {
  stored: SeenQueue | undefined;
  /** Undefined if we have not asked over AMQP, or were refused. */
  counted: { ready: number; consumers: number } | undefined;
  /** Whether any desk has read the queue, so that the running totals of the statistics include a desk's polls. */
  wasReadByDesk: boolean;
  /** Whether a desk with another database has claimed the queue. We cannot see when that desk reads. */
  hasRival: boolean;
  /** Whether we have stored that its service consumes over AMQP 1.0 or MQTT. */
  usedOtherProtocol: boolean;
}

/** An operator who looks into an empty queue polls it, too, but only a few times. */
const POLLS_OF_OPERATOR = 4;
/**
 * A program counts as a poller once its polls have shown in this many surveys, or have reached this number, within `POLL_WINDOW`
 * milliseconds.
 */
const POLLER = { surveys: 4, polls: 15 };
const POLL_WINDOW = 3_600_000;

/** The polls that have found a queue empty since we began to count. Times are values of `performance.now()`. */
export interface Polls {
  since: number;
  /** The time at which the last survey began. */
  surveyedAt: number;
  /** The running total of deliveries to consumers in the last survey. */
  delivered: number | undefined;
  /**
   * The running total of empty polls in the last survey. Undefined if it was missing, so that a gap in the statistics does not look like a
   * rise.
   */
  total: number | undefined;
  polls: number;
  surveys: number;
}

/** Returns the evidence about one queue. Call this once for each survey, and pass the `polls` of the previous call as `before`. */
export function weigh(
  queue: SurveyedQueue,
  sources: Sources,
  takenAt: number,
  before: Polls | undefined,
): { evidence: Evidence; polls: Polls } {
  const { consumers: tags = [], statistics } = queue;
  const { stored, counted, isTaken, givenBack, dead, neverDied } = sources;
  // A survey covers the time since the previous one, which can be long after an outage. Any read of ours in that time may show in it.
  const wasAnnounced = (stored?.oursUntil ?? -Infinity) > (before?.surveyedAt ?? takenAt);
  const mayCountUs = wasAnnounced || tags.some(isOurs);
  const hasNamedConsumer = tags.some((tag) => tag !== HIDDEN_CONSUMER && !isOurs(tag));
  // A quorum queue counts each polled message as a consumer until it is acknowledged.
  const holdsPolled = queue.type === 'quorum' && hasAnnounced(stored) && Number(statistics?.unacknowledged) > 0;
  const hasNamelessConsumer = !mayCountUs && (tags.length > 0 || Number(counted?.consumers) > 0 || holdsPolled);
  // RabbitMQ may count a desk's hanging connection as a consumer for any length of time, but such a consumer gets no new deliveries.
  const getsDeliveries = tags.length > 0 && Number(statistics?.delivered) > Number(before?.delivered);
  const mayBeDesk = (hasAnnounced(stored) || sources.hasRival) && !getsDeliveries;

  const total = statistics?.emptyPolls ?? 0;
  const rise = before?.total === undefined ? undefined : total - before.total;
  // A rate needs two samples, which a new queue may not have yet.
  const isFirstSign = statistics?.hasRecentEmptyPolls === true || (before !== undefined && total > 0);
  const mayBePolled = !mayCountUs && (rise === undefined ? isFirstSign : rise > 0);
  const earlier = before && takenAt - before.since < POLL_WINDOW ? before : { since: takenAt, polls: 0, surveys: 0 };
  const polls = {
    since: earlier.since,
    surveyedAt: takenAt,
    delivered: statistics?.delivered,
    total: statistics?.emptyPolls,
    polls: earlier.polls + (mayBePolled ? (rise ?? 0) : 0),
    surveys: earlier.surveys + Number(mayBePolled),
  };
  const hasPolledOften = sources.wasReadByDesk
    ? polls.surveys >= POLLER.surveys || polls.polls >= POLLER.polls
    : total > POLLS_OF_OPERATOR;
  const hasReader = hasNamedConsumer || (hasNamelessConsumer && !mayBeDesk) || (mayBePolled && hasPolledOften);

  const evidence = {
    readerSeenAgo: hasReader ? 0 : (stored?.readerSeenAgo ?? undefined),
    wasUsed: stored?.wasUsed === true || showsUse(queue, sources),
    canCountReaders: statistics !== undefined || counted !== undefined,
    ready: (counted ?? statistics)?.ready,
    hasUnknownConsumer: hasNamelessConsumer && !hasReader,
    usesOtherProtocol: queue.usesOtherProtocol ?? sources.usedOtherProtocol,
    ...{ mayBePolled, isTaken, givenBack, dead, neverDied },
  };
  return { evidence, polls };
}

/** Whether RabbitMQ may ever have counted one of our readers as a consumer or a poller of the queue. */
export const hasAnnounced = (stored: SeenQueue | undefined): boolean => typeof stored?.oursUntil === 'number';

function showsUse(queue: SurveyedQueue, { stored, wasReadByDesk }: Sources): boolean {
  const { delivered = 0, finished = 0, emptyPolls = 0 } = queue.statistics ?? {};
  if (!wasReadByDesk) return delivered > 0 || finished > 0 || emptyPolls > POLLS_OF_OPERATOR;
  // For a pattern, we only subscribe to queues with a single active consumer. In other queues, any delivery went to another program.
  const mayHaveSubscribed = hasAnnounced(stored) || queue.hasSingleActiveConsumer === true;
  return delivered > 0 && !mayHaveSubscribed;
}
