// The title of a letter has its queue, its task or type, and its ID.
import { LONGEST_TITLE } from '../../messages/content.ts';
import { storableText } from '../../messages/failure.ts';
import type { Mask } from '../../messages/hide.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { bodyOf, metadataOfLetter } from './body.ts';
import { maskOfFound } from './hide.ts';
import { maskOfLetter, valuesOfLetter } from './mask.ts';

const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';

/** Finds the name of a message's task or class. */
function typeOf(letter: StoredLetter): string | undefined {
  const { type } = metadataOfLetter(letter);
  if (isText(type)) return type;
  const message = messageOfLetter(letter);
  const named = firstAnswer(frameworksOf(message), (framework) => [framework.typeOf?.(message)].find(isText));
  return [named, message.headers.type].find(isText);
}

/** The mask of a body that we cannot read removes everything that looks like a value, and would leave no ID in the title. */
function maskOfTitle({ hide, sendsBack }: AnyKind, letter: StoredLetter, mask: Mask | undefined): Mask | undefined {
  if (!hide || messageOfLetter(letter).data !== undefined) return mask;
  return maskOfFound(hide, valuesOfLetter(letter, bodyOf(letter, sendsBack?.decode)));
}

/** Returns a title that is ready to be stored. Pass the result of `maskOfLetter` if you already have it. */
export function titleOfLetter(kind: AnyKind, letter: StoredLetter, mask = maskOfLetter(kind, letter)): string {
  const { death, properties } = letter;
  const diedIn = death.queue ?? death.inferredQueue;
  const parts = [
    diedIn === undefined ? kind.name : shownName(diedIn, kind),
    typeOf(letter),
    properties.messageId ?? properties.correlationId,
  ];
  const title = parts.filter((part) => typeof part === 'string').join(' ');
  return storableText((maskOfTitle(kind, letter, mask)?.(title) ?? title).slice(0, LONGEST_TITLE));
}
