// Carries out the commands of an intake queue, each after the messages ahead of it have been accepted.
import type { ConsumeMessage } from 'amqplib';
import pLimit from 'p-limit';
import { cancelMessage, findCanceled, type LaterContext, runMessageNow } from '../../db/destination/scheduler/later.ts';
import { claimedMessageId } from '../../messages/body.ts';
import { storableText } from '../../messages/failure.ts';
import { idOfKey } from '../../messages/outgoing.ts';
import { type Command, COMMAND_TYPE, readCommand } from '../../rabbitmq/commands.ts';
import { DIRECT_REPLY } from '../../rabbitmq/replies.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import { createPublisher, type Publication } from '../../rabbitmq/publisher.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import { inTime } from '../../runtime/abort.ts';
import { replaceIfNewer } from './canceled.ts';
import { readDelivery } from '../deliveries.ts';
import { acceptDeliveries, type IntakeContext } from './intake-batch.ts';

export type CommandsContext = IntakeContext & Omit<LaterContext, 'lanes'> & { reply: (reply: Publication) => void };

/** Resolves when the deliveries may be acknowledged. A command that is invalid or not allowed goes on like any unreadable message. */
export async function acceptWithCommands(raws: readonly ConsumeMessage[], context: CommandsContext): Promise<void> {
  let next = 0;
  for (const [n, raw] of raws.entries()) {
    const command = raw.properties.type === COMMAND_TYPE ? readCommand(raw.content) : undefined;
    // Only trusted users may name an ID, which can be that of any message. A key only reaches messages that were sent with it.
    if (!command || ('id' in command && !context.trust.sources.has(raw.properties.userId))) continue;
    await acceptMessages(raws.slice(next, n), context);
    await carryOut(command, raw, context);
    next = n + 1;
  }
  await acceptMessages(raws.slice(next), context);
}

/** A message that replaces a canceled one gets its place behind those that are ahead of it in the queue. */
async function acceptMessages(raws: readonly ConsumeMessage[], context: CommandsContext): Promise<void> {
  const { pool, hold, kinds, trust, otherKinds } = context;
  // Only a message that says when it was issued can replace another one.
  const ids = raws.map(({ properties }) =>
    readCount(properties.headers, HEADERS.issued) > 0
      ? claimedMessageId({ message_id: properties.messageId as unknown })
      : undefined,
  );
  const keyed = ids.filter((id) => id !== undefined);
  const canceled = keyed.length > 0 ? await hold(() => findCanceled(pool, keyed)) : undefined;
  let next = 0;
  for (const [n, raw] of raws.entries()) {
    if (!canceled?.has(ids[n])) continue;
    if (n > next) await acceptDeliveries(raws.slice(next, n), context);
    const { members } = readDelivery(raw, kinds, trust.sources, otherKinds.has);
    await replaceIfNewer(
      members.filter(({ messageId }) => messageId === ids[n]),
      context,
      otherKinds,
    );
    next = n;
  }
  if (next < raws.length) await acceptDeliveries(raws.slice(next), context);
}

async function carryOut(command: Command, raw: ConsumeMessage, context: CommandsContext): Promise<void> {
  const messageId = 'id' in command ? command.id : idOfKey(command);
  // User names cannot contain a colon, so this cannot be mistaken for an operator.
  const actor = `system:${storableText(command.system)}`;
  const issued = readCount(raw.properties.headers, HEADERS.issued) || undefined;
  const action = command.command === 'cancel' ? cancelMessage : runMessageNow;
  const { otherKinds } = context;
  if (action === runMessageNow) await otherKinds.refresh();
  const lanes = { of: (kind: string) => otherKinds.get(kind)?.lane ?? context.lanes.of(kind) };
  const outcome = await context.hold<string>(() => action(messageId, actor, { ...context, lanes }, issued));

  const { replyTo, correlationId } = raw.properties as { replyTo?: unknown; correlationId?: unknown };
  // Any other address would let the sender publish to our queues as the consumer's user.
  if (typeof replyTo !== 'string' || !replyTo.startsWith(`${DIRECT_REPLY}.`)) {
    if (outcome !== 'canceled' && outcome !== 'due')
      context.logger.warn(
        { message_id: messageId, actor, outcome },
        `the command ${command.command} has had no effect`,
      );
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

/** In milliseconds. */
const REPLY_TIMEOUT = 30_000;

/**
 * Publishes replies one at a time, on a connection that is opened for the first one. RabbitMQ 3.10 closes a connection that publishes to a
 * malformed reply address, which must affect neither the lanes nor other replies. Nothing waits for them: a sender that gets none asks again.
 */
export function createReplier(open: () => Promise<BrokerConnection>) {
  const { use, close } = reconnecting(async () => {
    const connection = await open();
    return { connection, publisher: await createPublisher(connection) };
  });
  const oneAtATime = pLimit(1);
  function reply(publication: Publication): void {
    const send = () => use(({ publisher }) => publisher.publishAll([publication], REPLY_TIMEOUT));
    // The connection may have ended while it was idle.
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
