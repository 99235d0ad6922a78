lock table ingestion.operations;

-- This column and its constraint only kept a web process of release 1.7.0 from carrying out a redrive to a chosen queue.
alter table ingestion.operations drop redirected;

-- A redrive no longer waits for consumers of release 1.6.0.
update ingestion.operations set waits_for = null, waits_for_queue = null where waits_for like '%a running consumer of release 1.6.0%';

-- The retention of release 1.7.0 deleted messages without their sends, if it ran beside or after 1.8.0.
delete from ingestion.letter_sends s where not exists (select from ingestion.messages where message_id = s.message_id);

-- This flag of a kind told web processes that its consumer was newer than 1.6.0. Now it only says that the kind holds dead letters.
update ingestion.configs set summary = replace(summary, '"checksHazards":true', '"sendsBack":true');
