// A kind's schema, `upgrade`, `title` and `group` run before its handler, and can crash the process too. So a suspect is first read on trial.
// If that keeps crashing, it counts as unreadable, and becomes a dead letter without another call of these functions.
import { setImmediate } from 'node:timers/promises';
import { countReadings, forgetReadings, noteReadings } from '../../db/destination/messages/crashes.ts';
import { withLargeBody } from '../../db/destination/messages/messages.ts';
import { idOfName, parsedOfKept } from '../../messages/body.ts';
import {
  CRASHED_READING,
  crashesReaders,
  diedReading,
  type Read,
  readContent,
  titleOf,
} from '../../messages/content.ts';
import { writeJson } from '../../messages/json.ts';
import type { KeptMessage } from '../../messages/message.ts';
import { keptTitleOf } from '../../messages/title.ts';
import type { Needs } from '../context.ts';
import type { Extension } from '../pipeline/extension.ts';
import { CRASHES_ALLOWED } from './suspicion.ts';

export interface ReadingContext extends Needs<'pool' | 'hold'> {
  /** Called before a trial that is likely to crash. */
  onRisk?: () => void;
}

/** `id` is a UUID that stays the same after a crash. */
interface Trial {
  id: string;
  read: () => unknown;
}

/** Resolves with the IDs that have crashed too often. Trials run together, unless they were part of a crash. */
export async function findCrashers(trials: readonly Trial[], context: ReadingContext): Promise<Set<string>> {
  const { pool, hold } = context;
  const crashers = new Set<string>();
  async function run(some: readonly Trial[]): Promise<void> {
    if (some.length === 0) return;
    const [ids, now] = [some.map(({ id }) => id), Date.now()];
    await hold(() => noteReadings(pool, ids, now));
    for (const { read } of some) await read();
    // An unhandled rejection only ends the process after the current task.
    await setImmediate();
    await hold(() => forgetReadings(pool, ids));
  }
  if (trials.length === 0) return crashers;
  const ids = trials.map(({ id }) => id);
  const crashes = await hold(() => countReadings(pool, ids));
  for (const trial of trials.filter(({ id }) => crashes.has(id))) {
    context.onRisk?.();
    if ((crashes.get(trial.id) ?? 0) >= CRASHES_ALLOWED) crashers.add(trial.id);
    else await run([trial]);
  }
  await run(trials.filter(({ id }) => !crashes.has(id)));
  return crashers;
}

function callAll(...[kind, parsed, kinds, isVersion]: Parameters<Read>): void {
  keptTitleOf({ content: readContent(kind, parsed, kinds, isVersion) });
  titleOf(kind, parsed, kinds);
}

/** Tries the bodies that `parse` passes to its argument. Resolves with a replacement for `readContent` that is safe for them. */
export async function screenBodies(parse: (read: Read) => unknown, context: ReadingContext): Promise<Read> {
  const idOf = (kind: string, parsed: unknown) => idOfName(writeJson(['reading', kind, parsed]));
  const trials: Trial[] = [];
  parse((kind, parsed, ...rest) => {
    trials.push({ id: idOf(kind, parsed), read: () => callAll(kind, parsed, ...rest) });
    return { unreadable: CRASHED_READING };
  });
  const crashers = await findCrashers(trials, context);
  if (crashers.size === 0) return readContent;
  return (kind, parsed, ...rest) =>
    crashers.has(idOf(kind, parsed)) ? { unreadable: CRASHED_READING } : readContent(kind, parsed, ...rest);
}

type RowsContext = ReadingContext & Needs<'kinds'>;

/** Tries the stored bodies of these suspects, and marks those that crash as unreadable. */
export async function screenMessages(rows: readonly KeptMessage[], context: RowsContext): Promise<void> {
  const { pool, hold, kinds } = context;
  const idOf = ({ messageId, cycle }: KeptMessage) => idOfName(`reading ${messageId} ${cycle}`);
  async function read(row: KeptMessage): Promise<void> {
    const body = (await hold(() => withLargeBody(pool, row))).body();
    if (body) callAll(row.kind, parsedOfKept(row.messageId, body), kinds, row.version !== undefined);
  }
  const trials = rows.map((row) => ({ id: idOf(row), read: () => read(row) }));
  const crashers = await findCrashers(trials, context);
  for (const row of rows) if (crashers.has(idOf(row))) row.content = { unreadable: CRASHED_READING };
}

const STARTUP = idOfName('reading at startup');

/** Runs `work`, which reads stored messages before any has a lease. It gets a function to screen them if an earlier run has not ended. */
export async function readAtStartup(
  { pool, kinds }: Needs<'pool' | 'kinds'>,
  work: (screen?: (rows: readonly KeptMessage[]) => Promise<void>) => Promise<void>,
): Promise<void> {
  const crashers: KeptMessage[] = [];
  async function screen(rows: readonly KeptMessage[]): Promise<void> {
    const unread = rows.filter((row) => !diedReading(row));
    await screenMessages(unread, { pool, kinds, hold: (statement) => statement() });
    crashers.push(...unread.filter(({ content }) => crashesReaders(content)));
  }
  const mayHaveCrashed = (await countReadings(pool, [STARTUP])).size > 0;
  await noteReadings(pool, [STARTUP], Date.now());
  await work(mayHaveCrashed ? screen : undefined);
  if (crashers.length === 0) await forgetReadings(pool, [STARTUP]);
}

/** It has to be the first extension, because others read the bodies. */
export const screenRows = (context: RowsContext, isSuspect: (id: string) => boolean): Extension => ({
  beforeJudging(_, rows) {
    const suspects = [...rows.values()].filter((row) => isSuspect(row.messageId) && !diedReading(row));
    return suspects.length > 0 ? screenMessages(suspects, context) : undefined;
  },
});
