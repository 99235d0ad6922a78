import { followUpsOf } from '../../messages/follow-ups.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { type Attempt, type KeptMessage, type Message, messageAfter } from '../../messages/message.ts';
import { isScheduled } from '../../messages/placement.ts';
import { isRecorded, type RecordContext, recordLastAttempts, recordOfAttempt } from '../../messages/record.ts';
import type { Position } from '../../messages/steps.ts';
import { joinsScheduler } from '../../messages/waiting.ts';

/** Says that a lane has work. For a message outside the scheduler, this is its ticket. Otherwise, it is a wake-up. */
export interface Due extends Position {
  id: string;
  lane: string;
  /** In milliseconds. */
  dueIn?: number;
  /** Set if the ticket replaces a redelivery. */
  redelivered?: boolean;
}

/** Receives whatever follows a commit. */
export interface Outlet extends Pick<RecordContext, 'record'> {
  /** Like `record`, but subscribers are not notified a second time. */
  recordAgain: RecordContext['record'];
  /** Notifies consumers of work, and other programs of dead letters. Set `mayBeLost` if the lane may not exist yet. */
  announce: (due: readonly Due[], more?: { dead?: readonly KeptMessage[]; mayBeLost?: boolean }) => Promise<void>;
  /** Counts the successful attempts that get no record, as with `record: 'failures'`. */
  tally?: (attempts: readonly Attempt[]) => void;
  /** Overrides the attributes that describe RabbitMQ. */
  spanAttributes?: Record<string, string | undefined>;
}

export interface PublishContext extends RecordContext, Outlet {
  lanes: Lanes;
  /** Whether a message was requeued. If so, publishing its ticket or dead letter is left to the redelivery, to avoid a duplicate. */
  isReturned?: (messageId: string) => boolean;
}

/** Records attempts that this process has settled, and then announces their tickets, dead letters and follow-ups. */
export function recordAttempts(settled: readonly Attempt[], context: PublishContext): Promise<void> {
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
  const wakeUps = settled.some(({ outcome }) => outcome.followUps) ? wakeUpsFor(settled.flatMap(followUpsOf)) : [];
  return announceAfter(context.record(records), after, context, knownAt, wakeUps);
}

/** Republishes the record and the ticket or dead letter for each message's last attempt, in case the previous consumer crashed right after committing. */
export const finishMessages = (messages: readonly KeptMessage[], context: PublishContext): Promise<void> =>
  announceAfter(recordLastAttempts(messages, context), messages, context, Date.now());

/**
 * Records go first, because a ticket starts the next attempt, which overwrites this one in the message's row. `knownAt` is when the due times
 * were computed. It keeps ticket delays from growing if the clock jumps backward.
 */
function announceAfter(
  recording: Promise<void>,
  messages: readonly KeptMessage[],
  context: PublishContext,
  knownAt: number,
  wakeUps: readonly Due[] = [],
): Promise<void> {
  // Extract what we need now, so that the messages can be garbage-collected while the records are being written.
  const waiting = ticketsOf(
    messages.filter((message) => !joinsScheduler(message)),
    context,
    knownAt,
  );
  const dead = messages.filter(({ state }) => state === 'dead');
  const isOurs = (messageId: string) => !context.isReturned?.(messageId);
  return recording.then(() => {
    const elapsed = Math.max(0, Date.now() - knownAt);
    for (const ticket of waiting) ticket.dueIn -= elapsed;
    const due = [...waiting.filter(({ id }) => isOurs(id)), ...wakeUps];
    return context.announce(due, { dead: dead.filter(({ messageId }) => isOurs(messageId)) });
  });
}

export function dueOf({ messageId, cycle, attempt, kind }: Message, lanes: Pick<Lanes, 'of'>): Due {
  return { id: messageId, cycle, attempt, lane: lanes.of(kind) };
}

/** Returns the tickets that trigger waiting messages when they are due. Messages in the scheduler need none. */
export const ticketsOf = (messages: readonly KeptMessage[], { lanes }: { lanes: Lanes }, now = Date.now()) =>
  messages
    .filter((message) => message.state === 'waiting')
    .filter(({ placement }) => !placement)
    .map((message) => Object.assign(dueOf(message, lanes), { dueIn: message.dueAt.getTime() - now }));

/** Returns one wake-up per lane, ignoring messages that are not due yet. */
export function wakeUpsFor(messages: Iterable<Pick<Message, 'messageId' | 'placement'>>): Due[] {
  const lastByLane = new Map<string, string>();
  for (const { messageId, placement } of messages)
    if (placement && !isScheduled(placement)) lastByLane.set(placement.lane, messageId);
  return [...lastByLane].map(([lane, id]) => ({ id, cycle: 0, attempt: 0, lane }));
}
