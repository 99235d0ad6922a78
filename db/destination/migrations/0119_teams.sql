set local lock_timeout = '500ms';
lock table ingestion.operations, ingestion.previews, ingestion.users, ingestion.api_tokens, ingestion.audit;

-- A user or a token without teams is global.
alter table ingestion.users add column teams text[] check (cardinality(teams) > 0);
alter table ingestion.api_tokens add column teams text[] check (cardinality(teams) > 0);

-- Lists the queues in which the letters of each kind and source have died. The patterns of a team are matched against these names.
create table ingestion.letter_places (
  kind text collate "C" not null,
  source text collate "C" not null,
  died_in text collate "C" not null,
  primary key (kind, source, died_in)
);
insert into ingestion.letter_places select distinct kind, source, died_in from ingestion.messages where died_in is not null;

-- A member of a team only sees an operation if it has `only_letters`, and all its `queues` are the team's. The letters of a member's
-- operation may only go to queues that match `allowed_targets`.
alter table ingestion.operations
  add column queues text[] not null default '{}',
  add column only_letters boolean not null default false,
  add column allowed_targets text[];
update ingestion.operations o
   set queues = array(select distinct m.died_in from ingestion.acts a join ingestion.messages m using (message_id)
                       where a.operation = o.id and m.died_in is not null order by 1)
 where o.kinds && array(select distinct kind::text collate "default" from ingestion.letter_places);

-- These two columns are null unless the row is only about the letters of those queues.
alter table ingestion.previews add column queues text[];
alter table ingestion.audit add column queues text[];

-- Has a row while an operator has paused or stopped the retries of the letters that die in a queue. `queue` is written like `messages.died_in`.
create table ingestion.retry_controls (
  queue text primary key,
  state text not null check (state in ('paused', 'stopped')),
  since timestamptz not null default now(),
  actor text not null,
  comment text
);
