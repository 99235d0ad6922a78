-- Rewrites what earlier releases have stored in other forms. It locks only the rows that it changes.

-- Releases up to 1.6.0 noted who canceled a message, and whether that aborted an attempt, only in the text.
update ingestion.messages
   set canceled_by = coalesce(canceled_by, substring(error_message from '^(?:canceled|aborted) by (.*)')),
       was_aborted = (was_aborted or starts_with(error_message, 'aborted by ')) is true
 where died_at is not null and reason = 'canceled'
   and (was_aborted is null or not was_aborted and starts_with(error_message, 'aborted by '));

-- Releases up to 1.7.0 abandoned a lease by negating it.
update ingestion.line set abandoned_lease = -job_lease, job_lease = null where job_lease < 0;

-- Releases up to 1.3.0 registered kinds only with their lanes. A lane that is no longer used still lists its last kinds, but lane primary
-- was always in use.
insert into ingestion.kinds (name, lane, ordered)
select distinct on (kind) kind, name, false from ingestion.lanes, unnest(kinds) as kind order by kind, name <> 'primary', paused_at is null, name
    on conflict do nothing;

-- Release 1.1.0 did not record the primary kind. It was the first one in its lane.
update ingestion.lanes set primary_kind = kinds[1] where name = 'primary' and primary_kind is null and not exists (table ingestion.ran_alone);

-- Releases up to 1.3.0 refused rows that sources now send in chunks. A web process asks for the rows in this table again.
insert into ingestion.successors (message_id)
select message_id from ingestion.messages
 where died_at is not null and row_key is not null and state = 'dead'
   and error_message ~ 'has [0-9]+ bytes as JSON, which do not fit|has [0-9]{6} bytes in UTF-8, which do not fit'
    on conflict do nothing;
