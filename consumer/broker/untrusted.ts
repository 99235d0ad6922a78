// Versions, chunks, descriptions and commands by ID need a trusted RabbitMQ user. Their source forgets them once the broker has them, so we
// keep those of other users as dead letters, and publish them again when their user is trusted. Each dead letter has an ID of its own, so
// it cannot affect the message that it names.
import type { ConsumeMessage } from 'amqplib';
import {
  findWithLetters,
  noteUntrusted,
  releaseUntrusted,
  type UntrustedLetter,
} from '../../db/destination/dead-letters/untrusted.ts';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { claimedMessageId, claimedSource, fieldsOf, idOfName, MAX_BODY_BYTES, parsedOf } from '../../messages/body.ts';
import { contentOf } from '../../messages/content.ts';
import { writeJson } from '../../messages/json.ts';
import { PRIMARY_LANE } from '../../messages/lanes.ts';
import { CHUNK_TYPE } from '../../rabbitmq/chunks.ts';
import { COMMAND_TYPE, readCommand } from '../../rabbitmq/commands.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import type { Publication, Publish } from '../../rabbitmq/publisher.ts';
import { TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { intakeQueue, laneQueue } from '../../rabbitmq/topology.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import type { Member } from '../pipeline/feed.ts';
import type { Delivery, Properties, Trust } from './deliveries.ts';

/** The field of a dead letter that holds its `Original`. It is also the kind of those that contain no message. */
const UNTRUSTED = 'ingestion:untrusted';
const KEPT_HEADERS = [HEADERS.version, HEADERS.walk, HEADERS.rerun, HEADERS.issued, HEADERS.released];
/** The versions of sources are times in microseconds. Other publishers may use the header for something else. */
const LOWEST_TIME = 1e15;
/** In milliseconds. */
const RELEASE_INTERVAL = 15_000;

/** A message keeps its fields in the dead letter, where `hide` and erasures find them. Anything else is kept as `bytes`, in Base64. */
type Original = { type: string; headers: Record<string, number> } & ({ message_id: string } | { bytes: string });
type Context = Needs<'kinds' | 'trust' | 'pool' | 'hold'>;

const versionIn = ({ properties }: ConsumeMessage) => readCount(properties.headers, HEADERS.version);

/** Whether this is a chunk, a description or a command by ID. */
function isInstruction({ properties: { type }, content }: ConsumeMessage): boolean {
  if (type === COMMAND_TYPE) return 'id' in (readCommand(content) ?? {});
  return (
    content.length <= MAX_BODY_BYTES && (type === CHUNK_TYPE || (type === TICKET_TYPE && content.includes('"table"')))
  );
}

export const lacksTrust = (raw: ConsumeMessage, { sources }: Trust): boolean =>
  !sources.has(raw.properties.userId) && (versionIn(raw) > 0 || isInstruction(raw));

/** Whether a delivery that lacks trust is clearly from a source, and names a user who could be trusted. */
export const isFromSource = (raw: ConsumeMessage): boolean =>
  typeof raw.properties.userId === 'string' && (versionIn(raw) >= LOWEST_TIME || isInstruction(raw));

/**
 * Stores what a delivery may not do as messages that die at their first attempt, and resolves with the members that it has instead. Unless
 * it is from a source, a message with a new ID still runs, without its version.
 */
export async function setAsideUntrusted({ raw, members }: Delivery, { pool, hold, kinds }: Context): Promise<Member[]> {
  const { type, userId } = raw.properties as Properties;
  const user = typeof userId === 'string' ? userId : undefined;
  const headers = Object.fromEntries(KEPT_HEADERS.map((name) => [name, readCount(raw.properties.headers, name)]));
  const kept: Member[] = [];
  const letters: ReturnType<typeof letterOf>[] = [];
  if (isInstruction(raw) && (user !== undefined || type === CHUNK_TYPE)) {
    const original = { type: String(type), headers, bytes: raw.content.toString('base64') };
    letters.push(letterOf(UNTRUSTED, { message_id: '' }, original, user));
  } else
    for (const member of members) {
      const { message } = member;
      const fields = fieldsOf(parsedOf(message?.body() ?? ''));
      const id = claimedMessageId(fields);
      const isReadable = message !== undefined && 'kind' in contentOf(message, kinds);
      // These are tickets, or die anyway.
      if (!message || id === undefined || (!isReadable && user === undefined)) {
        kept.push(member);
        continue;
      }
      if (isReadable && !isFromSource(raw)) {
        kept.push(member);
        if ((await hold(() => insertAllWaiting(pool, [message]))).length > 0) continue;
      }
      letters.push(letterOf(message.kind, fields, { type: message.kind, headers, message_id: id }, user));
    }
  if (letters.length === 0) return kept;
  if (user !== undefined) await hold(() => noteUntrusted(pool, user, letters));
  const messages = letters.map((letter) => ({ ...letter, traceparent: undefined, body: () => letter.body }));
  await hold(() => insertAllWaiting(pool, messages));
  return [...kept, ...letters.map(({ messageId }) => ({ messageId, cycle: 0, attempt: 0 }))];
}

/** Consumers dead-letter a body with `refused_by_source`, also after a redrive. */
function letterOf(kind: string, fields: Record<string, unknown>, original: Original, user: string | undefined) {
  const reason =
    user === undefined
      ? 'it names no RabbitMQ user, and only those in SOURCE_USERS can change what is stored. Set its user_id, or trust-user-id on a federation upstream, and publish it again'
      : `RabbitMQ user ${user} is not in SOURCE_USERS. If you trust it, add it there and restart the consumers, which then process this dead letter automatically`;
  Object.assign(fields, { refused_by_source: reason, [UNTRUSTED]: original });
  const messageId = (fields.message_id = idOfName(writeJson(fields)));
  return { messageId, kind, source: claimedSource(fields) ?? 'unknown', body: Buffer.from(writeJson(fields)) };
}

type ReleaseContext = Needs<'lanes' | 'trust' | 'pool' | 'logger'> & { publish: Publish };

function publicationOf({ kind, body }: UntrustedLetter, { lanes, trust }: ReleaseContext): Publication {
  const fields = fieldsOf(parsedOf(body, Infinity));
  const original = fields[UNTRUSTED] as Original;
  const { type, headers } = original;
  const routingKey = type === COMMAND_TYPE ? intakeQueue(PRIMARY_LANE) : laneQueue(lanes.of(kind));
  // Another consumer may not trust our user either. The count gives its dead letter a new ID, so that it is not taken for a duplicate.
  headers[HEADERS.released] = readCount(headers, HEADERS.released) + 1;
  const common = { exchange: '', routingKey, mandatory: true, type, headers, userId: trust.user };
  if ('bytes' in original) return { ...common, body: Buffer.from(original.bytes, 'base64') };
  Object.assign(fields, { message_id: original.message_id, refused_by_source: undefined, [UNTRUSTED]: undefined });
  return { ...common, messageId: original.message_id, body: Buffer.from(writeJson(fields)) };
}

export const releaseTask = (context: ReleaseContext): Task => ({
  name: 'untrusted',
  interval: RELEASE_INTERVAL,
  warning: 'the search for dead letters of users that are now trusted failed and will be repeated',
  async runOnce(stop) {
    const { pool, trust, logger } = context;
    const publish = (letters: UntrustedLetter[]) => context.publish(letters.map((one) => publicationOf(one, context)));
    for (const user of await findWithLetters(pool, [...trust.sources].map(String)))
      while (!stop.aborted) {
        const letters = await releaseUntrusted(pool, user, publish);
        if (letters === 0) break;
        logger.info({ user, letters }, 'published dead letters again, because their RabbitMQ user is now trusted');
      }
  },
});
