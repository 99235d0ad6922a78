create index concurrently if not exists messages_by_freed_key on ingestion.messages (((debounce ->> 'key')::uuid), freed_at) where freed_at is not null;
