// Moves the letters of other programs into the tables of migration 0115, and drops the tables that those replace. It runs in batches, each
// in its own transaction. The table `unmoved_letters` lists what is left, so another process can continue after a kill.
import type pg from 'pg';
import { counted } from '../../../runtime/progress.ts';
import { hasRow, relationExists, rowsOf } from '../../pool.ts';
import { convert, isLetter } from './0116_letters/convert.ts';
import { moveEdits } from './0116_letters/edits.ts';
import { readFormerLetters } from './0116_letters/former.ts';
import { writeLetters } from './0116_letters/write.ts';

/** A batch has at most this many letters and bytes, or else a single letter. */
export const BATCH = { letters: 1_000, bytes: 8 * 1024 * 1024 };

const IS_FROM_QUEUE = `starts_with(m.source, 'queue:')`;

// Jobs can come from a queue, too, but only the envelope of a letter has `rawProperties`. Releases up to 1.6.0 have no `died_in`, so if they
// have erased a letter that was never sent, only its kind shows what it was.
const LIST = `
  create table ingestion.unmoved_letters (place bigint primary key, message_id uuid not null, bytes integer not null);
  call ingestion.copy_grants('ingestion.unmoved_letters');
  with letters as materialized (
    select m.message_id, m.kind, octet_length(b.body) as bytes
      from ingestion.messages m left join ingestion.message_bodies b using (message_id) left join ingestion.sent_letters s using (message_id)
     where ${IS_FROM_QUEUE} and (m.died_in is not null or s.cycle is not null or position('"rawProperties":"' in b.body) > 0)
  ), erased as (
    select message_id, 0 from ingestion.messages m
     where died_at is not null and reason = 'erased' and died_in is null and ${IS_FROM_QUEUE} and kind in (select kind from letters)
       and not exists (select from ingestion.sent_letters where message_id = m.message_id)
  )
  insert into ingestion.unmoved_letters
  select row_number() over (order by message_id), * from (select message_id, coalesce(bytes, 0) from letters union all table erased) found;
  analyze ingestion.unmoved_letters`;

const TAKE_BATCH = `
  with taken as (
    delete from ingestion.unmoved_letters where place = any (array(
      select place from (select place, row_number() over earlier as nth, sum(bytes) over earlier as bytes
                           from (select * from ingestion.unmoved_letters order by place limit ${BATCH.letters}) next
                         window earlier as (order by place)) sized
       where nth = 1 or bytes <= ${BATCH.bytes}))
    returning place, message_id
  )
  select message_id as id, place::int, (select max(place)::int from ingestion.unmoved_letters) as total from taken order by place`;

const FINISH = `
  insert into ingestion.queues (kind, name, up_at, read_until, delivered, fetched)
  select kind, queue, up_at, read_until, delivered, fetched from ingestion.watermarks
      on conflict (kind, name) do update
     set up_at = excluded.up_at, read_until = excluded.read_until, delivered = excluded.delivered, fetched = excluded.fetched;
  drop table if exists ingestion.unmoved_letters, ingestion.sent_letters, ingestion.watermarks, ingestion.former_letter_sends`;

// A redrive used to be done once it had handed its letters to the scheduler. It now runs until they are sent, but must take no further ones.
const AFTER_LETTERS = `
  update ingestion.operations set state = 'running', finished_at = null, after_died_at = 'infinity'
   where state = 'done' and id in (select operation from ingestion.letter_sends where state in ('due', 'sending'));
  -- This table has no index on the message, so one statement serves all letters.
  delete from ingestion.arrivals a where (select died_in from ingestion.messages where message_id = a.message_id) is not null;
  analyze ingestion.queues, ingestion.letters, ingestion.letter_deaths, ingestion.letter_sends`;

async function moveBatch(client: pg.ClientBase, ids: readonly string[]): Promise<void> {
  const messages = await readFormerLetters(client, ids);
  const letters = messages.filter(isLetter).map(convert);
  await writeLetters(client, letters);
  await moveEdits(client, letters);
  // The column `died_in` now tells a letter from a job. A letter whose envelope is damaged can only be shown as a job.
  const others = messages.flatMap((message) => (isLetter(message) ? [] : message.messageId));
  const text =
    'update ingestion.messages set died_in = null, died_of = null where message_id = any ($1::uuid[]) and died_in is not null';
  if (others.length > 0) await client.query(text, [others]);
}

/** Does the next part of the work. Resolves with the progress so far, or with undefined once the migration is complete. */
export async function moveLetters(client: pg.ClientBase): Promise<string | undefined> {
  if (await relationExists(client, 'ingestion.unmoved_letters')) {
    // These plans have high estimated costs, but compiling them takes longer than running them.
    await client.query('set local jit = off');
    const taken = await rowsOf<{ id: string; place: number; total: number }>(client, TAKE_BATCH);
    const last = taken.at(-1);
    if (last) {
      await moveBatch(
        client,
        taken.map(({ id }) => id),
      );
      return `${last.place.toLocaleString('en-US')} of ${counted(last.total, 'letter')} moved`;
    }
    await client.query(AFTER_LETTERS);
  } else if (await hasRow(client, `select from ingestion.messages m where ${IS_FROM_QUEUE} limit 1`)) {
    await client.query(LIST);
    return 'the letters are listed';
  }
  await client.query(FINISH);
  return undefined;
}
