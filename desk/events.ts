// Reports what has happened to letters to the consumer's listeners, which include its metrics, its log and the charts of each kind.
// Call these functions after the commit. They write nothing, and never throw.
import type { DeskContext } from './context.ts';
import type { AnyKind } from '../messages/message-kind.ts';
import { type Attempt, newMessage, type Outcome } from '../messages/message.ts';
import type { Position } from '../messages/steps.ts';

export type EventContext = Pick<DeskContext, 'onSettled' | 'logger'>;

/** A letter's row in `messages` after the event. */
export interface ReportedLetter extends Position {
  messageId: string;
  source: string;
}

const NO_BODY = () => undefined;

/** Listeners know jobs, so they get each event as an attempt without a body and without a duration. */
function attemptOf(kind: AnyKind, letter: ReportedLetter, outcome: Outcome, endedAt: Date): Attempt {
  const { messageId, source, cycle, attempt } = letter;
  const message = newMessage({ messageId, source, kind: kind.name, traceparent: undefined, body: NO_BODY });
  return { message: Object.assign(message, { cycle, attempt }), outcome, endedAt, durationMs: undefined };
}

/** Reports retries and redrives that RabbitMQ has confirmed. They count under the outcome `advanced`. */
export function reportSent({ onSettled }: EventContext, kind: AnyKind, letters: readonly ReportedLetter[]): void {
  const [endedAt, delay] = [new Date(), kind.sendsBack?.watch ?? 0];
  const progress = { results: {}, steps: [], step: 'send' };
  onSettled(
    letters.map((letter) => {
      const { cycle, attempt } = letter;
      return attemptOf(kind, letter, { state: 'waiting', delay, progress: { ...progress, cycle, attempt } }, endedAt);
    }),
  );
}

/** Reports letters whose watch has ended without another death. They count under the outcome `succeeded`. */
export function reportNotSeenAgain(
  { onSettled }: EventContext,
  kind: AnyKind,
  letters: readonly ReportedLetter[],
): void {
  const endedAt = new Date();
  const outcome = { state: 'stored', kind, row: {} } as const;
  // The end of a watch has added 1 to `attempt`, but a listener expects the position before that.
  onSettled(letters.map((letter) => attemptOf(kind, { ...letter, attempt: letter.attempt - 1 }, outcome, endedAt)));
}

export interface FailedSends {
  state: 'not_sent' | 'unknown';
  /** The queue to which the letters should have gone, as we show it. */
  queue: string;
  /** The reason must not contain hidden values. */
  why: string;
  letters: number;
}

const FAILURES = {
  not_sent: 'letters could not be sent back',
  unknown: 'the fate of letters that were sent back is unknown',
};

/** Logs sends that have returned their letters to the desk for the same reason. Listeners are not called, because no letter has died. */
export function reportFailedSends({ logger }: EventContext, { state, queue, why, letters }: FailedSends): void {
  if (letters > 0) logger.warn({ queue, letters }, `${FAILURES[state]}: ${why}`);
}
