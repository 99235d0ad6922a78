-- The calls of `sendIn` in open transactions. The trigger turns each row into messages at the commit, so no row is ever committed.
create unlogged table ingestion.sends (kind text not null, messages text not null, has_keys boolean not null);
alter table ingestion.sends alter messages set storage external;
call ingestion.copy_grants('ingestion.sends');

-- A later migration adds the body in the same transaction.
create function ingestion.accept_sent() returns trigger language plpgsql as $$ begin raise 'a migration is missing'; end $$;
revoke execute on function ingestion.accept_sent from public;
create constraint trigger accept_sent after insert on ingestion.sends initially deferred for each row execute function ingestion.accept_sent();
alter table ingestion.sends enable always trigger accept_sent;

-- Each call is counted in a new row of `received_totals`, so that senders never conflict. These negative slots are merged with the totals.
create sequence ingestion.send_slots as integer increment -1 cycle;
