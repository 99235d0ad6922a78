import { type AttemptRecord, endedEarly } from '../messages/attempt-record.ts';
import { contentOf } from '../messages/content.ts';
import { recordedAttempt, recordedOf, recordOf } from '../messages/record.ts';
import type { Kinds } from '../messages/kind.ts';
import type { Lanes } from '../messages/lanes.ts';
import { type Attempt, type KeptMessage, messageAfter } from '../messages/message.ts';
import { deadLetter } from '../rabbitmq/publications.ts';
import type { Publication, Publish } from '../rabbitmq/publisher.ts';
import { ticketsFor, type RetryTransport } from '../rabbitmq/tickets.ts';
import type { Trust } from './deliveries.ts';

export interface FollowUpContext {
  kinds: Kinds;
  lanes: Lanes;
  transport: RetryTransport;
  trust: Trust;
  maxAttemptsOf: (kind: string) => number;
  /** Logs attempts. Resolves when the records are durable. */
  record: (records: readonly AttemptRecord[]) => Promise<void>;
  publish: Publish;
}

/** Records attempts that this process has settled. Resolves with what follows from them, which the caller has to publish. */
export function recordAttempts(attempts: readonly Attempt[], context: FollowUpContext): Promise<Publication[]> {
  const after = attempts.map(messageAfter);
  const records = attempts.map(({ message, outcome, durationMs }, index) => {
    const content = recordedAttempt(contentOf(message, context.kinds), message.progress, message);
    if (content?.steps !== undefined && outcome.state === 'stored' && typeof outcome.row.status === 'string') {
      const { step_number = 0, steps } = content;
      if (endedEarly({ step_number, steps, outcome: 'succeeded' })) content.result = outcome.row.status;
    }
    return recordOf(after[index] as KeptMessage, context.maxAttemptsOf(message.kind), content, durationMs);
  });
  return recordFirst(records, after, context, Math.max(...attempts.map(({ endedAt }) => endedAt.getTime())));
}

/** Publishes again what follows from the last attempts of messages. The process that ran them may have crashed before. */
export const followUpMessages = (messages: readonly KeptMessage[], context: FollowUpContext): Promise<void> =>
  recordFirst(recordsOf(messages, context), messages, context, Date.now()).then(context.publish);

/** The records of the last attempts. A message that was redriven and has not been attempted since has none. */
export const recordsOf = (
  messages: readonly KeptMessage[],
  { kinds, maxAttemptsOf }: Pick<FollowUpContext, 'kinds' | 'maxAttemptsOf'>,
): AttemptRecord[] =>
  messages
    .filter(({ attempt }) => attempt > 0)
    .map((message) => recordOf(message, maxAttemptsOf(message.kind), recordedOf(message, kinds)));

/**
 * Records go first: as soon as a ticket is published, another consumer may run the next attempt, and its result overwrites this one in the
 * message's row. `knownAt` is when the due times were computed: if the clock is set back afterwards, tickets must not wait longer.
 */
function recordFirst(
  records: readonly AttemptRecord[],
  messages: readonly KeptMessage[],
  context: FollowUpContext,
  knownAt: number,
): Promise<Publication[]> {
  // Computed first, so that `messages` can be freed while the records are written.
  const waiting = waitingOf(messages, context.lanes);
  const letters = messages.filter(({ state }) => state === 'dead').map(deadLetter);
  return context
    .record(records)
    .then(() => [...ticketsAt(Math.max(knownAt, Date.now()), waiting, context), ...letters]);
}

type TicketContext = Pick<FollowUpContext, 'lanes' | 'transport' | 'trust'>;

/** Tickets that bring waiting messages back when they are due. */
export const ticketsOf = (messages: readonly KeptMessage[], context: TicketContext): Publication[] =>
  ticketsAt(Date.now(), waitingOf(messages, context.lanes), context);

const waitingOf = (messages: readonly KeptMessage[], lanes: Lanes) =>
  messages
    .filter((message) => message.state === 'waiting')
    .map(({ messageId: id, cycle, attempt, kind, dueAt }) => ({ id, cycle, attempt, lane: lanes.of(kind), dueAt }));

const ticketsAt = (now: number, waiting: ReturnType<typeof waitingOf>, { transport, trust }: TicketContext) =>
  ticketsFor(
    waiting.map(({ id, cycle, attempt, lane, dueAt }) => ({ id, cycle, attempt, lane, dueIn: dueAt.getTime() - now })),
    transport,
    trust.user,
  );
