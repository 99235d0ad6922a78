// Writes the queue of `redrive --to` into a letter's envelope, where consumers look for the queue of an edit, too. The choice stays once the
// letter has been sent, so `--again` repeats it. The next death replaces the envelope, and a letter that was not sent gets its old one back.
import { fieldsOf } from '../../messages/body.ts';
import { inheritLongNumbers, writeJson } from '../../messages/json.ts';
import { type StoredLetter, keptLetterOf } from '../letter.ts';

const withLetter = (envelope: unknown, received: StoredLetter): Buffer =>
  Buffer.from(writeJson(inheritLongNumbers({ ...fieldsOf(envelope), received }, envelope)));

/** `cycle` is the one that the redrive begins. Returns undefined if the message was not read from a queue. */
export function redirect(envelope: unknown, queue: string, cycle: number): Buffer | undefined {
  const letter = keptLetterOf(envelope);
  return letter && withLetter(envelope, { ...letter, sendTo: queue, redirect: { cycle, before: letter.sendTo } });
}

/** Returns the envelope as it was before the redrive of this cycle, or undefined if that has not changed it. */
export function undoRedirect(envelope: unknown, cycle: number): Buffer | undefined {
  const letter = keptLetterOf(envelope);
  if (letter?.redirect?.cycle !== cycle) return undefined;
  return withLetter(envelope, { ...letter, sendTo: letter.redirect.before, redirect: undefined });
}
