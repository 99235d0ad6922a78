import { ConfigurationError } from '../../../runtime/configuration.ts';
import { inTransaction, type Pool } from '../../pool.ts';
import { writeAudit } from '../access/users.ts';
import { PRESENCE_TTL, readProcesses } from '../status/presence.ts';

/** Keeps a copy of the destination from running the original's jobs and operations, and from sending its notifications. */
export const pauseCopy = (pool: Pool, actor: string): Promise<void> =>
  inTransaction(pool, async (client) => {
    const [running] = await readProcesses(client);
    if (running)
      throw new ConfigurationError(
        `Nothing was changed, because ${running.process} has used this database in the last ${PRESENCE_TTL / 1_000} seconds. ` +
          'Check that DESTINATION_DATABASE_URL names the copy. If it does, stop its processes, wait for that long, and try again',
      );
    await client.query(`
      update ingestion.lanes set paused_at = now(), paused_by = 'staging copy' where paused_at is null;
      update ingestion.operations set state = 'paused' where state = 'running';
      delete from ingestion.notification_channels`);
    await writeAudit(client, { actor, action: 'pause_copy', detail: {} });
  });
