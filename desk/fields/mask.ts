// Finds the values of a letter that nobody may see: the fields in its kind's `hide`, and the credentials in its headers.
import { hasCredentials } from '../../messages/credentials.ts';
import type { LetterBody } from '../../messages/fields/body.ts';
import { type Mask, maskOf, maskOfBody } from '../../messages/hide.ts';
import { inheritLongNumbers, parseJson } from '../../messages/json.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { hideOf } from '../../messages/table-patterns.ts';
import type { StoredLetter } from '../letter.ts';
import { bodyOf, metadataOfLetter, plainJsonOf } from './body.ts';

/** The parts of a kind that decide how its letters are shown. */
export interface Showing {
  hide?: AnyKind['hide'] | undefined;
  sendsBack?: AnyKind['sendsBack'] | undefined;
}

/** Also works for a kind that this config lacks. Its letters then hide what the other configs hide. */
export const showingOf = (kinds: Kinds, name: string): Showing => kinds.get(name) ?? { hide: hideOf(kinds, name) };

/** Puts all values of a letter into one object, in the shape of a received job, so that `hide` finds them by their paths. */
export function valuesOfLetter(letter: StoredLetter, body: LetterBody) {
  const plain = plainJsonOf(letter, parseJson);
  const json = body.format === 'json' ? body.json : plain;
  const received = {
    ...metadataOfLetter(letter),
    death: letter.death,
    sendTo: letter.sendTo,
    text: 'text' in body ? body.text : undefined,
    // A service may have ignored the declared character set, so its errors can quote the values as UTF-8 gives them.
    storedData: plain?.data === json?.data ? undefined : plain?.data,
  };
  return inheritLongNumbers({ data: json?.data, received }, json);
}

export const hasLetterCredentials = (letter: StoredLetter): boolean =>
  hasCredentials({ received: metadataOfLetter(letter) });

/** Returns the mask for texts that may quote a letter, such as its errors, or undefined if it has nothing to hide. */
export function maskOfLetter({ hide, sendsBack }: Showing, letter: StoredLetter): Mask | undefined {
  if (hide) return maskOfBody(hide, valuesOfLetter(letter, bodyOf(letter, sendsBack?.decode)));
  return hasLetterCredentials(letter) ? maskOf([], { received: metadataOfLetter(letter) }) : undefined;
}
