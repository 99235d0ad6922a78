// Shows our sends of another program's letter.
import Type, { type Static } from 'typebox';
import type { KnownSend } from '../../../desk/store/history.ts';
import { UNKNOWN_QUEUE } from '../../../desk/store/queues.ts';
import type { Mask } from '../../../messages/hide.ts';
import { SEND_STATES, type SendState } from '../../../messages/letter-facts.ts';
import { TimelineAttempt } from '../messages/timeline.ts';
import { named, nullable, shown, Time } from '../schemas.ts';

/** Describes the values of an enumeration for the API's documentation. */
export const meaningsOf = (texts: Readonly<Record<string, string>>): string =>
  Object.entries(texts)
    .map(([value, text]) => `${value}: ${text}.`)
    .join(' ');

export const LetterSend = named('LetterSend', {
  cycle: Type.Integer(),
  attempt: Type.Integer({
    description: 'It is 1 for a retry, whose cycle begins with the death before it, and otherwise 0.',
  }),
  origin: Type.Enum(['retry', 'redrive', 'return'], {
    description: 'retry: automatic. redrive: an operator asked for it. return: it goes back to its dead-letter queue.',
  }),
  state: Type.Enum(Object.keys(SEND_STATES) as SendState[], { description: meaningsOf(SEND_STATES) }),
  queue: nullable(Type.String(), 'The queue that receives it. Null if we found none.'),
  dead_letter_queue: nullable(Type.String(), 'The queue in which we would see it die again. Null if there is none.'),
  operation_id: nullable(Type.String(), 'Only a redrive has one.'),
  why: nullable(
    Type.String(),
    'Why it is still due, why it was not sent, why its fate is unknown, or why we have not waited for its delivery.',
  ),
  repeated: TimelineAttempt.properties.repeated,
  due_at: nullable(Time('When the send may start'), 'A return only has this if the letter was waiting for a retry.'),
  started_at: nullable(Time('When the send started'), 'Null if it has not.'),
  sent_at: nullable(Time('When RabbitMQ confirmed the letter'), 'Null if it has not.'),
  watch_until: nullable(
    Time('The send ends once we have read every letter that reached its dead-letter queue by this time'),
    'Null before the state `watching`.',
  ),
  ended_at: nullable(Time('When the send ended'), 'Null until then.'),
});
export type LetterSend = Static<typeof LetterSend>;

export const Sends = Type.Optional(
  Type.Array(LetterSend, {
    description: "Only another program's letter has this. Oldest first. Early cycles may have no record.",
  }),
);

/** The name of a queue can contain a hidden value of the letter, so `mask` applies to the names, and to the texts that quote them. */
export function shownSend({ queue, deadLetterQueue, waitsFor, repeats, ...send }: KnownSend, mask: Mask): LetterSend {
  const nameOf = (name: string) => (name === UNKNOWN_QUEUE ? null : mask(name));
  return {
    ...shown(send),
    attempt: send.origin === 'retry' ? 1 : 0,
    queue: nameOf(queue),
    dead_letter_queue: nameOf(deadLetterQueue),
    why: waitsFor === null ? send.why : mask(waitsFor),
    ...(repeats > 0 && { repeated: true }),
  };
}
