// The fields that keep our own reasons apart from the error of a letter's service.
import Type, { type Static } from 'typebox';
import { FATES, type LetterFacts } from '../../../db/destination/dead-letters/fates.ts';
import { SEND_STATES, WHY_NOT_RETRIED } from '../../../messages/letter-facts.ts';
import { nullable } from '../schemas.ts';

export const FateName = Type.Enum([...FATES], {
  description:
    "not_sent: we could not send another program's letter. unknown: we sent it, and would have missed another death.",
});

export const FactFields = Type.Partial(
  Type.Object({
    not_retried: Type.Object(
      { code: Type.String({ description: `Such as ${Object.keys(WHY_NOT_RETRIED).join(', ')}.` }), why: Type.String() },
      { description: "Why the last death of another program's letter has led to no automatic retry." },
    ),
    fate: Type.Object(
      {
        state: Type.Enum([...FATES, 'given_back'], {
          description: `not_sent: ${SEND_STATES.not_sent}. unknown: ${SEND_STATES.unknown}. given_back: ${SEND_STATES.given_back}.`,
        }),
        why: nullable(Type.String(), 'Includes the remedy. Null if it was given back.'),
      },
      { description: "Set if the last send of another program's letter has ended without another death." },
    ),
    known: Type.Object(
      { id: Type.String(), note: Type.String() },
      { description: 'The known cause that keeps this letter from notifying, and from counting as a problem.' },
    ),
    times_sent: Type.Integer({ description: "How often another program's letter was retried or redriven." }),
  }),
);

export function shownFacts(facts: LetterFacts | null): Static<typeof FactFields> {
  if (!facts) return {};
  const { notRetried: code, fate, timesSent, known } = facts;
  return {
    ...(code && { not_retried: { code, why: WHY_NOT_RETRIED[code] } }),
    ...(fate && { fate }),
    ...(known && { known }),
    times_sent: timesSent,
  };
}
