-- Gives each role the permissions on a new table that it has on table `messages`, so that an upgrade needs no new grants.
create procedure ingestion.copy_grants(new_table regclass) language plpgsql as $$
declare
  statement text;
begin
  for statement in
    select format('grant %s on %s to %s', string_agg(privilege_type, ', '), new_table,
                  case grantee when 0 then 'public' else grantee::regrole::text end)
      from pg_class, aclexplode(relacl) where pg_class.oid = 'ingestion.messages'::regclass and grantee <> relowner group by grantee
  loop
    execute statement;
  end loop;
end
$$;

-- The result of the latest comparison of each source table with the destination.
create table ingestion.verifications (
  source text not null,
  table_name text not null,
  began_at timestamptz not null,
  ended_at timestamptz not null default now(),
  result jsonb not null,
  primary key (source, table_name)
);
call ingestion.copy_grants('ingestion.verifications');

-- A comparison raises `checkpoint`. Each consumer then adds itself to `reached_by` once it has settled the deliveries that it held.
alter table ingestion.lanes
  add column checkpoint integer not null default 0,
  add column reached_by text[] not null default '{}';

update ingestion.store_format set format = 5, release = '1.3.0';
