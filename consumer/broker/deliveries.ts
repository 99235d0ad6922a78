import type { ConsumeMessage } from 'amqplib';
import {
  claimedMessageId,
  claimedSource,
  fieldsOf,
  idOfBytes,
  limitOfKept,
  MAX_IN_LIST,
  parseBody,
} from '../../messages/body.ts';
import {
  crashesReaders,
  digestOf,
  FILTERED,
  mayNeedOtherKind,
  type Read,
  readContent,
} from '../../messages/content.ts';
import { storableText, textOf } from '../../messages/failure.ts';
import { writeJson } from '../../messages/json.ts';
import { type Kinds, primaryKindOf } from '../../messages/message-kind.ts';
import {
  type Arrived,
  type Chunk,
  type Content,
  type Message,
  newMessage,
  type Version,
} from '../../messages/message.ts';
import { noteMistake, PUBLISHER_OPTIONS } from '../../messages/mistakes.ts';
import { CHUNK_TYPE, readChunk } from '../../rabbitmq/chunks.ts';
import { COMMAND_TYPE } from '../../rabbitmq/commands.ts';
import { descriptionIn, type SentDescription } from '../../rabbitmq/descriptions.ts';
import { HEADERS, readAlias, readCount, readTraceparent } from '../../rabbitmq/headers.ts';
import { takeOwnHeaders } from '../../rabbitmq/lists.ts';
import { readTicket, TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import type { Member, Work } from '../pipeline/feed.ts';

/** The RabbitMQ users whose tickets and versions the consumer trusts. The broker validates the user ID of each message. */
export interface Trust {
  /** The consumer's own user. */
  user: string;
  /** Users that may publish new versions of source rows. Includes the consumer's own user. */
  sources: ReadonlySet<unknown>;
}

/** The delivery properties that the consumer reads. These are untrusted input and can have any type. */
export interface Properties {
  type?: unknown;
  headers?: Record<string, unknown>;
  messageId?: unknown;
  userId?: unknown;
}

/** A parsed delivery. */
export interface Delivery extends Work<ConsumeMessage> {
  /** Set if the delivery is a table description from a trusted source. In that case, `members` is empty. */
  description?: SentDescription;
  /** Set if the delivery is a chunk of a large row from a trusted source. `members` is empty until `receiveChunk` runs. */
  chunk?: Chunk;
}

/**
 * Parses a delivery as a ticket, a message, or a list of messages. Never throws. An unreadable delivery becomes one message whose ID is a
 * hash of its content, so that it cannot affect another message. But messages keep their IDs if `isForOthers` says that other consumers
 * handle their kind. Only the RabbitMQ users in `sources` may publish new versions. The broker verifies the user.
 */
export function readDelivery(
  raw: ConsumeMessage,
  kinds: Kinds,
  sources: ReadonlySet<unknown> = NOBODY,
  isForOthers?: (kind: string) => boolean,
  read = readContent,
): Delivery {
  const redelivered = raw.fields.redelivered || replacesRedelivery(raw, sources);
  const chunk = chunkIn(raw, sources);
  if (chunk) return { raw, redelivered, members: [], chunk };
  const members = readMembers(raw, kinds, sources, read, isForOthers);
  if (!Array.isArray(members)) return { raw, redelivered, members: [], description: members };
  // Anyone can set the `redelivered` header on a ticket, so only honor it for trusted users.
  if (redelivered) for (const member of members) member.mayHaveRun = raw.fields.redelivered || !member.isForeign;
  return { raw, redelivered, members };
}
const NOBODY: ReadonlySet<unknown> = new Set();

function chunkIn({ content, properties }: ConsumeMessage, sources: ReadonlySet<unknown>): Chunk | undefined {
  if (properties.type !== CHUNK_TYPE || !sources.has(properties.userId)) return undefined;
  const version = readCount(properties.headers, HEADERS.version);
  return version > 0 ? readChunk(content, version) : undefined;
}

/** Parses a reassembled row as if the entire `body` had arrived in the delivery `raw`. */
export function readJoined(
  raw: ConsumeMessage,
  { messageId, kind }: Chunk,
  body: Buffer,
  kinds: Kinds,
  sources: ReadonlySet<unknown>,
  read: Read,
): Message | undefined {
  const whole = { ...raw, content: body, properties: { ...raw.properties, messageId, type: kind } };
  const members = readMembers(whole, kinds, sources, read, undefined, limitOfKept(messageId, body));
  return Array.isArray(members) ? members[0]?.message : undefined;
}

const replacesRedelivery = ({ properties }: ConsumeMessage, sources: ReadonlySet<unknown>): boolean =>
  (properties.type === TICKET_TYPE || sources.has(properties.userId)) &&
  readCount(properties.headers, HEADERS.redelivered) > 0;

/** Valid scheduler commands are executed as they are read from an intake queue. Any other command is dead-lettered with this error. */
const REFUSED_COMMAND =
  'the command is invalid, was not published to an intake queue, or names an ID although its RabbitMQ user is not in SOURCE_USERS. ' +
  'Send it again, and discard this dead letter';

function readMembers(
  { content: body, properties }: ConsumeMessage,
  kinds: Kinds,
  sources: ReadonlySet<unknown>,
  read: Read,
  isForOthers?: (kind: string) => boolean,
  limit?: number,
): Member[] | SentDescription {
  const { type, headers, messageId, userId } = properties as Properties;
  const traceparent = readTraceparent(headers);
  const version = {
    number: sources.has(userId) ? readCount(headers, HEADERS.version) : 0,
    isWalk: readCount(headers, HEADERS.walk) > 0,
    rerun: readCount(headers, HEADERS.rerun),
  };
  const named = typeof type === 'string' ? storableText(type) : '';
  // Resolve aliases to the kind's current name.
  const kind = named === TICKET_TYPE ? named : ((named ? kinds.get(named) : primaryKindOf(kinds))?.name ?? named);
  if (headers?.[HEADERS.misspelled] !== undefined && kinds.get(kind))
    noteMistake(kinds, `in a publisher of kind "${kind}"`, headers[HEADERS.misspelled], PUBLISHER_OPTIONS);
  const isPassedOn = isForOthers?.(kind) === true;
  const contentOf = (one: unknown) => read(kind, one, kinds, version.number > 0);
  let parsed: unknown;
  try {
    parsed = parseBody(body, limit);
    if (kind === TICKET_TYPE) {
      const isForeign = !sources.has(userId);
      const description = isForeign ? undefined : descriptionIn(parsed);
      if (description) return description;
      return readTicket(parsed).map(({ id, cycle, attempt }) => ({ messageId: id, cycle, attempt, isForeign }));
    }
  } catch (error) {
    return [unreadable(kind, parsed, body, textOf(error))];
  }
  if (kind === COMMAND_TYPE) return [unreadable(kind, parsed, body, REFUSED_COMMAND)];
  if (Array.isArray(parsed)) {
    const list = parsed as unknown[];
    // If any entry lacks an ID, the whole list is stored as a single unreadable message.
    const ids = list.map(claimedMessageId);
    if (list.length > 0 && list.length <= MAX_IN_LIST && !ids.includes(undefined)) {
      const bodyOf = bodiesIn(body, limit);
      return list.map((one, n) => {
        const own = takeOwnHeaders(one);
        const bytes = () => bodyOf(n);
        const trace = readTraceparent(own) ?? traceparent;
        const member = readMember(ids[n], kind, one, bytes, trace, contentOf, version, isPassedOn);
        return withHeaders(member, own);
      });
    }
    return [unreadable(kind, undefined, body, `a list must have 1 to ${MAX_IN_LIST} messages, each with a message_id`)];
  }
  const claimed = claimedMessageId(parsed);
  if (claimed !== undefined && messageId !== undefined && messageId !== claimed)
    return [unreadable(kind, parsed, body, 'the message_id in the body differs from the message_id property')];
  const member = readMember(claimed, kind, parsed, () => body, traceparent, contentOf, version, isPassedOn);
  return [withHeaders(member, headers ?? {})];
}

function withHeaders(member: Member, headers: Properties['headers']): Member {
  const issued = readCount(headers, HEADERS.issued);
  if (member.message && !member.message.version) member.message.life = issued || Date.now() * 1_000;
  if (!headers) return member;
  member.issued = issued;
  member.alias = readAlias(headers);
  return member;
}

/** Most members never need a body of their own. When one does, its handler may have changed the data, so the list is parsed again. */
function bodiesIn(list: Buffer, limit: number | undefined): (index: number) => Buffer {
  let members: unknown[] | undefined;
  return (index) => {
    members ??= parseBody(list, limit) as unknown[];
    takeOwnHeaders(members[index]);
    return Buffer.from(writeJson(members[index]));
  };
}

/** The version fields from the headers. */
type ReadVersion = Required<Pick<Version, 'number' | 'isWalk' | 'rerun'>>;

function readMember(
  messageId: string | undefined,
  kind: string,
  parsed: unknown,
  body: () => Buffer,
  traceparent: string | undefined,
  contentOf: (parsed: unknown) => Content,
  version: ReadVersion,
  isPassedOn: boolean,
): Member {
  if (messageId === undefined)
    return unreadable(kind, parsed, body(), 'message_id is missing or not a UUID in lower case');
  const isVersion = version.number > 0;
  const content = contentOf(parsed);
  // Versioned messages keep their ID even when unreadable, so that a corrected row can replace them. One that crashes may be valid.
  if ('unreadable' in content && !isVersion && !crashesReaders(content) && !(isPassedOn && mayNeedOtherKind(content)))
    return unreadable(kind, parsed, body(), content.unreadable);
  const isDeletion = 'deletion' in content || (isPassedOn && typeof fieldsOf(parsed).deleted === 'string');
  const known = isVersion ? versionOf(version, parsed, isDeletion) : undefined;
  return memberOf({ messageId, kind, source: sourceOf(parsed), traceparent, body, version: known }, content);
}

function versionOf({ number, isWalk, rerun }: ReadVersion, parsed: unknown, isDeletion: boolean): Version {
  const fields = fieldsOf(parsed);
  return {
    number,
    isWalk,
    rerun,
    digest: isDeletion ? (fields.filtered === true ? FILTERED : undefined) : digestOf(fields),
    key: fields.key === undefined ? undefined : JSON.stringify(fields.key),
  };
}

/** Wraps an unreadable body as a message. Keeps the source name if there is one, so that the message counts in that source's balance. */
const unreadable = (kind: string, parsed: unknown, body: Buffer, reason: string): Member =>
  memberOf(
    { messageId: idOfBytes(body), kind, source: sourceOf(parsed), traceparent: undefined, body: () => body },
    { unreadable: reason },
  );

const memberOf = (arrived: Arrived, content: Content): Member => ({
  messageId: arrived.messageId,
  cycle: 0,
  attempt: 0,
  message: newMessage(arrived, content),
});

const sourceOf = (parsed: unknown): string => claimedSource(parsed) ?? 'unknown';
