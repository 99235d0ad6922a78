import { defineConfig, outcome, startConsumer } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished } from 'vitest';
import type { AnyKind } from '../../messages/message-kind.ts';
import { createApplicationPool, createEndput } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { createServiceLog } from '../harness/service-logs.ts';

/** Creates an application that has only jobs. */
export async function openApplication() {
  const { url, drop } = await createEndput();
  const pool = createApplicationPool({ connectionString: url });
  onTestFinished(() => pool.end().then(drop));
  const env = { DESTINATION_DATABASE_URL: url, RETRY_DELAYS: '1h', HANDLER_TIMEOUT: '10m', LEASE_TIME: '10m' };
  return {
    url,
    pool,
    start: async (...kinds: AnyKind[]) => {
      const log = createServiceLog('consumer');
      const logger = pino({}, log);
      const consumer = await startConsumer(defineConfig({ broker: false, kinds }), { env, logger });
      onTestFinished(() => consumer.stop());
      return { ...consumer, log };
    },
    ended: (id: string) => outcome(pool, id, { wait: '1m' }),
    /** Waits until the consumers have seen all jobs that were sent for now. */
    untilSeen: () =>
      eventually(async () =>
        expect((await pool.query(`select from ingestion.arrivals where at <= now()`)).rowCount).toBe(0),
      ),
  };
}

/** A handler whose run for job 1 lasts until `finish` is called. */
export function holdFirst() {
  const started: number[] = [];
  let finish = (): void => undefined;
  const first = new Promise<void>((resolve) => (finish = resolve));
  return {
    started,
    finish,
    handle: ({ n }: { n: number }) => (started.push(n) && n === 1 ? first : undefined),
    untilStarted: () => eventually(() => expect(started).toContain(1)),
  };
}
