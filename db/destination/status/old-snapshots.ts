// Finds what keeps vacuum from removing dead rows in the destination. It reads only what PostgreSQL shows to every role.
import { type Pool, rowsOf } from '../../pool.ts';

export interface SnapshotHolder {
  type: 'session' | 'standby' | 'prepared' | 'slot';
  /** The pid, or the name of the prepared transaction or the slot. */
  id: string;
  /** Stays the same for as long as it holds back the same rows. */
  position: string;
  user: string | null;
  application: string | null;
  database: string | null;
  /** Null for replication, and for the sessions of other roles. */
  startedAt: Date | null;
}

/** Vacuum ignores its own snapshots. We cannot see the leader of another role's parallel worker, but the two share this lock. */
const VACUUMS = `
  with held as (select * from locks where mode = 'ShareUpdateExclusiveLock')
  select pid from held where (database, relation) in (select database, relation from held join pg_stat_progress_vacuum using (pid))`;

// A snapshot only affects its own database. A transaction ID affects all of them, because it becomes the xmin of every new snapshot.
// Those snapshots are not to blame, so we tell a session's transactions apart, and skip a standby that only echoes such an ID.
const HOLDERS = `
  with locks as materialized (select * from pg_locks where granted and pid is not null and locktype in ('virtualxid', 'relation')),
  holders (type, id, xid, turn, "user", application, database, "startedAt") as (
    select 'session', pid::text, coalesce(backend_xid, backend_xmin), (select min(virtualtransaction) from locks where pid = a.pid),
           usename, application_name, datname, xact_start
      from pg_stat_activity a
     where (backend_xid is not null or backend_xmin is not null and datname = current_database())
       and usesysid is not null and pid <> pg_backend_pid() and pid not in (${VACUUMS})
     union all
    select 'prepared', gid, transaction, null, owner, null, database, prepared from pg_prepared_xacts
     union all
    select 'standby', pid::text, backend_xmin, null, usename, application_name, null, null
      from pg_stat_activity where datid is null and pid in (select pid from pg_stat_replication)
     union all
    select 'slot', slot_name::text, xmin, null, null, null, null, null from pg_replication_slots)
  select type, id, concat_ws(' ', xid, turn) as position, "user", application, database, "startedAt" from holders h
   where type in ('session', 'prepared')
      or xid is not null and age(xid) > 0 and not exists (select from pg_stat_activity where backend_xid = h.xid)
                                          and not exists (select from pg_prepared_xacts where transaction = h.xid)
   order by age(xid) desc, type, id`;

/** Lists the oldest first, and includes transactions that have only just begun. */
export const readSnapshotHolders = (pool: Pool): Promise<SnapshotHolder[]> => rowsOf(pool, HOLDERS);
