import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { type Read, readContent } from '../../messages/content.ts';
import type { Message } from '../../messages/message.ts';
import { forgetChunks, joinChunks, keepChunk } from '../../tables/copy/chunks.ts';
import type { LaneContext } from '../lane.ts';
import { isSameVersion } from '../pipeline/judge.ts';
import { screenBodies } from '../quarantine/reading.ts';
import { supersede } from '../tables/supersede.ts';
import { type Delivery, readJoined } from './deliveries.ts';

/**
 * Stores the chunk of a large row that a delivery carries, if any. After the last chunk, the reassembled row is stored as a waiting
 * message, and this delivery acts as its ticket. That way, the row is only in memory during this call and while an attempt runs.
 */
export async function receiveChunk(delivery: Delivery, context: LaneContext): Promise<void> {
  const { pool, hold, kinds, trust } = context;
  const { raw, chunk, redelivered } = delivery;
  if (!chunk) return;
  const member = { messageId: chunk.messageId, cycle: 0, attempt: 0, mayHaveRun: redelivered };
  if (!(await hold(() => keepChunk(pool, chunk)))) {
    // A previous consumer may have joined the chunks, stored the message and then crashed. So treat a redelivered chunk as a ticket for that message.
    if (redelivered) delivery.members.push(member);
    return;
  }
  const body = await hold(() => joinChunks(pool, chunk));
  const parse = (read: Read) => body && readJoined(raw, chunk, body, kinds, trust.sources, read);
  const message = parse(context.isQuarantine ? await screenBodies(parse, context) : readContent);
  if (!message) return;
  delivery.members.push({ ...member, messageId: message.messageId, cycle: await keepVersion(message, context) });
  await hold(() => forgetChunks(pool));
}

/** Stores this version unless the destination has the same or a newer version. Resolves with the new cycle number, or 0 if no cycle was started. */
async function keepVersion(arrived: Message, context: LaneContext): Promise<number> {
  const { pool, hold } = context;
  const { messageId, version } = arrived;
  for (let cycle = 0; ;) {
    const row = (await hold(() => readMessages(pool, [messageId]))).get(messageId);
    if (!row) await hold(() => insertAllWaiting(pool, [arrived]));
    else if ((row.version?.number ?? 0) >= (version?.number ?? 0)) return cycle;
    else {
      await supersede([{ named: { messageId, members: [], redelivered: false }, row, arrived }], context);
      if (!isSameVersion(row, arrived)) cycle = row.cycle + 1;
    }
  }
}
