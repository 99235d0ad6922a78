// Describes an operation and its progress for the API.
import Type, { type Static } from 'typebox';
import { countRefused } from '../../../db/destination/dead-letters/corrections.ts';
import { countFates, type FateCounts, NO_FATES, readLastStep } from '../../../db/destination/dead-letters/fates.ts';
import { type Operation as KnownOperation, readWorstError } from '../../../db/destination/dead-letters/operations.ts';
import { askedFilter } from '../../../db/destination/dead-letters/selection.ts';
import type { Pool } from '../../../db/pool.ts';
import { countRepeated, countUnsent } from '../../../desk/store/due-sends.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { currentName } from '../by-kind.ts';
import { FateName } from '../desk/letter-facts.ts';
import { named, nullable, shown, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import { Hint, LetterFilter, Unread } from './filter.ts';
import { readQuotedCauses } from './quoted-causes.ts';
import { RetryingLeftOut, UnknownFates } from './selection.ts';

const fateFields = {
  not_sent: Type.Optional(
    Type.Integer({ description: 'The part of `dead_again` that we could not send. Missing if 0.' }),
  ),
  unknown: Type.Optional(
    Type.Integer({
      description: 'The part of `dead_again` that we sent, and whose next death we could have missed. Missing if 0.',
    }),
  ),
};
const Reasons = Type.Optional(
  Type.Array(Type.Object({ fate: FateName, why: Type.String(), count: Type.Integer() }), {
    description:
      'The three most frequent reasons for `not_sent`, and for `unknown`, largest first. Missing if there are none.',
  }),
);
const DEAD_AGAIN = 'Those that are not in `not_sent` or `unknown` have died again.';

export const Operation = named('Operation', {
  id: Type.String({ description: 'UUID.' }),
  kind: Type.Enum(['redrive', 'discard', 'restore', 'edit', 'rebuild']),
  state: Type.Enum(['running', 'paused', 'stopped', 'cancelled', 'done'], {
    description:
      'stopped: by its canary; it can be resumed. done: all messages are sent or marked; some outcomes may be pending.',
  }),
  waits_for: nullable(
    Type.String(),
    "Why the operation waits: the broker's error, a hazard of another program's queue, or the evidence that its letters lack.",
  ),
  waits_for_queue: Type.Optional(
    Type.String({ description: 'The queue, if `waits_for` is about a queue of another program.' }),
  ),
  stopped_by: nullable(
    Type.Object({
      sent: Type.Integer({ description: 'Messages in the last step.' }),
      dead_again: Type.Integer({ description: `How many of them are dead letters again. ${DEAD_AGAIN}` }),
      ...fateFields,
      error: nullable(Type.String(), 'The most frequent error of those that died again.'),
      reasons: Reasons,
    }),
    'Why the canary stopped it.',
  ),
  actor: Type.String(),
  comment: nullable(Type.String(), 'The comment, or the reason for a discard.'),
  kinds: Type.Array(Type.String(), {
    description: 'The kinds of its messages, sorted by name. Empty if they were not recorded.',
  }),
  queues: Type.Array(Type.String(), {
    description: "The queues in which other programs' letters had died, and the one that was chosen for them.",
  }),
  sends_back: Type.Optional(
    Type.Boolean({ description: 'True if all its messages belong to other programs. Otherwise missing.' }),
  ),
  to: Type.Optional(Type.String({ description: 'The queue that was chosen for its letters. Otherwise missing.' })),
  filter: nullable(
    LetterFilter,
    'Null if messages were selected by ID, or with `again`. The values of `q` and `where` are not recorded, because they may name a person.',
  ),
  cause: Type.Optional(
    Type.String({
      description: 'The text of the cause in `filter`. Missing until a letter is taken, and once all are erased.',
    }),
  ),
  changes: Type.Optional(
    Type.Array(Type.String(), {
      description: 'For an edit of many letters, its rules without their values. Empty for an upload.',
    }),
  ),
  /** Only the response that starts the operation has these four. */
  unread: Unread,
  unknown_fates: UnknownFates,
  retrying_left_out: RetryingLeftOut,
  hint: Hint,
  rate: nullable(Type.Integer(), 'Maximum number of messages per second. Null if unlimited.'),
  canary: nullable(
    Type.Object({
      max_dead_share: Type.Number(),
      step: Type.Integer({ description: 'Size of the current step: 1, 10, 100 and so on.' }),
    }),
    'Null if the operation has no canary.',
  ),
  started_at: Time('When the operation was started'),
  finished_at: nullable(Time('When everything was sent, or the operation was cancelled'), 'Null until then.'),
  messages: Type.Object(
    {
      total: Type.Integer({ description: 'Messages that were counted by the preview, or else at the start.' }),
      waiting: Type.Integer({ description: 'Messages that are not sent yet.' }),
      sent: Type.Integer({ description: 'Messages that the operation has redriven or marked, with any outcome.' }),
      stored: Type.Integer({
        description:
          "Sent messages that are stored now. Another program's letter counts as stored if it was not seen again.",
      }),
      dead_again: Type.Integer({ description: `Messages that are dead letters again. ${DEAD_AGAIN}` }),
      ...fateFields,
      erased: Type.Optional(
        Type.Integer({ description: 'The part of `dead_again` that was erased, and may not have died. Missing if 0.' }),
      ),
      handled_since: Type.Optional(
        Type.Integer({ description: 'The part of `dead_again` that was redriven or discarded later. Missing if 0.' }),
      ),
      not_corrected: Type.Optional(
        Type.Integer({ description: "Letters that stay dead, because an edit's rules did not apply. Missing if 0." }),
      ),
      skipped: Type.Integer({
        description:
          'Messages that were skipped, because they had changed since they were counted, or were with their service for a retry.',
      }),
    },
    { description: 'A cancelled operation does not touch its waiting messages.' },
  ),
  reasons: Reasons,
  repeated: Type.Optional(
    Type.Integer({
      description: 'How many of its letters a crash may have sent to their service twice. Missing if 0.',
    }),
  ),
  refusals: Type.Optional(
    Type.Array(Type.Object({ why: Type.String(), count: Type.Integer() }), {
      description: 'The five most frequent reasons for `not_corrected`, largest first. Missing if there are none.',
    }),
  ),
});

/** The last step of a canary. `error` is the most common one among the messages that died again. */
type Step = FateCounts & { error?: string | undefined };

/** The fates are counted a moment after `deadAgain`, so they can be ahead of it. */
function partsOf(deadAgain: number, fates: FateCounts) {
  const notSent = Math.min(deadAgain, fates.not_sent);
  const unknown = Math.min(deadAgain - notSent, fates.unknown);
  return { dead_again: deadAgain, ...(notSent > 0 && { not_sent: notSent }), ...(unknown > 0 && { unknown }) };
}

/** Says what has become of the messages that an operation has not stored. */
function sequelOf({ deadAgain, stillDead, erased }: KnownOperation, fates: FateCounts) {
  const ofErased = Math.min(erased, deadAgain - fates.not_sent - fates.unknown);
  const handled = deadAgain - stillDead - erased;
  return { ...(ofErased > 0 && { erased: ofErased }), ...(handled > 0 && { handled_since: handled }) };
}

const reasonsOf = ({ reasons }: FateCounts) => reasons.length > 0 && { reasons };

export function shownOperation(
  operation: KnownOperation,
  kinds: Kinds,
  fates = NO_FATES,
  step: Step = NO_FATES,
  unsent = 0,
): Static<typeof Operation> {
  const { waitsForQueue, to, changes, notCorrected: refused, ...rest } = operation;
  // The filter of `again` is not about dead letters, so it would read as if the operation had taken those.
  const filter = operation.again ? null : operation.filter;
  const { state, total, taken, deadAgain, canaryTaken, canaryDead, maxDeadShare } = operation;
  const hasOnlyLetters = operation.kinds.length > 0 && operation.kinds.every((name) => isForeign(kinds, name));
  const untaken = state === 'done' ? 0 : Math.max(0, total - taken - refused);
  // The unsent letters are counted a moment after the operation was read.
  const withSender = Math.min(unsent, operation.underWay);
  return {
    ...shown({ ...rest, body: null, rules: null }),
    ...(changes && { changes }),
    ...(operation.waitsFor !== null && waitsForQueue && { waits_for_queue: waitsForQueue }),
    kind: operation.act,
    kinds: [...new Set(operation.kinds.map((name) => currentName(name, kinds)))].sort(),
    ...(to && { to }),
    ...(hasOnlyLetters && { sends_back: true }),
    filter: filter && askedFilter(filter),
    started_at: operation.orderedAt.toISOString(),
    stopped_by:
      state === 'stopped'
        ? {
            sent: taken - canaryTaken,
            ...partsOf(deadAgain - canaryDead, step),
            error: step.error ?? null,
            ...reasonsOf(step),
          }
        : null,
    canary: maxDeadShare === null ? null : { max_dead_share: maxDeadShare, step: operation.canaryStep ?? 1 },
    messages: {
      total: Math.max(total, taken + refused),
      waiting: untaken + withSender,
      sent: taken - withSender,
      stored: operation.stored,
      ...partsOf(deadAgain, fates),
      ...sequelOf(operation, fates),
      ...(refused > 0 && { not_corrected: refused }),
      skipped: Math.max(0, total - taken - refused - untaken),
    },
    ...reasonsOf(fates),
  };
}

async function explainStop(
  pool: Pool,
  { id, state, taken, canaryTaken }: KnownOperation,
  fates?: FateCounts,
): Promise<Step> {
  if (state !== 'stopped') return NO_FATES;
  if (fates) return readLastStep(pool, id, taken - canaryTaken);
  return { ...NO_FATES, error: await readWorstError(pool, id) };
}

type Context = Pick<Services, 'pool' | 'kinds' | 'masking'>;

const readCausesOf = (context: Context, operations: readonly KnownOperation[]) =>
  readQuotedCauses(
    context,
    operations.flatMap(({ id, filter }) => (filter?.cause_key ? id : [])),
  );

async function describeWithCause(
  { pool, kinds }: Context,
  operation: KnownOperation,
  cause: string | undefined,
): Promise<Static<typeof Operation>> {
  const { id } = operation;
  const fates = (await countFates(pool, operation.deadAgain > 0 ? [id] : [])).get(id);
  const maySend = operation.underWay > 0 && operation.state !== 'done';
  const unsent = maySend ? await countUnsent(pool, id) : 0;
  const repeated = operation.queues.length > 0 ? await countRepeated(pool, id) : 0;
  const refusals = operation.notCorrected > 0 && { refusals: await countRefused(pool, id) };
  return {
    ...shownOperation(operation, kinds, fates, await explainStop(pool, operation, fates), unsent),
    ...refusals,
    ...(cause !== undefined && { cause }),
    ...(repeated > 0 && { repeated }),
  };
}

/** Like `shownOperation`, with the details that need further queries. */
export async function describeOperation(
  context: Context,
  operation: KnownOperation,
): Promise<Static<typeof Operation>> {
  const causes = await readCausesOf(context, [operation]);
  return describeWithCause(context, operation, causes.get(operation.id));
}

/** Like `describeOperation`, but checks the masking and reads the causes once for the whole list. */
export async function describeOperations(
  context: Context,
  operations: readonly KnownOperation[],
): Promise<Static<typeof Operation>[]> {
  const causes = await readCausesOf(context, operations);
  return Promise.all(operations.map((one) => describeWithCause(context, one, causes.get(one.id))));
}
