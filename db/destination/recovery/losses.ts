// Remembers that a server has lost data. The balance cannot show this for messages that had no other copy, because their counts are lost, too.
import type { Logger } from '../../../runtime/logger.ts';
import { type Database, rowsOf } from '../../pool.ts';

export const LOSSES = {
  broker: 'the broker is new or has lost its data, so the messages that were only in its queues are gone',
  destination: 'the destination database has lost acknowledged messages in a failover or a restore',
};

export interface Loss {
  server: keyof typeof LOSSES;
  noticedAt: Date;
}

export async function noteLoss(database: Database, server: Loss['server'], logger: Logger): Promise<void> {
  await database.query(
    'insert into ingestion.losses values ($1) on conflict (server) do update set noticed_at = now()',
    [server],
  );
  logger.warn(`${LOSSES[server]}. See docs/recovery.md`);
}

export const readLosses = (database: Database): Promise<Loss[]> =>
  rowsOf(database, 'select server, noticed_at as "noticedAt" from ingestion.losses order by noticed_at');

export const clearLosses = (database: Database): Promise<Pick<Loss, 'server'>[]> =>
  rowsOf(database, 'delete from ingestion.losses returning server');
