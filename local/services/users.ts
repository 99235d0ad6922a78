// Defines the `ingestion` user. docker-compose.yml duplicates these definitions, because Compose has to interpolate the password.

/** SQL that creates the user or updates its password. Must run as the superuser, and disables the superuser's password login. */
export const postgresUser = (password: string): string => `do $$
declare
  owned text;
begin
  -- Runs as superuser, so it must not call functions that the owner of the database could have created.
  perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  if not exists (select from pg_roles where rolname = 'ingestion') then create role ingestion; end if;
  alter role ingestion login createdb password '${password}';
  grant pg_read_all_stats to ingestion;
  alter role postgres password null;
  -- Queries find the tables of the processes, too. What users create without naming a schema goes to schema public.
  alter role ingestion set search_path to public, ingestion, ingestion_log;
  alter role postgres set search_path to public, ingestion, ingestion_log;
  execute format('alter database %I owner to ingestion', current_database());
  for owned in
    select format('table %s', oid::regclass) from pg_class
     where relnamespace = 'public'::regnamespace and relkind = 'r' and relowner <> 'ingestion'::regrole
    union all
    select format('function %s', oid::regprocedure) from pg_proc
     where pronamespace = 'public'::regnamespace and proowner <> 'ingestion'::regrole
  loop
    execute format('alter %s owner to ingestion', owned);
  end loop;
end $$;
`;

/** RabbitMQ definitions for the `ingestion` user. Also clears the password of `guest`, in case existing data still has that default user. */
export const rabbitmqUsers = (password: string): string => `{
  "vhosts": [{ "name": "/" }],
  "users": [
    { "name": "ingestion", "password": "${password}", "tags": "administrator" },
    { "name": "guest", "password_hash": "", "tags": "" }
  ],
  "permissions": [{ "user": "ingestion", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*" }]
}
`;
