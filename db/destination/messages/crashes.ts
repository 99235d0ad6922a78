import type { Message } from '../../../messages/message.ts';
import { hasRow, inTransaction, type Pool, rowsOf } from '../../pool.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { insertWaiting } from './messages.ts';

/**
 * Counts a crash of the process before it runs a message from the quarantine. The message's settlement resets the counter. Resolves with the
 * number of earlier crashes, or undefined if the message has moved on.
 */
export async function expectCrash(pool: Pool, message: Message): Promise<number | undefined> {
  const [row] = await writeOrEscape([message], escapeMessage, (alone) =>
    inTransaction(pool, async (client) => {
      if (message.state === 'new') await insertWaiting(client, alone);
      const text = `update ingestion.messages set deaths = deaths + 1 where ${IS_THERE} returning deaths`;
      return rowsOf<{ deaths: number }>(client, text, positionOf(message));
    }),
  );
  return row && row.deaths - 1;
}

/** Takes the crash back if the process returns the message for another reason. */
export async function takeCrashBack(pool: Pool, message: Message): Promise<void> {
  await hasRow(
    pool,
    `update ingestion.messages set deaths = greatest(deaths - 1, 0) where ${IS_THERE}`,
    positionOf(message),
  );
}

const IS_THERE = `message_id = $1 and state = 'waiting' and cycle = $2 and attempt = $3`;
const positionOf = ({ messageId, cycle, attempt }: Message) => [messageId, cycle, attempt];
