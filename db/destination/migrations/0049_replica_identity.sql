-- The first transaction of the upgrade from 1.4.0 takes all its locks here, for the reason that migration 0032 gives. Senders queue up behind a
-- waiting lock, so it waits for a slow `store`, but gives way to a backup. The migration is retried.
set local lock_timeout = '5s';
lock table ingestion.forgotten, ingestion.totals, ingestion.totals_changes;
set local lock_timeout = '30s';

-- Under a publication for all tables, PostgreSQL refuses to update or delete rows that it cannot identify. These tables cannot have a primary key.
alter table ingestion.forgotten replica identity full;
alter table ingestion.totals replica identity full;
alter table ingestion.totals_changes replica identity full;

update ingestion.store_format set format = 7, release = '1.5.0';
