-- A kind and a key name one message. A key has two IDs: the one that new messages get, and one under which a follow-up may already be stored.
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
  for id, stored in select k.id, ingestion.resolve_key(k.id, k.other) from unnest(ids, others) as k (id, other) order by 2 loop
    verdict := ingestion.state_of_key(stored);
    -- Handlers cannot send a message again that a publisher with this system has canceled.
    if verdict = 'canceled' then
      perform from ingestion.messages where message_id = stored and canceled_by = 'system:follow-up';
      if found then verdict := 'taken'; end if;
    end if;
    return next;
  end loop;
end
$$;
