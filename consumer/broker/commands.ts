// Executes commands from an intake queue. Each command runs only after the messages ahead of it have been accepted.
import type { ConsumeMessage } from 'amqplib';
import pLimit from 'p-limit';
import { findExisting, resolveAliases } from '../../db/destination/messages/keys.ts';
import { cancelMessage, findCanceled, type LaterContext, runMessageNow } from '../../db/destination/scheduler/later.ts';
import { claimedMessageId } from '../../messages/body.ts';
import type { Read } from '../../messages/content.ts';
import { storableText } from '../../messages/failure.ts';
import { idsOfKey } from '../../messages/outgoing.ts';
import { type Command, COMMAND_TYPE, readCommand } from '../../rabbitmq/commands.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { HEADERS, readAlias, readCount } from '../../rabbitmq/headers.ts';
import { createPublisher, type Publication } from '../../rabbitmq/publisher.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import { DIRECT_REPLY } from '../../rabbitmq/replies.ts';
import { inTime } from '../../runtime/abort.ts';
import { screenBodies } from '../quarantine/reading.ts';
import { replaceIfNewer } from '../scheduler/canceled.ts';
import { readDelivery } from './deliveries.ts';
import { acceptDeliveries, type IntakeContext, partsOf } from './intake-batch.ts';

export type CommandsContext = IntakeContext & Omit<LaterContext, 'lanes'> & { reply: (reply: Publication) => void };

/** Stores messages and runs commands in order. Invalid or unauthorized commands count as unreadable messages. Acknowledge only afterward. */
export async function acceptWithCommands(raws: readonly ConsumeMessage[], context: CommandsContext): Promise<void> {
  let next = 0;
  for (const [n, raw] of raws.entries()) {
    const command = raw.properties.type === COMMAND_TYPE ? readCommand(raw.content) : undefined;
    // A command that uses an ID could target any message, so it needs a trusted user. One that uses a key only affects messages sent with that key.
    if (!command || ('id' in command && !context.trust.sources.has(raw.properties.userId))) continue;
    await acceptMessages(raws.slice(next, n), context);
    await carryOut(command, raw, context);
    next = n + 1;
  }
  await acceptMessages(raws.slice(next), context);
}

/** Accepts messages in queue order, including messages that replace canceled ones. */
async function acceptMessages(raws: readonly ConsumeMessage[], context: CommandsContext): Promise<void> {
  const { pool, hold, kinds, trust, otherKinds } = context;
  // Order forbids moving suspects to the quarantine, so they are tried here.
  const again = raws.filter(({ fields }) => fields.redelivered).flatMap(partsOf);
  const parse = (read: Read) => again.map((raw) => readDelivery(raw, kinds, trust.sources, otherKinds.has, read));
  const read = await screenBodies(parse, context);
  // Only a message with an `issued` timestamp can replace a canceled message.
  const ids = raws.map(({ properties }) =>
    readCount(properties.headers, HEADERS.issued) > 0
      ? claimedMessageId({ message_id: properties.messageId as unknown })
      : undefined,
  );
  const aliases = raws.map(({ properties }) => readAlias(properties.headers));
  const keyed = [...ids, ...aliases].filter((id) => id !== undefined);
  const canceled = keyed.length > 0 ? await hold(() => findCanceled(pool, keyed)) : undefined;
  let next = 0;
  for (const [n, raw] of raws.entries()) {
    if (!canceled?.has(ids[n]) && !canceled?.has(aliases[n])) continue;
    if (n > next) await acceptDeliveries(raws.slice(next, n), context, read);
    const { members } = readDelivery(raw, kinds, trust.sources, otherKinds.has, read);
    const successors = members.filter(({ messageId }) => messageId === ids[n] && canceled.has(messageId));
    await replaceIfNewer(successors, context);
    next = n;
  }
  if (next < raws.length) await acceptDeliveries(raws.slice(next), context, read);
}

/** Resolves with the IDs that a command acts on. A message may be stored under each ID of a key. */
async function targetsOf(command: Command, { pool }: CommandsContext): Promise<string[]> {
  const { id, alias } = 'id' in command ? command : idsOfKey(command.kind, command.key, command.system);
  if (alias !== undefined && (await findExisting(pool, [alias])).length === 0) return [id];
  const stored = (await resolveAliases(pool, [{ messageId: id, alias }])).get(id) ?? id;
  return [...new Set([stored, alias ?? stored])];
}

async function carryOut(command: Command, raw: ConsumeMessage, context: CommandsContext): Promise<void> {
  const ids = await context.hold(() => targetsOf(command, context));
  // User names cannot contain a colon, so this cannot be mistaken for an operator.
  const actor = `system:${storableText(command.system)}`;
  const issued = readCount(raw.properties.headers, HEADERS.issued) || undefined;
  const action = command.command === 'cancel' ? cancelMessage : runMessageNow;
  const { otherKinds } = context;
  if (action === runMessageNow) await otherKinds.refresh();
  const lanes = { of: (kind: string) => otherKinds.get(kind)?.lane ?? context.lanes.of(kind) };
  const outcomes: string[] = [];
  for (const id of ids) {
    const result = await context.hold<string>(() => action(id, actor, { ...context, lanes }, issued, command.step));
    outcomes.push(result === 'other_wait' ? 'too_late' : result);
  }
  const outcome = ['due', 'too_late'].find((one) => outcomes.includes(one)) ?? outcomes[0];

  const { replyTo, correlationId } = raw.properties as { replyTo?: unknown; correlationId?: unknown };
  // Allow only direct reply-to addresses. Otherwise the sender could publish to our queues as the consumer's user.
  if (typeof replyTo !== 'string' || !replyTo.startsWith(`${DIRECT_REPLY}.`)) {
    if (outcome !== 'canceled' && outcome !== 'due')
      context.logger.warn({ message_id: ids[0], actor, outcome }, `the command ${command.command} has had no effect`);
    return;
  }
  const reply = {
    exchange: '',
    routingKey: replyTo,
    mandatory: false,
    headers: {},
    body: Buffer.from(JSON.stringify({ outcome })),
  };
  context.reply({ ...reply, ...(typeof correlationId === 'string' && { correlationId }) });
}

/** Timeout for publishing a reply, in milliseconds. */
const REPLY_TIMEOUT = 30_000;

/**
 * Publishes replies one at a time on a dedicated, lazily opened connection. RabbitMQ 3.10 closes the connection if a reply address is
 * malformed, and that must not affect the lanes or other replies. Replies are fire-and-forget, since senders retry if they get no reply.
 */
export function createReplier(open: () => Promise<BrokerConnection>) {
  const { use, close } = reconnecting(async () => {
    const connection = await open();
    return { connection, publisher: await createPublisher(connection) };
  });
  const oneAtATime = pLimit(1);
  function reply(publication: Publication): void {
    const send = () => use(({ publisher }) => publisher.publishAll([publication], REPLY_TIMEOUT));
    // Retry once, in case the connection dropped while idle.
    oneAtATime(() => send().catch(send)).catch(() => undefined);
  }
  async function closeAfterReplies(): Promise<void> {
    await inTime(
      oneAtATime(() => undefined),
      1_000,
    );
    await close();
  }
  return { reply, close: closeAfterReplies };
}
