-- How cancels, "run now" and deletions apply to the letter of another program. While it waits, it has no ticket and no place in the scheduler,
-- but a row in `letter_sends`. The sender locks only that row, so each function that changes a send relies on the send's own state.

-- Whether a message is a letter whose send has started in its current cycle. It still waits while we watch it, but no command can stop it.
create or replace function ingestion.is_sent_letter(m ingestion.messages) returns boolean language plpgsql as $$
begin
  if m.died_in is null or m.state not in ('waiting', 'stored') then return false; end if;
  return exists (select from ingestion.letter_sends where message_id = m.message_id and cycle = m.cycle and origin <> 'return' and state <> 'due');
end
$$;

-- Ends the due sends of letters that no longer wait. A retry leaves no trace, but an operation must not count its letter as dead again.
-- Returns whether there were any.
create or replace function ingestion.end_due_sends(ids uuid[], reason text) returns boolean language plpgsql as $$
declare
  had_retries boolean;
begin
  delete from ingestion.letter_sends where message_id = any (ids) and origin = 'retry' and (state = 'due') is true;
  had_retries := found;
  update ingestion.letter_sends set state = 'not_sent', why = reason, started_at = now(), ended_at = now()
   where message_id = any (ids) and origin = 'redrive' and (state = 'due') is true;
  return found or had_retries;
end
$$;

-- Ends the send of a waiting letter, which the caller has locked. Returns false if the sender has already claimed it.
create or replace function ingestion.cancel_send(m ingestion.messages) returns boolean language plpgsql as $$
begin
  -- Without this lock, the sender could withdraw its claim between the next two statements.
  perform from ingestion.letter_sends where message_id = m.message_id and cycle = m.cycle for update;
  if ingestion.end_due_sends(array[m.message_id], 'it was canceled') then return true; end if;
  return not ingestion.is_sent_letter(m);
end
$$;

-- Brings the sends of waiting letters forward to the given times. The caller has locked the letters. Returns whether any send has moved.
create or replace function ingestion.hasten_sends(ids uuid[], times timestamptz[]) returns boolean language plpgsql as $$
begin
  with moved as (
    update ingestion.letter_sends s set due_at = i.at from unnest(ids, times) as i (id, at)
     where s.message_id = any (ids) and s.message_id = i.id and s.origin <> 'return' and s.state = 'due' and s.due_at > greatest(i.at, now())
    returning s.message_id, s.due_at
  )
  update ingestion.messages m set due_at = moved.due_at from moved where m.message_id = any (ids) and m.message_id = moved.message_id;
  return found;
end
$$;

-- Deletes the rows that belong to letters whose messages have been deleted. A rebuild of `letter_fields` locks `letters`, so we delete the fields later.
create or replace function ingestion.delete_letters(ids uuid[]) returns void language plpgsql as $$
begin
  delete from ingestion.letter_sends where message_id = any (ids);
  delete from ingestion.letters where message_id = any (ids);
  delete from ingestion.letter_fields where message_id = any (ids);
  delete from ingestion.letter_edits where message_id = any (ids);
  delete from ingestion.letter_deaths where message_id = any (ids);
  delete from ingestion.letter_attempts where message_id = any (ids);
  delete from ingestion.known_letters where message_id = any (ids);
end
$$;
