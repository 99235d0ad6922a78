-- A dry run stores the letters that it has counted, so that an operation can act on exactly those. The time alone would not do, because a
-- transaction that began before the count can commit a letter afterward. `message_ids` is sorted.
create table ingestion.previews (
  id uuid primary key,
  counted_at timestamptz not null,
  message_ids uuid[] not null
);
call ingestion.copy_grants('ingestion.previews');

-- A letter now has to match both the filter and the IDs of an operation. Earlier releases stored placeholder IDs beside a filter.
update ingestion.operations set filter = filter - 'message_ids', message_ids = null
 where filter is not null and (message_ids is not null or filter ? 'message_ids');

-- The IDs of an operation are now searched by bisection.
update ingestion.operations set message_ids = array(select unnest(message_ids) order by 1)
 where finished_at is null and cardinality(message_ids) > 1;
