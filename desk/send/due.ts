// A letter whose handler is running, and the ways in which that can end.
import type { LetterStanding, Send } from '../store/sends.ts';
import type { Log } from '../../messages/log.ts';
import type { StoredLetter } from '../letter.ts';

/** The letter has changed since its handler started, or nothing has asked to send it. */
export const NOT_DUE = 'not due';

/** `checkIn` is the time until the handler runs again if the watcher has not ended the send by then, in milliseconds. */
export type Result = { queue: string; checkIn?: number } | { error: unknown } | typeof NOT_DUE;

export interface Due {
  /** The parsed envelope, and its part `received`. */
  body: unknown;
  letter: StoredLetter;
  standing: LetterStanding;
  origin: 'retry' | 'redrive';
  /** The saved result of the step `send`. */
  saved: unknown;
  log: Log;
  /** Call this as soon as the broker has confirmed the letter. Its handler then ends as sent, even if we cannot record that. */
  onConfirmed: (queue: string) => void;
  /** Ends the handler. Later calls have no effect. */
  resolve: (result: Result) => void;
}

export function sendOf({ standing, origin }: Due, queue?: string, deadLetterQueue?: string): Send {
  const { messageId, cycle, attempt } = standing;
  return { messageId, cycle, attempt, origin, queue, deadLetterQueue };
}
