import { rememberingLast } from '../runtime/remembering.ts';
import type { Failure } from './failure.ts';
import type { GroupHold } from './group-hold.ts';
import type { Mask } from './hide.ts';
import type { AnyKind, Row } from './message-kind.ts';
import type { Metadata } from './received.ts';
import type { RowKey } from './row-key.ts';
import type { FollowUpOptions } from './send.ts';
import type { Position, Progress } from './steps.ts';

/** A message with the reason `canceled` or `erased` is discarded for good. A canceled one has never been a dead letter in its cycle. */
export type DeadLetterReason =
  'attempts_exhausted' | 'invalid_message' | 'refused_by_endput' | 'consumer_crashed' | 'canceled' | 'erased';

/**
 * A parsed body. A deletion is the last version of a row that was deleted at its source. `description` is the ID of the description
 * that the table of a copy has to fit first. `mask` is only set if the kind hides fields.
 */
export type Content =
  | {
      kind: AnyKind;
      message: unknown;
      metadata?: Metadata;
      description?: string | undefined;
      group?: string;
      /** The field `send_at`. It only has an effect when the message is accepted. */
      sendAt?: Date;
      /** @internal The parsed body, if its data has numbers that became strings. */
      withLongNumbers?: unknown;
      mask?: Mask;
    }
  | { kind: AnyKind; deletion: Deletion; description?: string | undefined; mask?: Mask }
  | { unreadable: string };

export interface Deletion {
  /** Whether the row in the destination is deleted too. */
  isFollowed: boolean;
  /** The names and values of the primary key. */
  key: Readonly<Record<string, string>>;
  /** Like `key`, but with the values as handlers get them. Only sent for kinds that handle deletions. */
  keyData?: RowKey;
  /** The row that the source has under another spelling of this key. The deletion must not remove it. */
  successor?: { messageId: string; key: Deletion['key'] };
}

/** The version of a source row that a message carries. */
export interface Version {
  /** A version with a higher number was read later. */
  number: number;
  /** A hash of the content, as 32 hexadecimal digits. Undefined if the row was deleted. */
  digest: string | undefined;
  /** The names and values of the row's primary key, as JSON text. The sources of plugins may leave it out. */
  key: string | undefined;
  /** True if the row comes from a snapshot of the whole table, so it has not necessarily changed. */
  isWalk?: boolean;
  /** Stored versions below this number are replaced even if their content is the same. */
  rerun?: number;
}

/** A part of the body of a large row. It begins at the offset `start`, and the whole body has `size` bytes. */
export interface Chunk {
  messageId: string;
  version: number;
  kind: string;
  start: number;
  size: number;
  bytes: Buffer;
}

/** The lane and group in which a message waits in the scheduler. */
export interface Placement {
  lane: string;
  group: string;
  /** When a scheduled message is due. */
  at?: Date | undefined;
  /** @internal When it was sent, in milliseconds since 1970, if it came through an intake queue. */
  sentAt?: number | undefined;
}

/** The part of a message that its sender determines. */
export interface Arrived {
  messageId: string;
  kind: string;
  /** The name of the system that sent it. */
  source: string;
  traceparent: string | undefined;
  /**
   * Returns the raw bytes. Undefined if the destination has deleted them, which it does some time after the message was stored. For a message that
   * came in a list they are serialized on demand.
   */
  body: () => Buffer | undefined;
  /** Undefined if the message cannot change, because its source does not number versions. */
  version?: Version | undefined;
  /** Only set if the message uses the scheduler. Once such a message has a row, it only runs under a lease. */
  placement?: Placement | undefined;
  /** The searchable title, if the sender has already computed it. See `keptTitleOf`. */
  keptTitle?: string | undefined;
}

interface MessageBase extends Arrived, Position {
  /** The body as text, if it is already available and has only ASCII characters. Parsing it saves two copies. */
  asciiBody?: string | undefined;
  /** The size of a body that was too large to be read with its row. `body` returns undefined until it has been read separately. */
  largeBytes?: number | undefined;
  /** The parsed body. Only set once `contentOf` has read it. */
  content: Content | undefined;
  /** Results of completed steps. Undefined before the first step is done, and for kinds without steps. */
  progress: Progress | undefined;
  /** True if the attempt before its current cycle failed. */
  followsFailure?: boolean | undefined;
  /** True if the content of its current cycle was erased. */
  isErased?: boolean | undefined;
  /** Only set on a `new` version of a copy: the older version that the destination still has. Settling the first attempt replaces it. */
  replaces?: KeptMessage | undefined;
}

/**
 * A message, as its row in the destination or its first delivery describes it. It is `new` until it has a row. `settledAt` is the end of its
 * last attempt, and `dueAt` the time of the next one, by the clock of this process. A message that waits without an error has finished a
 * step, or has not been attempted yet.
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

/** A message that an attempt has sent. It is created when the attempt is settled. */
export interface FollowUp {
  messageId: string;
  kind: string;
  body: Buffer;
  keptTitle?: string | undefined;
  placement: Placement;
  traceparent: string;
  options: FollowUpOptions;
  /** The value of `performance.now()` at the call. It orders the follow-ups of attempts that share a transaction. */
  sentAt: number;
}

/** The state in which an attempt leaves its message, and the messages that it sends. A failure has no follow-ups. */
export type Outcome = NextState & { followUps?: readonly FollowUp[] };

type NextState =
  /** `row` is empty unless the kind has a table. `result` is what the `store` of the kind gets. */
  | { state: 'stored'; kind: AnyKind; row: Row; result?: unknown; error?: undefined }
  /** The deletion of the source row took effect. */
  | { state: 'deleted'; kind: AnyKind; deletion: Deletion; error?: undefined }
  /** The next attempt is due after `delay` ms. Without an error, a step is done or postponed, and `progress` says how far the message has come. */
  | { state: 'waiting'; delay: number; error: Failure; progress?: undefined }
  | { state: 'waiting'; delay: number; error?: undefined; progress: Progress }
  /** `title` is the name under which the dead letter is shown to operators. */
  | { state: 'dead'; reason: DeadLetterReason; error: Failure; title: string | undefined };

/** Why a message is dead, and its title at the desk. */
export type Dead = Omit<Extract<NextState, { state: 'dead' }>, 'state'>;

/** A finished attempt. */
export interface Attempt {
  /** The message before the attempt. */
  message: Message;
  outcome: Outcome;
  endedAt: Date;
  /** Milliseconds spent in the handler. Undefined if no handler ran. */
  durationMs: number | undefined;
  /** A sequence number that increases with each handler that its lane starts. If several rows have the same key, the highest number wins. */
  turn?: number | undefined;
  /** Set if the attempt has failed with an error that makes its whole group wait. */
  hold?: GroupHold | undefined;
}

/** A message that has no row yet. Every message begins here, however it arrives. */
export const newMessage = (arrived: Arrived, content?: Content): Message => messageFrom(arrived, content) as Message;

/** A newer version of a message, before the first attempt of its cycle. The destination learns of it when that attempt is settled. */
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
    content,
    progress: undefined as Message['progress'],
    followsFailure: undefined as Message['followsFailure'],
    isErased: undefined as Message['isErased'],
    replaces: undefined as Message['replaces'],
    state: 'new' as Message['state'],
    settledAt: undefined as Message['settledAt'],
    dueAt: undefined as Message['dueAt'],
    reason: undefined as Message['reason'],
    error: undefined as Message['error'],
  }) satisfies Record<keyof Message, unknown>;

const dueDate = rememberingLast((time: number) => new Date(time));

/** The message once the attempt is settled. */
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
