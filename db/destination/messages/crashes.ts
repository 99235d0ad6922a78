import type { Message } from '../../../messages/message.ts';
import { inTransaction, type Pool } from '../../pool.ts';
import { insertWaiting } from './accept.ts';
import { change } from './change.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { countCrash, uncountCrash } from './transitions.ts';

/**
 * Counts a crash of the process before it runs a message from the quarantine. The message's settlement resets the counter. Resolves with the
 * number of earlier crashes, or undefined if the message has moved on.
 */
export async function expectCrash(pool: Pool, message: Message): Promise<number | undefined> {
  const [row] = await writeOrEscape([message], escapeMessage, (alone) =>
    inTransaction(pool, async (client) => {
      if (message.state === 'new') await insertWaiting(client, alone);
      return change(client, countCrash, [message]);
    }),
  );
  return row && row.deaths - 1;
}

/** Takes the crash back if the process returns the message for another reason. */
export async function takeCrashBack(pool: Pool, message: Message): Promise<void> {
  await change(pool, uncountCrash, [message]);
}
