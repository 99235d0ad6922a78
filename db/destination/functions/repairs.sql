-- Finds and repairs the damage that a move or a disabled trigger leaves in our data. See db/schema/repairs.ts.

-- Lists the sequences that would return a number that is in use, each with the value that it needs. A test checks that none is left out.
create or replace function ingestion.late_sequences() returns table (name text, needed bigint) language plpgsql
  set enable_seqscan = on set jit = off
as $$
begin
  -- The snapshot is older than the values of the sequences, so concurrent writers cannot make one look late.
  return query select * from (values
    ('ingestion.arrivals_n_seq', (select max(n) from ingestion.arrivals)),
    ('ingestion.audit_id_seq', greatest((select max(id) from ingestion.audit), (select max(request) from ingestion.erasures))),
    ('ingestion.debounced_n_seq', (select max(greatest(n, moved_to)) from ingestion.debounced)),
    -- The upper bits of a place are its priority.
    ('ingestion.line_place_seq', (select max(place & ((1::bigint << 48) - 1))
                                    from (select place from ingestion.line union all select place from ingestion.debounced) p)),
    ('ingestion.notifications_place_seq', (select max(place) from ingestion.notifications)),
    ('ingestion.queues_id_seq', (select max(id) from ingestion.queues)),
    ('ingestion.wait_changes_n_seq', (select max(n) from ingestion.wait_changes))
  ) s (sequence, used) where used > coalesce(pg_sequence_last_value(sequence::regclass), 0);
  -- This one counts down, and wraps around. Slots that are far ahead of it are left from its previous round.
  return query select 'ingestion.send_slots', min(slot)::bigint
    from ingestion.received_totals, pg_sequence_last_value('ingestion.send_slots') latest
   where source = 'ingestion:send-in' and slot < coalesce(latest, 0) and (latest is null or slot > latest - 1000000000) having count(*) > 0;
end
$$;

-- Senders and polls call this if `sequences_intact` has no value, because they may reach a moved database before any process starts there.
create or replace function ingestion.advance_sequences() returns void language plpgsql as $$
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.sequences', 0));
  perform setval(name::regclass, needed) from ingestion.late_sequences();
  perform setval('ingestion.sequences_intact', 1);
end
$$;

-- Describes what `repair_data` would repair. Runs as the owner, because the sequences would need permissions of their own.
create or replace function ingestion.find_damage() returns setof text language plpgsql security definer set search_path = pg_catalog, pg_temp
as $$
begin
  if pg_is_in_recovery() then return; end if;
  return query select format('sequence %s is behind its table', name) from ingestion.late_sequences();
  if exists (select from ingestion.sends) then return next 'calls of sendIn or cancelIn are stranded in ingestion.sends'; end if;
exception when undefined_table or undefined_column then
  -- The comparison with schema.sql names what is missing.
  return;
end
$$;

create or replace function ingestion.repair_data() returns void language plpgsql as $$
begin
  perform ingestion.advance_sequences();
  -- A row of this table is only visible to others if its trigger did not fire.
  perform ingestion.accept_calls(array_agg(ctid order by age(xmin) desc, cmin::text::bigint, ctid)) from ingestion.sends having count(*) > 0;
end
$$;
