// Collects the messages sent by a handler or `store`. They are inserted later, in the transaction that settles the attempt.
import type { Logger } from '../runtime/logger.ts';
import { faultOfOptions } from '../runtime/options.ts';
import { BodyError, fieldsOf, idOfName, parseBody, traceparentOf } from './body.ts';
import { writeBody } from './content.ts';
import { InvalidMessageError } from './failure.ts';
import { type AnyKind, firstNameOf, type Kinds, NAMED } from './message-kind.ts';
import { lanesOf } from './lanes.ts';
import { timeOf } from './later.ts';
import { placementOfBody } from './placement.ts';
import type { Attempt, FollowUp, Message, Outcome } from './message.ts';
import { envelopeOf, FOLLOW_UP_SOURCE, idsOfKey } from './outgoing.ts';
import type { FollowUpOptions, Send } from './send.ts';
import { keptTitleOfBody } from './title.ts';

type Named = Pick<AnyKind, 'name'> | string;

/** The parts of the consumer that `send` depends on. */
export interface Sending {
  /** Returns undefined if the kind is not in the config. */
  kindOf: (given: Named) => AnyKind | undefined;
  laneOf: (kind: string) => string;
  /** Returns the `traceparent` for a follow-up that the message's current attempt sends now. */
  spanOf: (message: Message) => string;
}

/** The fallback when the consumer records no spans: propagate the parent message's trace context. */
const traceOfSender = ({ traceparent, messageId }: Message): string => traceparent ?? traceparentOf(messageId);

export const sendingOf = (kinds: Kinds, laneOf = lanesOf(kinds).of, spanOf = traceOfSender): Sending => ({
  kindOf: (given) => kinds.get(nameOf(given)),
  laneOf,
  spanOf,
});

/** Per-attempt limits on follow-up count and total size. Needed because a whole batch's follow-ups stay in memory until the commit. */
export const MAX_FOLLOW_UPS = 1_000;
export const MAX_MEBIBYTES = 4;

const NONE: readonly FollowUp[] = [];

export const followUpsOf = ({ outcome }: Attempt): readonly FollowUp[] => outcome.followUps ?? NONE;

/** Attaches follow-ups to the outcome if the handler or step completed. If a step has to run again, its follow-ups are dropped. */
export function withFollowUps(outcome: Outcome, followUps: readonly FollowUp[]): Outcome {
  if (followUps.length === 0 || outcome.error) return outcome;
  const isPostponed = outcome.state === 'waiting' && outcome.progress.results[outcome.progress.step] === undefined;
  return isPostponed ? outcome : { ...outcome, followUps };
}

/** Collects the follow-ups sent during one attempt. When collecting for `store`, pass the handler's follow-ups as the last argument. */
export function collectFollowUps(parent: Message, sending: Sending, earlier = NONE) {
  const followUps = [...earlier];
  let bytes = earlier.reduce((sum, { body }) => sum + body.length, 0);

  function add(given: Named, data: unknown, options: FollowUpOptions): string {
    if (!NAMED.accepts(given)) throw new BodyError(`kind must be ${NAMED.expected}`);
    const kind = sending.kindOf(given);
    if (!kind) throw new BodyError('the config has no such kind. Add it to kinds');
    if (kind.verbatim) throw new BodyError('it copies a table, so only a source can send its messages');
    checkOptions(options);
    const at = timeOf(options);
    const keyed = options.key === undefined ? undefined : idsOfKey(firstNameOf(kind), options.key);
    const messageId = keyed?.id ?? idOf(parent, followUps.length);
    const body = writeBody(kind, envelopeOf({ id: messageId, source: FOLLOW_UP_SOURCE, data }), options.key);
    if (followUps.length >= MAX_FOLLOW_UPS || bytes + body.length > MAX_MEBIBYTES * 1024 * 1024)
      throw new BodyError(
        `an attempt can send at most ${MAX_FOLLOW_UPS} messages, with ${MAX_MEBIBYTES} MiB in total. Send a few messages that each send a part`,
      );
    const parsed = parseBody(body);
    const keptTitle = keptTitleOfBody(kind, parsed);
    const placement = { lane: sending.laneOf(kind.name), ...placementOfBody(kind, parsed), at };
    const traceparent = sending.spanOf(parent);
    bytes += body.length;
    const sentAt = performance.now();
    followUps.push({
      messageId,
      alias: keyed?.alias,
      kind: kind.name,
      body,
      keptTitle,
      placement,
      traceparent,
      options: { ...options },
      sentAt,
    });
    return messageId;
  }

  const send: Send = (kind, data, options = {}) => {
    try {
      return add(kind, data, options);
    } catch (error) {
      if (!(error instanceof BodyError)) throw error;
      throw new InvalidMessageError(`cannot send a message of kind "${nameOf(kind)}": ${error.message}`);
    }
  };
  return { send, followUps: followUps as readonly FollowUp[] };
}
export type Collector = ReturnType<typeof collectFollowUps>;

/** Logs a call of `send` after its attempt has ended, and returns the nil UUID. Nothing awaits the caller, so throwing would end the process. */
export function refuseLateSend(parent: Message, kind: Named, logger: Logger): string {
  const text = `the attempt has already ended, so its message of kind "${nameOf(kind)}" was not sent. Unless it timed out or was interrupted, call send before returning`;
  logger.error({ kind: parent.kind, message_id: parent.messageId }, text);
  return '00000000-0000-0000-0000-000000000000';
}

/** Tolerates any value, because JavaScript callers may pass something other than a kind. */
const nameOf = (kind: Named): string => (typeof kind === 'string' ? kind : String(fieldsOf(kind).name));

function checkOptions(options: unknown): void {
  const fault = faultOfOptions('options', options, ['key', 'delay', 'at']);
  if (fault !== undefined) throw new BodyError(fault);
  const { key } = fieldsOf(options);
  if (key !== undefined && (typeof key !== 'string' || key === ''))
    throw new BodyError('key must be a text that is not empty');
}

/**
 * Derives the ID of a follow-up without a key, which is the same in every attempt. Cycles restart if a parent is sent again after
 * retention has deleted it, so the hash also covers the parent's life, or the version of its source row.
 */
function idOf(parent: Message, index: number): string {
  const { messageId, cycle, progress, version } = parent;
  const step = Object.values(progress?.results ?? {}).filter((result) => result !== undefined).length;
  const life = version ? { version: version.number } : { life: parent.life };
  return idOfName(JSON.stringify({ parent: messageId, cycle, step, index, ...life }));
}
