// Finds the values of a letter that nobody may see: the fields in its kind's `hide`, and the credentials in its headers.
import { hasCredentials } from '../../messages/credentials.ts';
import type { LetterBody } from '../../messages/fields/body.ts';
import type { Mask } from '../../messages/hide.ts';
import { inheritLongNumbers, parseJson } from '../../messages/json.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { hideOf } from '../../messages/table-patterns.ts';
import type { StoredLetter } from '../letter.ts';
import { bodyOf, metadataOfLetter, plainJsonOf } from './body.ts';
import { type LetterValues, maskOfAll, maskOfFound } from './hide.ts';

/** The parts of a kind that decide how its letters are shown. */
export interface Showing {
  hide?: AnyKind['hide'] | undefined;
  sendsBack?: AnyKind['sendsBack'] | undefined;
}

/** Also works for a kind that this config lacks. Its letters then hide what the other configs hide. */
export const showingOf = (kinds: Kinds, name: string): Showing => kinds.get(name) ?? { hide: hideOf(kinds, name) };

export const receivedOfLetter = (letter: StoredLetter): LetterValues['received'] =>
  Object.assign({}, metadataOfLetter(letter), { death: letter.death, sendTo: letter.sendTo });

export function valuesOfLetter(letter: StoredLetter, body: LetterBody): LetterValues {
  const plain = plainJsonOf(letter, parseJson);
  const json = body.format === 'json' ? body.json : plain;
  const values = {
    data: json?.data,
    received: receivedOfLetter(letter),
    text: 'text' in body ? body.text : undefined,
    dataAsUtf8: plain?.data === json?.data ? undefined : plain?.data,
  };
  return inheritLongNumbers(values, json);
}

export const hasLetterCredentials = (letter: StoredLetter): boolean =>
  hasCredentials({ received: metadataOfLetter(letter) });

/** Returns the mask for texts that may quote a letter, such as its errors, or undefined if it has nothing to hide. */
export function maskOfLetter({ hide, sendsBack }: Showing, letter: StoredLetter): Mask | undefined {
  if (hide) return maskOfAll(hide, valuesOfLetter(letter, bodyOf(letter, sendsBack?.decode)));
  return hasLetterCredentials(letter)
    ? maskOfFound([], { data: undefined, received: metadataOfLetter(letter) })
    : undefined;
}

/** Like `maskOfLetter`, but also takes a letter whose content is gone. We then no longer know its hidden values. */
export function maskOrOutline(kind: Showing, letter: StoredLetter | undefined): Mask {
  if (letter) return maskOfLetter(kind, letter) ?? String;
  return kind.hide ? maskOfAll(kind.hide, { data: undefined, received: {} }) : String;
}
