// Corrects the counter of a source whose difference nothing can repair, because its messages have left no copy.
import { writeAudit } from '../../../db/destination/access/users.ts';
import { addReceived, readReceivedBalance } from '../../../db/destination/totals.ts';
import { createPool, hasRow, inTransaction, type Pool } from '../../../db/pool.ts';
import type { ConfiguredSource } from '../../../messages/source-table.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { requireMigrated } from '../../../tables/capture/migrations/old-form.ts';
import { receivedBalanceOf } from './received.ts';

const SUBTRACT_SENT = `
  update ingestion.outbox_sent set messages = messages - $2 where coalesce(source, $1) = $1 and messages >= $2`;

export async function writeOff(
  source: string,
  difference: number,
  {
    pool,
    sources,
    logger,
    actor,
  }: { pool: Pool; sources: Readonly<Record<string, ConfiguredSource>>; logger: Logger; actor: string },
): Promise<void> {
  const entry = { actor, action: 'write_off', detail: { source, difference } };
  const book = (await readReceivedBalance(pool, [])).find((one) => one.source === source);
  if (book) {
    const { unaccounted } = receivedBalanceOf({ ...book, queues: [] });
    if (unaccounted !== difference)
      throw new ConfigurationError(`Nothing was changed, because the difference of ${source} is ${unaccounted}`);
    return inTransaction(pool, async (client) => {
      await client.query(addReceived('select $1::text, $2::bigint, 0, 0, null::jsonb', '0'), [source, -difference]);
      await writeAudit(client, entry);
    });
  }
  const url = sources[source]?.attached?.url;
  if (!url)
    throw new ConfigurationError(
      `${source} has received no messages, and is not a source with a url in the config. The command balance lists the sources`,
    );
  const database = createPool(url, { name: 'recovery', logger, max: 1 });
  const isSubtracted = await requireMigrated(database)
    .then(() => hasRow(database, SUBTRACT_SENT, [source, difference]))
    .finally(() => database.end());
  if (!isSubtracted)
    throw new ConfigurationError(
      `Nothing was changed, because ${source} has sent fewer messages through its outbox, or another source has taken that over. To repair rows of tables, run verify --repair`,
    );
  await writeAudit(pool, entry);
}
