// Describes an operator's changes to another program's dead letter.
import Type, { type Static } from 'typebox';
import { MAX_BODY_BYTES } from '../../../messages/body.ts';
import { named, nullable } from '../schemas.ts';

export const LetterChanges = Type.Object(
  {
    text: Type.Optional(Type.String({ maxLength: MAX_BODY_BYTES, description: 'The body that its service gets.' })),
    headers: Type.Optional(
      Type.Record(Type.String(), nullable(Type.String(), 'A header keeps its type. Null removes it.')),
    ),
    queue: Type.Optional(Type.String({ minLength: 1, description: 'Sends it to this queue, like `to` in a redrive.' })),
  },
  {
    additionalProperties: false,
    minProperties: 1,
    description: "The changes to another program's dead letter. Use it instead of `body`.",
  },
);
export type LetterChanges = Static<typeof LetterChanges>;

export const LetterDraft = named('LetterDraft', {
  text: nullable(Type.String(), 'The body, without hidden values. Null if it cannot be edited.'),
  charset: Type.Optional(Type.String({ description: 'The character set that the letter declares.' })),
  refusal: nullable(Type.String(), 'Why the body cannot be edited.'),
  headers: Type.Record(Type.String(), Type.String(), { description: 'The headers that can be edited.' }),
  queues: Type.Array(Type.String(), { description: 'Where it can be sent. Empty without the management API.' }),
});
export type LetterDraft = Static<typeof LetterDraft>;
