create index concurrently if not exists keyed_schedules_by_time on ingestion.keyed_schedules (kind, next_at);
