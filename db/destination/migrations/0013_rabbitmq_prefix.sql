-- The RABBITMQ_PREFIX of the processes that use this database. It has one row, which the first consumer or web process inserts.
create table ingestion.rabbitmq_prefix (
  only_row boolean primary key default true check (only_row),
  prefix text not null
);
call ingestion.copy_grants('ingestion.rabbitmq_prefix');

-- Earlier releases had no prefix.
insert into ingestion.rabbitmq_prefix (prefix)
select '' where exists (select from ingestion.lanes) or exists (select from ingestion.messages);
