// The responses about the queues of other programs.
import Type, { type Static } from 'typebox';
import { ForeignFields } from '../dead-letters/filter.ts';
import { named, nullable, Time } from '../schemas.ts';

export const MAX_RETRYING = 10;

export const RetryState = Type.Enum(['on', 'off', 'paused', 'stopped'], {
  description:
    'off: the config gives this queue no retries. paused: they wait for a resume. stopped: its letters become dead letters instead.',
});

const Queue = named('Queue', {
  queue: Type.String(),
  teams: Type.Optional(
    Type.Array(Type.String(), {
      description: 'The teams that own it. A member only gets their own. Missing if the config has no teams.',
    }),
  ),
  dead_letter_queues: Type.Array(Type.String(), { description: 'Where it dead-letters to. Empty if unknown.' }),
  dead: Type.Integer(),
  known: Type.Optional(Type.Integer({ description: 'The part of `dead` that has a known cause. Missing if 0.' })),
  unknown_fates: Type.Optional(
    Type.Integer({ description: 'The part of `dead` whose next death we could have missed. Missing if 0.' }),
  ),
  unread: Type.Optional(
    Type.Array(
      Type.Object({
        queue: Type.String(),
        letters: Type.Integer(),
        is_shared: Type.Boolean({ description: 'True if the letters may have died in other queues.' }),
      }),
      {
        description:
          'Its dead-letter queues that hold letters which no count includes yet. Missing if none does. A member of teams does not get those that other teams use, too.',
      },
    ),
  ),
  deaths: Type.Array(Type.Object({ death: ForeignFields.death, count: Type.Integer() }), {
    description: 'How they died, most frequent first.',
  }),
  first_died_at: nullable(Time('When the oldest of them died'), 'Null if none is dead.'),
  last_died_at: nullable(Time('When the newest of them died'), 'Null if none is dead.'),
  retrying: Type.Integer({ description: 'Letters that wait for an automatic retry, or for its outcome.' }),
  retry_state: RetryState,
  retry_control: Type.Optional(
    Type.Object(
      {
        since: Time('When they were paused or stopped'),
        actor: Type.String(),
        comment: nullable(Type.String(), "The operator's reason."),
      },
      { description: 'Only set while its retries are paused or stopped.' },
    ),
  ),
  retries: Type.Object(
    {
      succeeded: Type.Integer({
        description: 'They were sent back, and not seen again. We cannot see whether their service has processed them.',
      }),
      failed: Type.Integer({ description: 'Their last retry died again.' }),
    },
    {
      description:
        'The letters whose automatic retries have ended in the last 24 hours, except those whose last retry was not sent or has an unknown fate.',
    },
  ),
  consumers: nullable(Type.Integer(), 'A program that polls counts as one. Null if the management API does not say.'),
  backlog: nullable(Type.Integer(), 'Its ready messages. Null if the management API does not say.'),
  hazards: Type.Array(Type.Object({ verdict: Type.Enum(['go on', 'wait', 'refuse']), text: Type.String() }), {
    description: 'The risks of reading its dead-letter queues, and of sending letters back, each with its remedy.',
  }),
});
export type Queue = Static<typeof Queue>;

const asOf = Time('When the numbers were read');
export const QueueList = named('QueueList', {
  as_of: asOf,
  queues: Type.Array(Queue, {
    description: 'Those with a hazard that refuses come first, then those with the most dead letters.',
  }),
});
export const QueueDetails = named('QueueDetails', {
  as_of: asOf,
  ...Queue.properties,
  next_retries: Type.Array(
    Type.Object({
      message_id: Type.String(),
      title: nullable(Type.String(), 'Null if the body has none.'),
      deaths: Type.Integer({ description: 'How often it has died.' }),
      due_at: nullable(Time('When it is sent back'), 'Null if it has been sent, and we watch for another death.'),
    }),
    { description: `The first ${MAX_RETRYING} of the retrying letters.` },
  ),
});

export const QueueDeaths = named('QueueDeaths', {
  seconds: Type.Integer({ description: 'The width of a bar.' }),
  bars: Type.Array(
    Type.Object({
      from: Time('When the bar begins'),
      dead: Type.Integer({ description: 'Letters that are still dead, by their last death.' }),
      retrying: Type.Integer({ description: 'Letters that are being retried, by their first death.' }),
      recovered: Type.Integer({ description: 'Letters whose automatic retry has succeeded, by their first death.' }),
    }),
    { description: 'From before the oldest dead or retrying letter until now, or the last day if there is none.' },
  ),
  deploys: Type.Array(Time('When the first new consumer connected'), {
    description: "The times within the bars at which all of the queue's consumers were replaced.",
  }),
});
