-- The new primary key. With the old one, each lookup and each update visited all earlier versions of the group.
create unique index concurrently if not exists groups_by_stamp
  on ingestion.groups (lane, key, stamp);
