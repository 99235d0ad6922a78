import { rememberingLast } from '../runtime/remembering.ts';
import type { Failure } from './failure.ts';
import type { GroupHold } from './group-hold.ts';
import type { Mask } from './hide.ts';
import type { AnyKind, Row } from './message-kind.ts';
import type { Metadata } from './received.ts';
import type { RowKey } from './row-key.ts';
import type { FollowUpOptions } from './send.ts';
import type { Position, Progress } from './steps.ts';
import type { ForeignDeath } from './foreign-death.ts';

/**
 * Why a job is dead or discarded:
 *
 * - `attempts_exhausted`: its last attempt has failed.
 * - `invalid_message`: its data is invalid, or its handler has thrown an `InvalidMessageError`.
 * - `refused_by_endput`: the database has refused its result.
 * - `consumer_crashed`: it kept crashing its consumer.
 * - `canceled` and `erased`: it was discarded for good.
 */
export type DeadLetterReason =
  'attempts_exhausted' | 'invalid_message' | 'refused_by_endput' | 'consumer_crashed' | 'canceled' | 'erased';

/**
 * A parsed body: normally a message's data, or a notice that its source row was deleted. The `description` field identifies the table
 * description that a copy must match before the row is written. The `mask` field is only set if the kind hides fields.
 */
export type Content =
  | {
      kind: AnyKind;
      message: unknown;
      metadata?: Metadata & { scheduledAt?: Date };
      description?: string | undefined;
      group?: string;
      /** @internal Only set if the kind has a priority or a debounce key. */
      timing?: Timing | undefined;
      /** @internal Only set if the kind's `retries.attempts` is a function. */
      maxAttempts?: number | undefined;
      /** The `send_at` field. Only used when the message is first accepted. */
      sendAt?: Date;
      /** @internal The parsed body. Only set if the data contains long numbers that were converted to strings. */
      withLongNumbers?: unknown;
      mask?: Mask;
    }
  | { kind: AnyKind; deletion: Deletion; description?: string | undefined; mask?: Mask }
  | { unreadable: string };

export interface Deletion {
  /** Whether the row in the destination is deleted too. */
  isFollowed: boolean;
  /** The primary key's column names and values. */
  key: Readonly<Record<string, string>>;
  /** Like `key`, but with the values in the form that handlers receive. Only sent for kinds that handle deletions. */
  keyData?: RowKey;
  /** Set if the row still exists and only its key's spelling changed, such as from 1 to 1.00. Deleting the old key must not remove that row. */
  successor?: { messageId: string; key: Deletion['key'] };
}

/** The version of a source row that a message carries. */
export interface Version {
  /** A version with a higher number was read later. */
  number: number;
  /** A hash of the content, as 32 hexadecimal digits. Undefined if the row was deleted. */
  digest: string | undefined;
  /** The primary key's column names and values, as JSON. Plugin sources may omit this. */
  key: string | undefined;
  /** True if the row comes from a snapshot of the whole table, so it has not necessarily changed. */
  isWalk?: boolean;
  /** Stored versions below this number are replaced even if their content is the same. */
  rerun?: number;
}

/** One piece of a large row's body. `start` is its byte offset, and `size` is the total body size. */
export interface Chunk {
  messageId: string;
  version: number;
  kind: string;
  start: number;
  size: number;
  bytes: Buffer;
}

/** What a kind's `priority`, `debounce` and `unique` say about one message. */
export interface Timing {
  priority?: number | undefined;
  /** `key` is a UUID, and the times are in milliseconds. */
  /** A run in its kind's group has the ID of its schedule as `key`, and the schedule's own group as `ownGroup`. */
  debounce?: { key: string; wait: number; maxWait: number | undefined; unique?: true; ownGroup?: string } | undefined;
}

/** A message's lane and group in the scheduler. The timing is only written, and is not read back with the row. */
export interface Placement extends Timing {
  lane: string;
  group: string;
  /** When a scheduled message is due. */
  at?: Date | undefined;
  /** @internal The send time in epoch milliseconds. Only set if the message came through an intake queue. */
  sentAt?: number | undefined;
}

/** The message fields supplied by the sender. */
export interface Arrived {
  messageId: string;
  kind: string;
  /** The name of the sending system. */
  source: string;
  traceparent: string | undefined;
  /**
   * Returns the raw bytes, or undefined if the destination has purged them, which happens some time after the message is stored. Messages
   * that arrived in a list are serialized on demand.
   */
  body: () => Buffer | undefined;
  /** Undefined if the source does not version its messages, in which case they cannot change. */
  version?: Version | undefined;
  /** Only set if the message uses the scheduler. Once such a message has a row, it only runs under a lease. */
  placement?: Placement | undefined;
  /** The searchable title, if the sender has already computed it. See `keptTitleOf`. */
  keptTitle?: string | undefined;
  /** @internal In epoch milliseconds. Only set if the message came from the broker. */
  publishedAt?: number | undefined;
  /** @internal Tells this message from an earlier one with its ID. It is when the message was sent or first seen, in Unix microseconds. */
  life?: number | undefined;
}

export interface MessageBase extends Arrived, Position {
  /** The body as a string, if already available and pure ASCII. Parsing this instead of the bytes avoids two copies. */
  asciiBody?: string | undefined;
  /** The body size, if the body was too large to fetch with the row. `body()` returns undefined until the body is loaded separately. */
  largeBytes?: number | undefined;
  /** The parsed body, cached by `contentOf`. */
  content: Content | undefined;
  /** Results of completed steps. Undefined before the first step is done, and for kinds without steps. */
  progress: Progress | undefined;
  /** True if the last attempt before the current cycle failed. */
  followsFailure?: boolean | undefined;
  /** True if the current cycle's content was erased. */
  isErased?: boolean | undefined;
  /** @internal True if it was canceled while an attempt ran. */
  wasAborted?: boolean | undefined;
  /** @internal True for another program's dead letter, which never runs, and has no body here. */
  isLetter?: boolean | undefined;
  /** The stored message that this newer version will overwrite once its first attempt is settled. Only set for copied rows in the state `new`. */
  replaces?: KeptMessage | undefined;
}

/**
 * A job as a listener sees it. These are the fields that you will usually need:
 *
 * - `messageId`, `kind` and `source`: its ID, the name of its kind, and the system that has sent it.
 * - `attempt`: the number of finished attempts. A redrive resets it to 0, and increases `cycle`.
 * - `state`: `new` until it has a row in the database, and then `waiting`, `stored`, `deleted`, `dead` or `discarded`.
 * - `error` and `reason`: the last {@link Failure}, and the {@link DeadLetterReason} of a dead or discarded job. A waiting job without an
 *   error has finished a step, or has not been attempted yet.
 * - `settledAt` and `dueAt`: when the last attempt ended and when the next is due, on this process's clock.
 */
export type Message = MessageBase &
  (
    | { state: 'new'; settledAt?: undefined; dueAt?: undefined; reason?: undefined; error?: undefined }
    | { state: 'waiting'; settledAt: Date; dueAt: Date; reason?: undefined; error: Failure | undefined }
    | { state: 'stored' | 'deleted'; settledAt: Date; dueAt?: undefined; reason?: undefined; error?: undefined }
    | { state: 'dead' | 'discarded'; settledAt: Date; dueAt?: undefined; reason: DeadLetterReason; error: Failure }
  );

/** A message that has a row in the destination. */
export type KeptMessage = Exclude<Message, { state: 'new' }>;
export type MessageState = KeptMessage['state'];

/** A message sent during an attempt. It is created when the attempt is settled. */
export interface FollowUp {
  messageId: string;
  /** @internal Only set if it has a key. See `idsOfKey`. */
  alias?: string | undefined;
  kind: string;
  body: Buffer;
  keptTitle?: string | undefined;
  placement: Placement;
  traceparent: string;
  options: FollowUpOptions;
  /** `performance.now()` at send time. Used to order follow-ups when several attempts share a transaction. */
  sentAt: number;
}

/** @internal A message that a step waits for. A key can stand for two IDs. `key` is only for display. */
export interface WaitEntry {
  ids: string[];
  kind?: string;
  key?: string;
}

/** @internal A wait that a step has begun. It gets a row only if it has entries. */
export interface NewWait {
  id: string;
  entries: WaitEntry[];
  passesDead: boolean;
  /** False if the same attempt creates all awaited messages. */
  mayExist: boolean;
}

/**
 * What an attempt has led to. Its `state` is one of these:
 *
 * - `stored`: the job has succeeded.
 * - `deleted`: the deletion of a source's row was applied.
 * - `waiting`: the next attempt is due after `delay` milliseconds. It has an `error`, unless a step has finished or was postponed.
 * - `dead`: the job is a dead letter, with `reason`, `error` and `title`.
 *
 * `followUps` lists the jobs that the attempt has sent. A failed attempt only has those of `storeDead`.
 */
export type Outcome = NextState & {
  followUps?: readonly FollowUp[];
  /** @internal */
  wait?: NewWait;
};

/** @internal A result as `keep.result` stores it. It has neither field if the handler has returned nothing. */
export interface KeptResult {
  json?: string;
  notKept?: 'too_large' | 'unwritable';
}

type NextState =
  /** `row` is empty unless the kind has a table. `result` is passed to the kind's `store`. */
  | {
      state: 'stored';
      kind: AnyKind;
      row: Row;
      result?: unknown;
      error?: undefined;
      /** @internal */
      keepsData?: true;
      /** @internal */
      keptResult?: KeptResult;
    }
  /** The source row's deletion was applied. */
  | { state: 'deleted'; kind: AnyKind; deletion: Deletion; error?: undefined }
  /** The next attempt is due after `delay` ms. If there is no error, a step has finished or been postponed, as recorded in `progress`. */
  | { state: 'waiting'; delay: number; error: Failure; progress?: undefined }
  | { state: 'waiting'; delay: number; error?: undefined; progress: Progress }
  /** `title` is the display name shown to operators. */
  | { state: 'dead'; reason: DeadLetterReason; error: Failure; title: string | undefined };

/** A dead letter's reason, error and display title. */
export type Dead = Omit<Extract<NextState, { state: 'dead' }>, 'state'> & {
  /** Set if the message died in another program, before we read it. */
  at?: Date | undefined;
  /** @internal */
  foreign?: ForeignDeath | undefined;
};

/** A finished attempt, as a listener sees it. */
export interface Attempt {
  /** The job as it was before the attempt. */
  message: Message;
  /** The state of the job after the attempt. */
  outcome: Outcome;
  /** When the attempt ended. */
  endedAt: Date;
  /** Milliseconds spent in the handler. Undefined if no handler ran. */
  durationMs: number | undefined;
  /** The handler's start order within its lane. If several result rows have the same key, the highest number wins. */
  turn?: number | undefined;
  /** Set if the attempt failed with an error that pauses the whole group. */
  hold?: GroupHold | undefined;
  /** @internal Set if the message has to die without its kind's `storeDead`. */
  hasStoreDeadFailed?: true;
}

/** Creates a message that has no row yet. Every message starts in this state, however it arrives. */
export const newMessage = (arrived: Arrived, content?: Content): Message => messageFrom(arrived, content) as Message;

/** Starts a new cycle for a newer version of a message. Nothing is written to the destination until the first attempt is settled. */
export function newVersion(arrived: Message, replaces: KeptMessage): Message {
  const message = messageFrom(arrived, arrived.content);
  message.cycle = replaces.cycle + 1;
  message.replaces = replaces;
  return message as Message;
}

// Copied field by field: spreading the object takes several microseconds per message.
const messageFrom = (arrived: Arrived, content: Content | undefined) =>
  ({
    messageId: arrived.messageId,
    kind: arrived.kind,
    source: arrived.source,
    cycle: 0,
    attempt: 0,
    traceparent: arrived.traceparent,
    body: arrived.body,
    asciiBody: undefined as Message['asciiBody'],
    largeBytes: undefined as Message['largeBytes'],
    version: arrived.version,
    placement: arrived.placement,
    keptTitle: arrived.keptTitle,
    publishedAt: arrived.publishedAt,
    life: arrived.life,
    content,
    progress: undefined as Message['progress'],
    followsFailure: undefined as Message['followsFailure'],
    isErased: undefined as Message['isErased'],
    wasAborted: undefined as Message['wasAborted'],
    isLetter: undefined as Message['isLetter'],
    replaces: undefined as Message['replaces'],
    state: 'new' as Message['state'],
    settledAt: undefined as Message['settledAt'],
    dueAt: undefined as Message['dueAt'],
    reason: undefined as Message['reason'],
    error: undefined as Message['error'],
  }) satisfies Record<keyof Message, unknown>;

const dueDate = rememberingLast((time: number) => new Date(time));

/** Returns the message as it will be once the attempt is settled. */
export function messageAfter({ message, outcome, endedAt }: Attempt): KeptMessage {
  const after = messageFrom(message, message.content);
  after.cycle = message.cycle;
  after.attempt = message.attempt + 1;
  after.largeBytes = message.largeBytes;
  after.progress = message.progress;
  after.followsFailure = message.followsFailure;
  after.state = outcome.state;
  after.settledAt = endedAt;
  if (outcome.state === 'waiting') {
    after.dueAt = dueDate(endedAt.getTime() + outcome.delay);
    after.error = outcome.error;
    if (outcome.progress) after.progress = outcome.progress;
  } else if (outcome.state === 'dead') {
    after.reason = outcome.reason;
    after.error = outcome.error;
  }
  return after as KeptMessage;
}
