-- Drops what only the letters of other programs needed while they were stored as jobs. `jobs_due_outside` replaces the index.
-- The column `message_bodies.kept_until` stays unused, because the view that an upgrade from release 1.0.0 leaves in `public` depends on it.
set local lock_timeout = '500ms';
lock table ingestion.messages;

drop index ingestion.messages_due_outside;
