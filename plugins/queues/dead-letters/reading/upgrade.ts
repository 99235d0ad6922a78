// Brings the letters of earlier releases up to date. This needs their bodies and their kinds, so a migration in SQL could not do it.
import { once } from 'node:events';
import type { ConsumerPart } from '../../../../consumer/plugin.ts';
import {
  findMixedErrors,
  findUnlocated,
  type MixedError,
  NOT_SENT,
  noteDeaths,
  restoreErrors,
} from '../../../../db/destination/dead-letters/older-letters.ts';
import { readMessages, withLargeBody } from '../../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../../db/pool.ts';
import { parsedOfKept } from '../../../../messages/body.ts';
import { maskOfMessage } from '../../../../messages/content.ts';
import { foreignDeathOf } from '../../../../messages/foreign-death.ts';
import { type NotRetried, WHY_NOT_RETRIED } from '../../../../messages/letter-facts.ts';
import { type Kinds, namesOfForeign } from '../../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../../messages/message.ts';
import { createTasks, type Task } from '../../../../runtime/tasks.ts';
import { orphansTask } from '../desk-kind.ts';
import { keptLetterOf } from '../kept.ts';
import { errorOfKept } from './error.ts';

const AT_ONCE = 500;
/** An older consumer may still be running, so look again after this many milliseconds. */
const INTERVAL = 300_000;

export const upgradeLetters: ConsumerPart = async (context) => {
  const { kinds, pool, logger, isConsuming, onState, stop } = context;
  onState(undefined);
  const taskOf = (name: string, upgradeSome: () => Promise<boolean>): Task => ({
    name,
    interval: 1_000,
    maxBackoff: INTERVAL,
    warning: `the ${name} could not be updated yet`,
    runOnce: async () => (isConsuming() ? { nextIn: (await upgradeSome()) ? 0 : INTERVAL } : undefined),
  });
  let after: MixedError['place'] | undefined;
  const tasks = createTasks(logger);
  tasks.start(
    orphansTask(context),
    taskOf('queues of older letters', () => locateSome(pool, kinds)),
    taskOf('errors of older letters', async () => (after = await separateSome(pool, kinds, after)) !== undefined),
  );
  if (!stop.aborted) await once(stop, 'abort');
  await tasks.stop();
};

async function readDeath(pool: Pool, kinds: Kinds, message: KeptMessage) {
  const whole = await withLargeBody(pool, message);
  const bytes = whole.body();
  const body = bytes && parsedOfKept(message.messageId, bytes);
  const kind = kinds.get(message.kind);
  return {
    ...(kind && errorOfKept(kind, body)),
    letter: keptLetterOf(body),
    mask: maskOfMessage(whole, kinds) ?? String,
  };
}

/** Releases up to 1.6.0 keep the queue of a letter only in its body. This copies it to where lists and filters can see it. */
async function locateSome(pool: Pool, kinds: Kinds): Promise<boolean> {
  const ids = await findUnlocated(pool, namesOfForeign(kinds), AT_ONCE);
  const located = [];
  for (const message of ids.length > 0 ? (await readMessages(pool, ids)).values() : []) {
    const { letter, death, mask } = await readDeath(pool, kinds, message);
    const queue = letter?.death.queue ?? letter?.queue ?? message.source.replace(/^queue:/, '');
    located.push({ messageId: message.messageId, foreign: foreignDeathOf(mask(queue), death?.how) });
  }
  await noteDeaths(pool, located);
  return located.length > 0;
}

/** Splits an error to which release 1.7.0 has appended why it did not retry. */
export function splitError(text: string): { message: string; notRetried?: NotRetried } {
  for (const [notRetried, why] of Object.entries(WHY_NOT_RETRIED) as [NotRetried, string][]) {
    const suffix = ` (not retried: ${why})`;
    if (text.endsWith(suffix)) return { message: text.slice(0, -suffix.length), notRetried };
  }
  return { message: text };
}

/** Leaves only the service's error in some letters, so that their causes merge. Resolves with the place to continue from, if there is one. */
async function separateSome(pool: Pool, kinds: Kinds, after: MixedError['place'] | undefined) {
  const found = await findMixedErrors(pool, namesOfForeign(kinds), after, AT_ONCE);
  const refused = found.filter(({ text }) => text.startsWith(NOT_SENT)).map(({ messageId }) => messageId);
  const rows = refused.length > 0 ? await readMessages(pool, refused) : undefined;
  const separated = [];
  for (const { text, before, ...letter } of found) {
    const row = rows?.get(letter.messageId);
    const ofHeaders = row && (await readDeath(pool, kinds, row)).error;
    const { message, notRetried } = splitError(ofHeaders ? (before?.text ?? ofHeaders.message) : text);
    if (message === text) continue;
    const refusal = ofHeaders && text.slice(NOT_SENT.length);
    separated.push({ ...letter, message, notRetried, refusal, stack: ofHeaders?.stack, diedAt: before?.diedAt });
  }
  await restoreErrors(pool, separated);
  return found.at(-1)?.place;
}
