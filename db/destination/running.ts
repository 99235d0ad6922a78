// Writes table `running`, from which view `jobs` learns which handlers run.
import type { Message } from '../../messages/message.ts';
import { keptTitleOf } from '../../messages/title.ts';
import { bulkOf } from '../bulk.ts';
import type { Pool } from '../pool.ts';
import { WITHOUT_STANDBY } from './status/reports.ts';
import { quoted } from './send-in.ts';

/** A row counts for this many milliseconds, unless its consumer renews it. */
export const RUNNING_TTL = 10_000;

export interface Running {
  message: Message;
  /** Milliseconds since its handler started. */
  elapsed: number;
}

/** The encoding of the database may lack a character, so `ingestion.storable` decodes the texts. */
const ROWS = bulkOf<Running>({
  id: ['uuid', ({ message }) => message.messageId],
  kind: ['text', ({ message }) => quoted(message.kind)],
  source: ['text', ({ message }) => quoted(message.source)],
  title: ['text', ({ message }) => (message.state === 'new' ? quoted(keptTitleOf(message)) : undefined)],
  cycle: ['int4', ({ message }) => message.cycle],
  attempt: ['int4', ({ message }) => message.attempt],
  elapsed: ['int8', ({ elapsed }) => Math.round(elapsed)],
});

/** Adds or renews the `changed` rows of a consumer. Deletes its rows that are not among `all`, and any that have expired. */
export async function reportRunning(
  pool: Pool,
  consumer: string,
  all: readonly string[],
  changed: readonly Running[],
): Promise<void> {
  await pool.query({
    name: 'report_running',
    text: `
      with written as (
        insert into ingestion.running
        select distinct on (id) id, $1::uuid, coalesce(ingestion.storable(kind), ''), coalesce(ingestion.storable(source), ''),
               -- A title must not return after an erasure.
               case when not exists (select from ingestion.messages where message_id = id offset 0) then ingestion.storable(title) end,
               cycle, attempt, now() - elapsed * interval '1 ms', now() + interval '${RUNNING_TTL} ms'
          from ${ROWS.unnest(3)} order by id
            on conflict (message_id) do update
           set consumer = excluded.consumer, cycle = excluded.cycle, attempt = excluded.attempt, started_at = excluded.started_at, until = excluded.until
         -- A handler that has lost its message must not hide the attempt that has replaced it.
         where (excluded.cycle, excluded.attempt) >= (running.cycle, running.attempt) or running.until < now()
        returning 1
      ), gone as (
        delete from ingestion.running where ctid = any (array(
          select ctid from ingestion.running
           where (consumer = $1 or until < now()) and message_id not in (select unnest($2::uuid[])) for update skip locked)))
      select ${WITHOUT_STANDBY}, count(*) from written`,
    values: [consumer, all, ...ROWS.values(changed)],
  });
}
