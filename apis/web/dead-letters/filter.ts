// The dead-letter filter shared by list routes and operations.
import Type, { type Static } from 'typebox';
import type { DeadLetterFilter } from '../../../db/destination/dead-letters/dead-letters.ts';
import { isPlain } from '../../../messages/failure.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { invalidRequest } from '../../http/errors.ts';
import { KindAsked, namesAsked } from '../by-kind.ts';
import { RELEASED } from '../released/fields.ts';
import { strict, TimeAsked, Uuid } from '../schemas.ts';

export const LetterState = Type.Enum(['dead', 'discarded'], {
  description: 'dead: needs a decision by an operator. discarded: abandoned, with a reason.',
});
export const Reason = Type.Enum([
  'attempts_exhausted',
  'invalid_message',
  'refused_by_endput',
  'consumer_crashed',
  'canceled',
  'erased',
]);

export const filterFields = {
  state: Type.Optional(LetterState),
  source: Type.Optional(Type.String({ minLength: 1, maxLength: 63 })),
  kind: KindAsked,
  reason: Type.Optional(Reason),
  cause_key: Type.Optional(Uuid('The `cause_key` of a group.')),
  title: Type.Optional(
    Type.String({ minLength: 1, maxLength: 256, description: 'Beginnings of words in the title of a message.' }),
  ),
  ...RELEASED.filter,
  died_from: Type.Optional(TimeAsked('Only messages dead-lettered at this time or later')),
  died_before: Type.Optional(TimeAsked('Only messages dead-lettered before this time')),
};
export const LetterFilter = strict('LetterFilter', filterFields);
export type LetterFilter = Static<typeof LetterFilter>;

const ISO_8601 = /^\d{4}-\d{2}-\d{2}(T\d{2}:\d{2}(:\d{2}(\.\d{1,9})?)?(Z|[+-]\d{2}:?\d{2}))?$/i;

/** Normalizes a filter. Returns undefined if it can never match. Throws a 400 `ApiError` for an invalid time. */
export function readLetterFilter({ title, kind, ...asked }: LetterFilter, kinds: Kinds): DeadLetterFilter | undefined {
  if (title !== undefined && title !== (asked.product ?? title))
    throw invalidRequest('"product" is a deprecated name of "title". Send only "title".');
  const { source, product = title, cause_key, died_from, died_before } = asked;
  if (![source, kind, product].every((text = '') => isPlain(text))) return undefined;
  const names = namesAsked(kind, kinds);
  return {
    ...asked,
    ...(names && { kinds: names }),
    ...(product !== undefined && { product }),
    ...(cause_key !== undefined && { cause_key: cause_key.toLowerCase() }),
    ...(died_from !== undefined && { died_from: readTime('died_from', died_from) }),
    ...(died_before !== undefined && { died_before: readTime('died_before', died_before) }),
  };
}

function readTime(name: string, text: string): string {
  // Accept a space between the date and the time. Also restore the plus sign in a UTC offset, which URL decoding turns into a space.
  const time = text.replace(/^([\d-]{10}) (?=\d\d:)/, '$1T').replace(' ', '+');
  if (ISO_8601.test(time) && !Number.isNaN(Date.parse(time))) return new Date(time).toISOString();
  throw invalidRequest(`"${name}" must be a time such as 2026-01-31T12:00:00Z, or a day such as 2026-01-31.`);
}
