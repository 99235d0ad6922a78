import { isRecorded, type RecordContext, recordLastAttempts, recordOfAttempt } from '../../messages/record.ts';
import { followUpsOf } from '../../messages/follow-ups.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { type Attempt, type KeptMessage, messageAfter } from '../../messages/message.ts';
import { expirationOf } from '../../messages/retention.ts';
import { deadLetter } from '../../rabbitmq/publications.ts';
import type { Publication, Publish } from '../../rabbitmq/publisher.ts';
import { ticketsFor, type RetryTransport } from '../../rabbitmq/tickets.ts';
import type { Trust } from '../broker/deliveries.ts';
import { wakeUpsFor } from '../scheduler/wake-ups.ts';

export interface PublishContext extends RecordContext {
  lanes: Lanes;
  transport: RetryTransport;
  trust: Trust;
  publish: Publish;
  /** Whether a message was requeued. If so, publishing its ticket or dead letter is left to the redelivery, to avoid a duplicate. */
  isReturned?: (messageId: string) => boolean;
  /** Counts the successful attempts that get no record, as with `record: 'failures'`. */
  tally?: (attempts: readonly Attempt[]) => void;
}

/** Records attempts that this process has settled. Resolves with their tickets, dead letters and wake-ups, which the caller has to publish. */
export function recordAttempts(settled: readonly Attempt[], context: PublishContext): Promise<Publication[]> {
  const [attempts, unrecorded]: [Attempt[], Attempt[]] = [[], []];
  for (const one of settled) {
    const { kind, attempt, followsFailure } = one.message;
    const last = { kind, attempt: attempt + 1, error: one.outcome.error, followsFailure };
    (isRecorded(last, context.kinds) ? attempts : unrecorded).push(one);
  }
  // Unrecorded attempts have succeeded, so they need no ticket or dead letter.
  if (unrecorded.length > 0) context.tally?.(unrecorded);
  const after = attempts.map(messageAfter);
  const records = attempts.map((attempt, index) => recordOfAttempt(attempt, after[index] as KeptMessage, context));
  const knownAt = Math.max(...attempts.map(({ endedAt }) => endedAt.getTime()));
  const publications = publicationsAfter(() => context.record(records), after, context, knownAt);
  return settled.some(({ outcome }) => outcome.followUps)
    ? withWakeUps(publications, wakeUpsFor(settled.flatMap(followUpsOf), context.trust.user))
    : publications;
}

/** Kept separate because a closure inside `recordAttempts` would keep the attempts in memory. */
const withWakeUps = (publications: Promise<Publication[]>, wakeUps: readonly Publication[]) =>
  publications.then((others) => [...others, ...wakeUps]);

/** Republishes the record and the ticket or dead letter for each message's last attempt, in case the previous consumer crashed right after committing. */
export const finishMessages = (messages: readonly KeptMessage[], context: PublishContext): Promise<void> =>
  publicationsAfter(() => recordLastAttempts(messages, context), messages, context, Date.now()).then(context.publish);

/**
 * Writes the attempt records, then resolves with the tickets and dead letters to publish. Records go first, because a ticket starts the next attempt, which
 * overwrites this one in the message's row. `knownAt` is when the due times were computed. It keeps ticket delays from growing if the clock jumps backward.
 */
function publicationsAfter(
  record: () => Promise<void>,
  messages: readonly KeptMessage[],
  context: PublishContext,
  knownAt: number,
): Promise<Publication[]> {
  // Extract what we need now, so that the messages can be garbage-collected while the records are being written.
  const waiting = waitingOf(messages, context.lanes);
  const letters = messages
    .filter(({ state }) => state === 'dead')
    .map((letter) => deadLetter(letter, expirationOf(context.kinds, letter.kind)));
  const isOurs = (messageId = '') => !context.isReturned?.(messageId);
  return record().then(() => [
    ...ticketsAt(
      Math.max(knownAt, Date.now()),
      waiting.filter(({ id }) => isOurs(id)),
      context,
    ),
    ...letters.filter(({ messageId }) => isOurs(messageId)),
  ]);
}

type TicketContext = Pick<PublishContext, 'lanes' | 'transport' | 'trust'>;

/** Builds the tickets that trigger waiting messages when they are due. Skips messages in the scheduler, which don't need tickets. */
export const ticketsOf = (messages: readonly KeptMessage[], context: TicketContext): Publication[] =>
  ticketsAt(Date.now(), waitingOf(messages, context.lanes), context);

const waitingOf = (messages: readonly KeptMessage[], lanes: Lanes) =>
  messages
    .filter((message) => message.state === 'waiting')
    .filter(({ placement }) => !placement)
    .map(({ messageId: id, cycle, attempt, kind, dueAt }) => ({ id, cycle, attempt, lane: lanes.of(kind), dueAt }));

const ticketsAt = (now: number, waiting: ReturnType<typeof waitingOf>, { transport, trust }: TicketContext) =>
  ticketsFor(
    waiting.map(({ id, cycle, attempt, lane, dueAt }) => ({ id, cycle, attempt, lane, dueIn: dueAt.getTime() - now })),
    transport,
    trust.user,
  );
