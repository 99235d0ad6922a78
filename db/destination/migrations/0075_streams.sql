-- Entries that are not due keep the default stream, because there can be millions. Their priorities apply once they are admitted.
update ingestion.arrivals a
   set stream = ingestion.stream_of(a.at, m.group_key, m.priority, m.debounce), debounce_hash = ingestion.debounce_hash(m.debounce)
  from ingestion.messages m where m.message_id = a.message_id and a.at <= clock_timestamp();
alter table ingestion.arrivals alter stream drop default;

create trigger label_new before insert on ingestion.arrivals for each row when (new.stream is null) execute function ingestion.label_entry();
create trigger label_changed before update on ingestion.arrivals for each row execute function ingestion.label_entry();
