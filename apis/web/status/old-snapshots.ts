// Names what has held back vacuum for long. Every backup does that, so it is a note, which changes no verdict and is not notified.
import pg from 'pg';
import { readSnapshotHolders, type SnapshotHolder } from '../../../db/destination/status/old-snapshots.ts';
import type { Pool } from '../../../db/pool.ts';
import { unlessAborted } from '../../../runtime/abort.ts';
import type { Task } from '../../../runtime/tasks.ts';
import type { Note } from './schema.ts';

/** In milliseconds. */
const INTERVAL = 30_000;
const LONG = 300_000;
const MAX_NOTES = 5;

export type OldSnapshot = SnapshotHolder & { firstSeen: number };

/** PostgreSQL does not say when a snapshot was taken, so this remembers when it first saw each one. */
export function watchSnapshots(pool: Pool, now = () => Date.now()) {
  let seen = new Map<string, OldSnapshot>();
  const listOld = () => [...seen.values()].filter(({ firstSeen }) => now() - firstSeen >= LONG);

  async function look(): Promise<void> {
    const holders = await readSnapshotHolders(pool);
    seen = new Map(
      holders.map((holder) => {
        const key = `${holder.type} ${holder.id} ${holder.position}`;
        return [key, { ...holder, firstSeen: seen.get(key)?.firstSeen ?? now() }];
      }),
    );
  }

  return {
    task: {
      name: 'old snapshots',
      interval: INTERVAL,
      waitsFirst: true,
      runOnce: (stop) => unlessAborted(look(), stop),
    } satisfies Task,
    /** Never rejects, because an administrator may have revoked access to the statistics. */
    async read(): Promise<OldSnapshot[]> {
      if (listOld().length === 0) return [];
      // Look again, so that we never advise ending a session that has moved on.
      return (await look().then(listOld, () => [])).slice(0, MAX_NOTES);
    },
  };
}

const TEXTS: Record<OldSnapshot['type'], (id: string) => [subject: string, remedy: string]> = {
  session: (pid) => [
    `The transaction of pid ${pid}`,
    `Let a backup or a report finish. If it was left open, run: select pg_terminate_backend(${pid})`,
  ],
  prepared: (name) => [
    'A prepared transaction',
    `If its transaction manager has abandoned it, commit it, or run in its database: rollback prepared ${pg.escapeLiteral(name)}`,
  ],
  standby: (pid) => [
    `The standby that pid ${pid} serves`,
    'End the oldest transaction on that standby, or turn off its hot_standby_feedback.',
  ],
  slot: (name) => [
    `Replication slot ${name}`,
    `End the oldest transaction on its standby. If that server is gone for good, run: select pg_drop_replication_slot('${name}')`,
  ],
};

/** The names belong to other users of the server, so they need a login. */
export function noteOf(holder: OldSnapshot, showsNames: boolean): Note {
  const since = new Date(holder.startedAt ?? holder.firstSeen).toISOString();
  const when = `${since.slice(0, 16).replace('T', ' ')} UTC${holder.startedAt ? '' : ' or earlier'}`;
  const effect = `has held back vacuum in the destination since ${when}, so its tables grow`;
  const names = (['user', 'application', 'database'] as const).flatMap((one) =>
    holder[one] ? `${one} ${holder[one]}` : [],
  );
  const [subject, remedy] = TEXTS[holder.type](holder.id);
  const text = showsNames
    ? `${subject}${names.length > 0 ? ` (${names.join(', ')})` : ''} ${effect}. ${remedy}`
    : `${holder.type === 'session' ? subject : 'A prepared transaction or a standby'} ${effect}. To see the names and the remedy, set INGESTION_TOKEN.`;
  return { code: 'old_snapshot', text, since };
}
