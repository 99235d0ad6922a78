// Remembers that a sender has misspelled an option, so that `status` can report it. The sender's own log is easy to overlook.
import { ignoredOptions, isMistake } from '../runtime/options.ts';
import type { Kinds } from './message-kind.ts';

export const PUBLISHER_OPTIONS = ['key', 'delay', 'at', 'traceparent'];

/** A mistake is over once it has not been repeated for this many milliseconds. */
const REMEMBERED_FOR = 10 * 60_000;

/** Each service remembers one mistake at a time, because senders choose the names, and each new text is stored in the destination. */
const remembered = new WeakMap<Kinds, { text: string; until: number }>();

export function mistakesOfSenders(kinds: Kinds, now = Date.now()): string[] {
  const last = remembered.get(kinds);
  return last && last.until > now ? [last.text] : [];
}

/** `name` is untrusted, and only counts if it is a mistake. */
export function noteMistake(kinds: Kinds, place: string, name: unknown, options: readonly string[]): void {
  if (typeof name !== 'string' || !isMistake(name, options)) return;
  const text = `${place}, ${ignoredOptions({ [name]: true }, options).join()}`;
  if (mistakesOfSenders(kinds).every((one) => one === text))
    remembered.set(kinds, { text, until: Date.now() + REMEMBERED_FOR });
}
