// The requests and responses about known causes.
import Type, { type Static } from 'typebox';
import { EFFECTS } from '../../../desk/known/cause.ts';
import { filterFields } from '../dead-letters/filter.ts';
import { named, nullable, strict, Time } from '../schemas.ts';
import { queueFields } from './queue-choice.ts';

export const DURATIONS = { usual: '7d', longest: '90d' };

const Effect = Type.Enum([...EFFECTS], {
  description:
    'keep: its letters are only muted. no_retry: they also become dead without retries. discard: they are then discarded, and can be restored.',
});

export const KnownCommand = strict('KnownCommand', {
  ...queueFields,
  where: filterFields.where,
  cause_key: filterFields.cause_key,
  note: Type.String({
    minLength: 1,
    maxLength: 500,
    pattern: '\\S',
    description: 'Why the letters are harmless. Whoever sees the letters or their notifications can read it.',
  }),
  for: Type.Optional(
    Type.String({
      maxLength: 20,
      description: `How long it lasts, up to ${DURATIONS.longest}. Default: ${DURATIONS.usual}.`,
    }),
  ),
  effect: Type.Optional(Effect),
  unless_over: Type.Optional(
    Type.String({
      maxLength: 20,
      description: 'It escalates above this rate, such as 5/m, 20/h or 100/d. Default: ten times its rate so far.',
    }),
  ),
});
export type KnownCommand = Static<typeof KnownCommand>;

const ShownCause = named('KnownCause', {
  id: Type.String(),
  state: Type.Enum(['active', 'escalated', 'ended'], { description: 'Only an active cause has any effect.' }),
  queues: Type.Array(Type.String()),
  queue_patterns: Type.Array(Type.String(), { description: "A member's pattern only covers their teams' queues." }),
  where: Type.Array(Type.String(), {
    description: 'Their values need a login, and those of hidden fields are left out.',
  }),
  cause_key: nullable(Type.String(), 'Null if it selects any error.'),
  note: Type.String(),
  actor: Type.String(),
  effect: Effect,
  added_at: Time('When it was added or renewed'),
  ends_at: Time('When it ends'),
  usual_per_hour: Type.Number({ description: 'Its average rate before it was first added.' }),
  unless_over: Type.Array(Type.String(), { description: 'It escalates above any of these rates.' }),
  escalation: Type.Optional(Type.Object({ at: Time('When it escalated'), over: Type.String() })),
  letters: Type.Object({
    dead: Type.Integer(),
    retrying: Type.Integer(),
    discarded: Type.Integer(),
    new: Type.Integer({ description: 'The letters that have come since it was added, in any state.' }),
    last_hour: Type.Integer({ description: 'The letters that have come in the last hour, also before a renewal.' }),
  }),
});
export type ShownCause = Static<typeof ShownCause>;

export const KnownList = named('KnownList', { known_causes: Type.Array(ShownCause, { description: 'Newest first.' }) });
export type KnownList = Static<typeof KnownList>;

export const KnownAdded = named('KnownAdded', {
  ...ShownCause.properties,
  renewed: Type.Boolean({ description: 'True if it has replaced a cause with the same selection.' }),
  hints: Type.Array(Type.String(), {
    description: 'Names the fields that no letter has yet, and warns if it may escalate again.',
  }),
});
export type KnownAdded = Static<typeof KnownAdded>;

export const KnownRemoved = named('KnownRemoved', ShownCause.properties);
