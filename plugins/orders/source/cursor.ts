import type { SourceBatch } from '../../../tables/read/inlet.ts';
import type { Lease } from '../../../apis/source/lease.ts';
import type { Pool } from '../../../db/pool.ts';
import { type CursorDocument, LeaseLostError, RedisUnavailableError, type RunLease } from './lease.ts';
import { readSourceIdentity } from './table.ts';

/** Holds a lease in Redis while the source publishes, so that only one process does so at a time. Saves the cursor after each page. */
export const leaseWithCursor = (redis: RunLease, pool: Pool, duration: number): Lease => ({
  duration,
  unblock: redis.unblock,
  probe: () => redis.probe(),
  async acquire({ startedAt, logger, onLost }) {
    const held = await redis.acquire();
    if (!held) return undefined;
    const renewing = setInterval(() => {
      held.renew().catch((error: unknown) => {
        if (error instanceof LeaseLostError) onLost(error);
        else if (!(error instanceof RedisUnavailableError)) logger.error({ err: error }, 'renewing the lease failed');
      });
    }, duration / 3);
    const release = async () => {
      await held.release().catch(() => undefined);
      clearInterval(renewing);
    };
    const identity = await readSourceIdentity(pool).catch(async (error: unknown) => {
      await release();
      throw error;
    });
    const { document: before } = await redis.read().catch(() => ({ document: undefined }));
    let last: SourceBatch | undefined;
    const write = (status: CursorDocument['status_process']) => {
      const id = Number(last?.lastKey?.[0]);
      const version = last?.version ?? before?.last_version;
      return held.write({
        database_resource: identity.database_resource,
        schema_resource: identity.schema_resource,
        table_resource: identity.table_resource,
        start_date: startedAt,
        last_id: Number.isSafeInteger(id) ? id : (before?.last_id ?? 0),
        ...(version !== undefined && { last_version: version }),
        status_process: status,
      });
    };
    return {
      record(batch) {
        last = batch;
        return write('running');
      },
      async release(result) {
        // If Redis is unavailable, let the lease expire. The status then shows as interrupted until the next run.
        if (result) await write(result).catch(() => undefined);
        await release();
      },
    };
  },
});
