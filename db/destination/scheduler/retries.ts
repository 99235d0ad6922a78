// Makes all retries of a kind due, for example after an outage. Their due times are spread out, so no process has to pace them.
import { type AnyKind, namesOf } from '../../../messages/message-kind.ts';
import { recordLastAttempts } from '../../../messages/record.ts';
import { rowsOf } from '../../pool.ts';
import { writeAudit } from '../access/users.ts';
import { readMessages } from '../messages/messages.ts';
import type { LaterContext } from './later.ts';

/** Each statement locks the lane, so it must be short. */
const AT_ONCE = 500;

const RETRIES = `
  select now() as start, array(
    select message_id::text from unnest($1::text[]) as k (name), lateral (
      select message_id, due_at from ingestion.messages
       where kind collate "C" = k.name and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = 'retrying'
         and coalesce(due_at, changed_at) > now() offset 0) m
     order by due_at, message_id) as ids`;

/**
 * Keeps the order of the retries, and lets `rate` of them become due per second. Resolves with their number, and the time when the last is due.
 * If it is interrupted, the others keep their times, and it can be repeated.
 */
export async function retryNow(
  kind: AnyKind,
  { actor, rate }: { actor: string; rate: number | undefined },
  context: LaterContext,
): Promise<{ total: number; dueBy: Date }> {
  const { pool, lanes } = context;
  const [{ start, ids } = { start: new Date(), ids: [] }] = await rowsOf<{ start: Date; ids: string[] }>(
    pool,
    RETRIES,
    [namesOf(kind)],
  );
  const total = ids.length;
  if (total === 0) return { total, dueBy: start };
  await writeAudit(pool, { actor, action: 'retry_now', detail: { kind: kind.name, total, rate } });
  const spacing = rate === undefined ? 0 : 1_000 / rate;
  const timeOf = (nth: number) => new Date(start.getTime() + nth * spacing);
  for (let first = 0; first < total; first += AT_ONCE) {
    const some = ids.slice(first, first + AT_ONCE);
    const messages = await readMessages(pool, some);
    // Record their last attempts first. A ticket would wait for that, but the scheduler does not.
    await recordLastAttempts(
      [...messages.values()].filter(({ state, placement }) => state === 'waiting' && !placement),
      context,
    );
    const positions = (['cycle', 'attempt'] as const).map((part) => some.map((id) => messages.get(id)?.[part]));
    const values = [some, ...positions, lanes.of(kind.name), timeOf(first), spacing];
    await pool.query(`select ingestion.hasten_retries($1, $2, $3, $4, $5, $6::float8 * interval '1 ms')`, values);
  }
  return { total, dueBy: timeOf(total - 1) };
}
