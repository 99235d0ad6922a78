-- Links each follow-up to the attempt that has sent it. It is a table of its own, so that the rows of other messages stay as small as they are.
create table ingestion.follow_ups (
  message_id uuid primary key,
  parent_id  uuid not null,
  cycle      integer not null,
  attempt    integer not null,
  -- Counts the calls of `send` within the attempt, from 0.
  call       integer not null
);
create index follow_ups_of_parent on ingestion.follow_ups (parent_id, cycle, attempt, call);

call ingestion.copy_grants('ingestion.follow_ups');
