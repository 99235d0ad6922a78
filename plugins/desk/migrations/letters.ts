// Brings the letters of earlier releases up to date. This needs their bodies and their kinds, so a migration in SQL could not do it.
import type { PartContext } from '../../../consumer/plugin.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { maskOfMessage } from '../../../messages/content.ts';
import { foreignDeathOf } from '../../../messages/foreign-death.ts';
import { type NotRetried, WHY_NOT_RETRIED } from '../../../messages/letter-facts.ts';
import { type Kinds, namesOfForeign } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import type { Task } from '../../../runtime/tasks.ts';
import { keptLetterOf } from '../../../desk/letter.ts';
import { errorOfKept } from '../../../desk/read/error.ts';
import {
  findMixedErrors,
  findUnlocated,
  isCauseSelected,
  type MixedError,
  NOT_SENT,
  noteDeaths,
  restoreErrors,
} from './statements.ts';

const AT_ONCE = 500;

/** Each task goes through the letters once, after the consumer has started. */
export function migrationTasks({ kinds, pool, isConsuming }: PartContext): Task[] {
  const taskOf = (name: string, runOnce: Task['runOnce']): Task => ({
    name,
    interval: 1_000,
    maxBackoff: 300_000,
    warning: `the ${name} could not be updated yet`,
    runOnce: (stop) => (isConsuming() ? runOnce(stop) : undefined),
  });
  let after: MixedError['place'] | undefined;
  return [
    taskOf('queues of older letters', async () => ({ nextIn: (await locateSome(pool, kinds)) ? 0 : Infinity })),
    taskOf('errors of older letters', async () => {
      // An operation that selects by cause would lose letters, or gain some, if causes merged while it runs.
      if (await isCauseSelected(pool)) return { nextIn: 60_000 };
      after = await separateSome(pool, kinds, after);
      return { nextIn: after ? 0 : Infinity };
    }),
  ];
}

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
