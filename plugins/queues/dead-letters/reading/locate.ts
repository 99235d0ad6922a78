// Releases up to 1.6.0 keep the queue of a dead letter only in its body. This copies it to where lists and filters can see it.
import { once } from 'node:events';
import type { ConsumerPart } from '../../../../consumer/plugin.ts';
import { findUnlocated, noteDeaths } from '../../../../db/destination/dead-letters/queues.ts';
import { readMessages, withLargeBody } from '../../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../../db/pool.ts';
import { parsedOfKept } from '../../../../messages/body.ts';
import { maskOfMessage } from '../../../../messages/content.ts';
import { foreignDeathOf } from '../../../../messages/foreign-death.ts';
import { type Kinds, namesOfForeign } from '../../../../messages/message-kind.ts';
import { createTasks } from '../../../../runtime/tasks.ts';
import { deathOf } from './death.ts';
import { keptLetterOf } from '../kept.ts';

const AT_ONCE = 500;
/** An older consumer may still be running, so look again after this many milliseconds. */
const INTERVAL = 300_000;

export const locateLetters: ConsumerPart = async ({ kinds, pool, logger, isConsuming, onState, stop }) => {
  onState(undefined);
  const tasks = createTasks(logger);
  tasks.start({
    name: 'queues of older letters',
    interval: 1_000,
    maxBackoff: INTERVAL,
    async runOnce() {
      if (isConsuming()) return { nextIn: (await locateSome(pool, kinds)) > 0 ? 0 : INTERVAL };
      return undefined;
    },
  });
  if (!stop.aborted) await once(stop, 'abort');
  await tasks.stop();
};

async function locateSome(pool: Pool, kinds: Kinds): Promise<number> {
  const ids = await findUnlocated(pool, namesOfForeign(kinds), AT_ONCE);
  const located = [];
  for (const message of ids.length > 0 ? (await readMessages(pool, ids)).values() : []) {
    const { messageId, kind, source } = message;
    const whole = await withLargeBody(pool, message);
    const body = whole.body();
    const letter = keptLetterOf(body && parsedOfKept(messageId, body));
    const deadLetterQueue = letter?.queue ?? source.replace(/^queue:/, '');
    const { how } = deathOf(letter?.headers ?? {}, {
      ...{ deadLetterQueue, errorHeader: kinds.get(kind)?.sendsBack?.errorHeader },
      body: Buffer.from(letter?.bytes ?? '', 'base64'),
    });
    const mask = maskOfMessage(whole, kinds) ?? String;
    located.push({ messageId, foreign: foreignDeathOf(mask(letter?.death.queue ?? deadLetterQueue), how) });
  }
  await noteDeaths(pool, located);
  return located.length;
}
