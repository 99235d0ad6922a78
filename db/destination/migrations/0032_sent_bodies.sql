-- We cannot see whether another program has processed a dead letter that we sent back. Its body stays until this time, so that an operator can
-- send it again.
alter table ingestion.message_bodies add column kept_until timestamptz;

-- The operation takes such letters instead of dead ones.
alter table ingestion.operations add column again boolean not null default false;
