-- Counts what webhooks and the queues of other programs have delivered. Only new messages count as `received`.
-- A source has several rows, which add up, so that connections rarely wait for each other's commits.
create table ingestion.received_totals (
  source text not null,
  slot integer not null,
  received bigint not null,
  duplicates bigint not null,
  ignored bigint not null,
  primary key (source, slot)
);
call ingestion.copy_grants('ingestion.received_totals');

-- The bodies of such messages can be large, so consumers read them only when their handlers start.
alter table ingestion.message_bodies add column is_received boolean;

-- Compressing a large body with the default method takes longer than all other work on its message. Existing bodies stay as they are.
do $$
begin
  alter table ingestion.message_bodies alter column body set compression lz4;
exception when feature_not_supported then
  null;
end
$$;
