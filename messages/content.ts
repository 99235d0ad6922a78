import { hash } from 'node:crypto';
import { warnOnce } from '../runtime/arguments.ts';
import {
  BodyError,
  claimedMessageId,
  fieldsOf,
  isBodyError,
  limitOfKept,
  MAX_KEPT_BYTES,
  parseBody,
  parsedOf,
  parsedOfKept,
} from './body.ts';
import { hasCredentials } from './credentials.ts';
import { isInvalidMessage, isPlain, storableText, textOf } from './failure.ts';
import { type Mask, maskOf, maskOfBody, withResults } from './hide.ts';
import { exactNumber, hasLongNumbers, UnrepresentableError, writeJson } from './json.ts';
import type { AnyKind, Kinds } from './message-kind.ts';
import { timeIn } from './later.ts';
import { SCHEDULE_SOURCE } from './outgoing.ts';
import { groupOf, hasTiming, placementOfRun, textOfKey, timingOf } from './placement.ts';
import type { Content, Dead, Deletion, Message } from './message.ts';
import { metadataOf, receivedOf } from './received.ts';
import { attemptsOf } from './retries.ts';
import { titleOfRow } from './source-table.ts';
import { hideOf, learnKind } from './table-patterns.ts';

const UNTRUSTED =
  'it brings a change of a table, but only the RabbitMQ users in SOURCE_USERS, and that of the consumer, can change what is stored. ' +
  'If it came through RabbitMQ federation, set trust-user-id on the upstream, which otherwise clears the user_id';

/** Why a message is unreadable if reading it crashes the process. It is also how dead letters are recognized, so it must not change. */
export const CRASHED_READING =
  'the consumer crashed repeatedly while reading this message. Check the schema of its kind, and functions such as upgrade, title and group';

export const DEAD_OF_READING: Dead = {
  reason: 'consumer_crashed',
  error: { kind: 'consumer_crashed', message: CRASHED_READING },
  title: undefined,
};

export const crashesReaders = (content: Content | undefined): boolean =>
  content !== undefined && 'unreadable' in content && content.unreadable === CRASHED_READING;

/** The functions of its kind must not be called for such a dead letter. */
export const diedReading = ({ reason, error }: Message): boolean =>
  reason === 'consumer_crashed' && error.message === CRASHED_READING;

export type Read = typeof readContent;

/** Interprets a parsed body as a message of the named kind. `isVersion` is true if it carries a version of a source row. Never throws. */
export function readContent(name: string, parsed: unknown, kinds: Kinds, isVersion = false): Content {
  const content = readFields(name, parsed, kinds, isVersion);
  if ('kind' in content && content.kind.hide)
    content.mask = maskOf(content.kind.hide, parsed, 'message' in content && content.message);
  else if ('metadata' in content && hasCredentials(parsed)) content.mask = maskOf([], parsed);
  return content;
}

function readFields(name: string, parsed: unknown, kinds: Kinds, isVersion: boolean): Content {
  const fields = fieldsOf(parsed);
  const { origin, deleted, key, key_data: keyData, successor, refused, send_at: sendAt } = fields;
  // The source rejected this outbox entry. Check this first, because the entry may not even have a kind.
  if (typeof fields.refused_by_source === 'string') return { unreadable: fields.refused_by_source };
  const kind = kindOfBody(name, fieldsOf(origin), kinds, isVersion);
  if (typeof kind === 'string') return { unreadable: kind };
  const description = descriptionFor(kind, origin);
  const isDeletion = deleted === 'keep' || deleted === 'follow';
  if (isVersion) {
    if (typeof refused === 'string') return { unreadable: refused };
    const names = fieldsOf(key) as Record<string, string>;
    if (isDeletion && Object.keys(names).length > 0) {
      const deletion: Deletion = { isFollowed: deleted === 'follow', key: names };
      if (keyData !== undefined) deletion.keyData = fieldsOf(keyData);
      const messageId = claimedMessageId(successor);
      if (messageId) deletion.successor = { messageId, key: fieldsOf(fieldsOf(successor).key) as typeof names };
      return description ? { kind, deletion, description } : { kind, deletion };
    }
  } else if (kind.verbatim) return { unreadable: UNTRUSTED };
  try {
    const message = kind.read(parsed);
    // Senders call `check`, except for `ingestion.send_job`, which cannot.
    if (fields.unchecked === true) kind.check?.(message);
    if (description) return { kind, message, description };
    // `kind.read` decodes a received payload again, and may find a message type that was not detected on arrival. So prefer its metadata.
    const received = receivedOf(parsed) && (receivedOf(message) ?? receivedOf(parsed));
    const content: Content = received ? { kind, message, metadata: metadataOf(received) } : { kind, message };
    if (hasLongNumbers(parsed, 'data')) content.withLongNumbers = parsed;
    if (kind.group) content.group = groupOf(kind, message);
    if (hasTiming(kind)) content.timing = timingOf(kind, message);
    if (kind.attemptsOf) content.maxAttempts = attemptsOf(kind, message);
    if (typeof fields.scheduled_at === 'string' && fieldsOf(origin).system === SCHEDULE_SOURCE) {
      content.metadata = { scheduledAt: timeIn('scheduled_at', fields.scheduled_at, Infinity) };
      const { group, ...timing } = placementOfRun(kind, fieldsOf(origin).schedule, content.group);
      content.group = group;
      content.timing = timing;
    }
    if (sendAt !== undefined && sendAt !== null && !isVersion) content.sendAt = timeIn('send_at', sendAt);
    return content;
  } catch (error) {
    return { unreadable: isDeletion && !isVersion ? UNTRUSTED : textOf(error) };
  }
}

function descriptionFor(kind: AnyKind, origin: unknown): string | undefined {
  const needed = kind.copying?.create ? fieldsOf(origin).description : undefined;
  return typeof needed === 'string' ? needed : undefined;
}

/** Looks up a source row's kind and the table description it needs, using only the message's `origin` field. */
export function contentOfOrigin(name: string, origin: unknown, kinds: Kinds) {
  const kind = kindOfBody(name, fieldsOf(origin), kinds, true);
  return typeof kind === 'string' ? undefined : { kind, description: descriptionFor(kind, origin) };
}

/**
 * Returns a message's kind, or an error string. For tables matched by a pattern, the first row registers the kind. Later rows of that kind
 * must come from the same table, or two tables would overwrite each other.
 */
function kindOfBody(
  name: string,
  { system, table }: Record<string, unknown>,
  kinds: Kinds,
  isVersion: boolean,
): AnyKind | string {
  const kind = kinds.get(name);
  if (kind && (!kind.matched || (kind.matched.table === table && kind.matched.source === system))) return kind;
  const unknown = `no handler for messages of type "${name}"`;
  if (typeof system !== 'string' || typeof table !== 'string') return kind && !isVersion ? UNTRUSTED : unknown;
  if (!isVersion) return [...kinds.values()].some(({ standsFor }) => standsFor?.(system, table)) ? UNTRUSTED : unknown;
  const target = learnKind(kinds, { source: system, table, kind: name });
  return typeof target === 'object' ? target.kind : (target ?? unknown);
}

/** Whether a message is unreadable here, but a consumer with other kinds might read it. No consumer reads table changes from untrusted senders. */
export const mayNeedOtherKind = (content: Content): boolean =>
  'unreadable' in content && content.unreadable !== UNTRUSTED;

/** Parses a message's body and caches the result on the message. Never throws. */
export function contentOf(message: Message, kinds: Kinds): Content {
  if (message.content) return message.content;
  message.content = diedReading(message) ? { unreadable: CRASHED_READING } : readKept(message, kinds);
  if (message.progress) maskAlso(message, Object.values(message.progress.results));
  return message.content;
}

/** Returns how many attempts a message gets, if its kind derives that from the data and the data is readable. */
export function ownAttemptsOf(message: Message, kinds: Kinds): number | undefined {
  const content = kinds.get(message.kind)?.attemptsOf && contentOf(message, kinds);
  return content && 'message' in content ? content.maxAttempts : undefined;
}

/** Extends the mask of a parsed message to the hidden fields in the results of its handler or steps. */
export function maskAlso({ content }: Message, results: readonly unknown[]): void {
  if (content && 'kind' in content && content.kind.hide)
    content.mask = withResults(content.mask, content.kind.hide, results);
}

function readKept(message: Message, kinds: Kinds): Content {
  const { messageId, kind, body, asciiBody, largeBytes = 0, version, state, attempt, error } = message;
  // Another consumer has rejected this job from SQL, so it lacks its group and its key. See consumer/scheduler/sql-jobs.ts.
  if (state === 'waiting' && attempt === 0 && error) return { unreadable: error.message };
  const kept = asciiBody ?? body();
  if (largeBytes > MAX_KEPT_BYTES)
    return { unreadable: `the body has ${largeBytes} bytes, which is too large to read` };
  if (kept === undefined) return { unreadable: 'its body was deleted' };
  try {
    const parsed = parseBody(kept, limitOfKept(messageId, kept));
    const claimed = fieldsOf(parsed).message_id === messageId ? messageId : claimedMessageId(parsed);
    if (claimed === undefined) return { unreadable: 'message_id is missing or not a UUID in lower case' };
    const content = readContent(kind, parsed, kinds, version !== undefined);
    if (claimed === messageId || 'unreadable' in content) return content;
    // The IDs differ because the message was unreadable on arrival and got a hash as its ID. Don't process it, because its source may also
    // have sent it under the real ID.
    return { unreadable: `its message_id is ${claimed}: edit it, or have its source publish it again` };
  } catch (error) {
    return { unreadable: textOf(error) };
  }
}

/** Returns a mask that redacts this message's hidden values from text such as errors, or undefined if it has nothing to hide. */
export function maskOfMessage(message: Message, kinds: Kinds): Mask | undefined {
  const kind = kinds.get(message.kind);
  if (!kind?.hide) return message.content && 'kind' in message.content ? message.content.mask : undefined;
  const content = contentOf(message, kinds);
  if ('kind' in content) return content.mask;
  const body = message.asciiBody ?? message.body();
  return maskOfBody(kind.hide, body && parsedOfKept(message.messageId, body));
}

/**
 * A message that is unreadable on arrival gets a hash as its ID. For such messages that are now readable, maps the hash to the ID in the body. Skips kinds that
 * define `identify`, because their result may already be stored under yet another ID, and we only check for that when an operator edits the message.
 */
export function ownIdsOf(messages: readonly Message[], kinds: Kinds): Map<string, string> {
  const ownIds = new Map<string, string>();
  for (const { messageId, kind, body, version } of messages) {
    const bytes = version || kinds.get(kind)?.identify ? undefined : body();
    const parsed = bytes && parsedOf(bytes);
    const claimed = claimedMessageId(parsed) ?? messageId;
    if (claimed !== messageId && 'message' in readContent(kind, parsed, kinds)) ownIds.set(messageId, claimed);
  }
  return ownIds;
}

/** The digest excludes these envelope fields, because they can change while the row stays the same, for example after a restore. */
const ENVELOPE_FIELDS = new Set(['schema_version', 'message_id', 'origin', 'processing']);

/** Hashes a source row message's content to 32 hex digits. The algorithm must never change, because destinations store the digests. */
export function digestOf(fields: Record<string, unknown>): string {
  let text = '';
  for (const name in fields) if (!ENVELOPE_FIELDS.has(name)) text += `${name}:${JSON.stringify(fields[name])}\n`;
  return hash('md5', text, 'hex');
}

/** The sentinel digest for a row excluded by its kind's filter. The row is treated as deleted, but still counts in the source's balance. */
export const FILTERED = 'f'.repeat(32);

/** In characters. */
export const LONGEST_TITLE = 256;

/** Returns undefined if the title cannot be read. Never throws. */
export function titleOf(kind: string, body: unknown, kinds: Kinds): string | undefined {
  try {
    const { deleted, key, origin } = fieldsOf(body);
    const isDeletion = typeof deleted === 'string' && key !== undefined;
    const title: unknown = isDeletion ? titleOfRow(kind, fieldsOf(key)) : kinds.get(kind)?.title(body);
    if (typeof title !== 'string') return undefined;
    const hide = hideOf(kinds, kind, origin);
    return storableText((hide ? maskOf(hide, body)(title) : title).slice(0, LONGEST_TITLE));
  } catch {
    return undefined;
  }
}

/** Serializes a message. Throws a `BodyError` if a consumer would reject the message. `key` is the sender's. */
export function writeBody(kind: Pick<AnyKind, 'read'> & Partial<AnyKind>, given: object, key?: unknown): Buffer {
  try {
    const text = writeJson(given, (name, value) => {
      if (isPlain(name) && (typeof value !== 'string' || isPlain(value))) return exactNumber(name, value);
      throw new BodyError('a text contains a NUL character or half of a surrogate pair, which cannot be stored');
    });
    const body = Buffer.from(text);
    const message = kind.read(parseBody(body));
    kind.check?.(message);
    groupOf(kind, message);
    timingOf(kind, message);
    attemptsOf(kind, message);
    if (key !== undefined && textOfKey(kind.debounce?.key(message) ?? kind.unique?.(message)) === key)
      warnOnce(
        `a message of kind "${kind.name}" has its ${kind.unique ? 'unique' : 'debounce'} key as its key, so all later ones are dropped as duplicates, even after it has run. Send it without key`,
      );
    return body;
  } catch (error) {
    if (error instanceof BodyError) throw error;
    if (error instanceof UnrepresentableError) throw new BodyError(error.message);
    // `instanceof` is not enough, because the kind may come from another copy of this package with its own error classes.
    if (isInvalidMessage(error) || isBodyError(error)) throw new BodyError(error.message);
    // `JSON.stringify` can overflow the stack on deep nesting that `JSON.parse` accepts.
    if (error instanceof RangeError) throw new BodyError('the body is nested too deeply');
    throw error;
  }
}
