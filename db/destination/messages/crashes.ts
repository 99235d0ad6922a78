import type { Message } from '../../../messages/message.ts';
import { hasRow, inTransaction, type Pool, rowsOf } from '../../pool.ts';
import { insertWaiting } from './accept.ts';
import { change } from './change.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { countCrash, uncountCrash } from './transitions.ts';

/** A message is a suspect once this many consumers have vanished while they had it. */
export const SUSPICIOUS_LOSSES = 2;

/**
 * Increments the crash counter before a quarantined message runs. Settling the message resets the counter. Resolves with the number of
 * previous crashes, or undefined if the message has advanced in the meantime.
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

/** Undoes `expectCrash`. Used when the process survived but is requeuing the message without settling it. */
export async function takeCrashBack(pool: Pool, message: Message): Promise<void> {
  await change(pool, uncountCrash, [message]);
}

export const hasCrashCount = (pool: Pool, messageId: string, crashes: number): Promise<boolean> =>
  hasRow(pool, 'select from ingestion.messages where message_id = $1 and deaths = $2', [messageId, crashes]);

/** A body may have no row yet, so its trial reads are noted in table `commands`. A note that remains stands for a crash, and expires like a command. */
export const noteReadings = (pool: Pool, ids: readonly string[], at: number): Promise<unknown> =>
  pool.query(
    `insert into ingestion.commands (message_id, action, issued)
     select id, 'read', $2::bigint from unnest($1::uuid[]) as id order by id on conflict do nothing`,
    [ids, at * 1_000],
  );

const READINGS = `ingestion.commands where message_id = any ($1) and action = 'read'`;
export const forgetReadings = (pool: Pool, ids: readonly string[]): Promise<unknown> =>
  pool.query(`delete from ${READINGS}`, [ids]);

export async function countReadings(pool: Pool, ids: readonly string[]): Promise<Map<string, number>> {
  const text = `select message_id as id, count(*)::integer as n from ${READINGS} group by 1`;
  return new Map((await rowsOf<{ id: string; n: number }>(pool, text, [ids])).map(({ id, n }) => [id, n]));
}
