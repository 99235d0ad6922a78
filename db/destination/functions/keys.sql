-- A kind and a key name one message. Up to release 1.5.0, handlers derived another ID from them than the application did, so a key has two IDs.
-- A message keeps the ID under which it was stored, and the other one is its alias. Neither can be computed from the other. So senders
-- pass both, and `follow_ups.alias` serves the callers that have only one.

-- Returns the ID under which a message is stored, or `id` if there is no such message. `other` may be null.
create or replace function ingestion.stored_id(id uuid, other uuid) returns uuid language plpgsql stable security definer
  set search_path = pg_catalog, pg_temp set enable_seqscan = off
as $$
begin
  if exists (select from ingestion.messages where message_id = id) then return id; end if;
  if other is null then select message_id into other from ingestion.follow_ups where alias = id; end if;
  return coalesce((select message_id from ingestion.messages where message_id = other and source = 'follow-up'), id);
end
$$;

-- Like `stored_id`, but also records the alias, because the sender has already returned `id` to its caller.
create or replace function ingestion.resolve_key(id uuid, other uuid) returns uuid language plpgsql as $$
declare
  stored uuid;
begin
  if other is not null and not exists (select from ingestion.messages where message_id = other) then return id; end if;
  stored := ingestion.stored_id(id, other);
  if stored <> id then
    update ingestion.follow_ups set alias = id
     where message_id = (select message_id from ingestion.follow_ups where message_id = stored and alias is null for update skip locked);
  end if;
  return stored;
end
$$;

-- Returns the stored ID and the `state_of_key` of each follow-up with a key.
create or replace function ingestion.claim_keys(ids uuid[], others uuid[]) returns table (id uuid, stored uuid, verdict text) language plpgsql
  set enable_seqscan = off set jit = off
as $$
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.aliases', 0));
  for id, stored in select k.id, ingestion.resolve_key(k.id, k.other) from unnest(ids, others) as k (id, other) order by 2 loop
    verdict := ingestion.state_of_key(stored);
    -- Release 1.5.0 promises that handlers cannot send a message again that a publisher with this system has canceled.
    if verdict = 'canceled' then
      -- A message that was canceled before the upgrade from 1.6.0 has only the text.
      perform from ingestion.messages where message_id = stored
          and coalesce(canceled_by = 'system:follow-up', error_message = 'canceled by system:follow-up');
      if found then verdict := 'taken'; end if;
    end if;
    return next;
  end loop;
end
$$;

-- Fires only for consumers of release 1.5.0 and earlier, which cannot see that a newer one has sent the same key. It takes back the
-- follow-up that such a consumer has just inserted, and counts a duplicate instead. A poll ignores its pending entry.
create or replace function ingestion.drop_repeated_follow_up() returns trigger language plpgsql as $$
declare
  original uuid;
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.aliases', 0));
  select message_id into original from ingestion.follow_ups join ingestion.messages using (message_id) where alias = new.message_id;
  if not found then return new; end if;
  update ingestion.awaited set message_id = original where message_id = new.message_id and xmin = pg_current_xact_id()::xid;
  delete from ingestion.message_bodies where message_id = new.message_id;
  delete from ingestion.messages where message_id = new.message_id;
  insert into ingestion.received_totals values ('follow-up', ingestion.next_send_slot(), -1, 1, 0);
  return null;
end
$$;

-- Runs as the owner, because the sequence would need a permission of its own.
create or replace function ingestion.next_send_slot() returns bigint language sql security definer set search_path = pg_catalog, pg_temp
  return nextval('ingestion.send_slots');
