import { forgetChunks, joinChunks, keepChunk } from '../tables/copy/chunks.ts';
import { insertAllWaiting } from '../db/destination/messages/accept.ts';
import { readMessages } from '../db/destination/messages/messages.ts';
import type { Message } from '../messages/message.ts';
import type { AttemptsContext } from './attempt.ts';
import { type Delivery, readJoined } from './deliveries.ts';
import { isSameVersion } from './judge.ts';
import { supersede } from './supersede.ts';

/**
 * Stores the chunk of a delivery, if it has one. After the last chunk, the row is stored as a waiting message, and this delivery serves as its ticket.
 * That way, a large row is in memory only during this call and during its attempts.
 */
export async function receiveChunk(delivery: Delivery, context: AttemptsContext): Promise<void> {
  const { pool, hold, kinds, trust } = context;
  const { raw, chunk, redelivered } = delivery;
  if (!chunk) return;
  const member = { messageId: chunk.messageId, cycle: 0, attempt: 0, mayHaveRun: redelivered };
  if (!(await hold(() => keepChunk(pool, chunk)))) {
    // This delivery may have served as the ticket for a consumer that then crashed.
    if (redelivered) delivery.members.push(member);
    return;
  }
  const body = await hold(() => joinChunks(pool, chunk));
  const message = body && readJoined(raw, chunk, body, kinds, trust.sources);
  if (!message) return;
  delivery.members.push({ ...member, messageId: message.messageId, cycle: await keepVersion(message, context) });
  await hold(() => forgetChunks(pool));
}

/** Stores this version unless the destination has a newer one. Resolves with the number of the new cycle, or 0 if none was started. */
async function keepVersion(arrived: Message, context: AttemptsContext): Promise<number> {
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
