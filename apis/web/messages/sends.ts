// Shows our sends of another program's letter.
import Type, { type Static } from 'typebox';
import { type KnownSend, readSends } from '../../../db/destination/dead-letters/fates.ts';
import type { Pool } from '../../../db/pool.ts';
import { maskOfMessage } from '../../../messages/content.ts';
import { SEND_STATES, type SendState } from '../../../messages/letter-facts.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { named, nullable, shown, Time } from '../schemas.ts';

/** Describes the values of an enumeration for the API's documentation. */
export const meaningsOf = (texts: Readonly<Record<string, string>>): string =>
  Object.entries(texts)
    .map(([value, text]) => `${value}: ${text}.`)
    .join(' ');

export const LetterSend = named('LetterSend', {
  cycle: Type.Integer(),
  attempt: Type.Integer({ description: 'The last attempt of the cycle when the send started.' }),
  origin: Type.Enum(['retry', 'redrive', 'return'], {
    description: 'retry: automatic. redrive: an operator asked for it. return: it goes back to its dead-letter queue.',
  }),
  state: Type.Enum(Object.keys(SEND_STATES) as SendState[], { description: meaningsOf(SEND_STATES) }),
  queue: nullable(Type.String(), 'The queue that receives it. Null if we found none.'),
  dead_letter_queue: nullable(Type.String(), 'The queue in which we would see it die again. Null if there is none.'),
  operation_id: nullable(Type.String(), 'Only a redrive has one.'),
  why: nullable(
    Type.String(),
    'Why it was not sent, why its fate is unknown, or why we have not waited for its delivery.',
  ),
  started_at: Time('When the send started'),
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

/** Resolves with undefined unless the message is another program's letter. */
export async function readShownSends(
  { pool, kinds }: { pool: Pool; kinds: Kinds },
  message: KeptMessage | undefined,
): Promise<LetterSend[] | undefined> {
  if (!message || !isForeign(kinds, message.kind)) return undefined;
  const mask = maskOfMessage(message, kinds) ?? String;
  const nameOf = (queue: KnownSend['queue']) => (queue === '' ? null : mask(queue));
  return (await readSends(pool, message.messageId)).map((send) => ({
    ...shown(send),
    queue: nameOf(send.queue),
    dead_letter_queue: nameOf(send.deadLetterQueue),
  }));
}
