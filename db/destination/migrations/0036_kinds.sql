-- Every name and alias of a kind that a consumer has had. A consumer whose config lacks one of them leaves its messages to the others.
create table ingestion.kinds (
  name      text primary key,
  lane      text not null,
  ordered   boolean not null,
  -- When a consumer of its lane last confirmed that it has the kind.
  served_at timestamptz
);
call ingestion.copy_grants('ingestion.kinds');
