import { createPublisher, defineConfig, startConsumer } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished } from 'vitest';
import type { AnyKind } from '../messages/message-kind.ts';
import { eventually } from '../test/harness/eventually.ts';
import { createServiceLog } from '../test/harness/service-logs.ts';
import { createSharedSystem } from '../test/harness/system.ts';

/** Creates a system for one test, in which each consumer has its own kinds and settings. */
export async function openConsumers() {
  const system = await createSharedSystem();
  const { urls, endput: query } = system;
  const publisher = createPublisher(urls.rabbitmq, { timeout: 600_000 });
  onTestFinished(() => publisher.close().then(() => system.stop()));
  const env = {
    RABBITMQ_URL: urls.rabbitmq,
    RABBITMQ_MANAGEMENT_URL: urls.management,
    RABBITMQ_HEARTBEAT: '60',
    DESTINATION_DATABASE_URL: urls.endput,
    ATTEMPT_LOG_URL: urls.attemptLog,
    RETRY_DELAYS: '200ms',
    HANDLER_TIMEOUT: '10m',
    LEASE_TIME: '10m',
    STOP_TIMEOUT: '30s',
  };
  return {
    urls,
    env,
    query,
    publisher,
    start: async (kinds: AnyKind[], settings: Record<string, string> = {}) => {
      const log = createServiceLog('consumer');
      const consumer = await startConsumer(defineConfig({ kinds }), {
        env: { ...env, ...settings },
        logger: pino({}, log),
      });
      onTestFinished(() => consumer.stop());
      return { ...consumer, timesLogged: (text: string) => log.lines.filter((line) => line.includes(text)).length };
    },
    /** Waits until the destination has exactly these numbers of messages by state. */
    untilStates: (expected: Record<string, number>) =>
      eventually(async () => {
        const rows = await query<{ state: string; n: number }>(
          'select state, count(*)::int as n from messages group by 1',
        );
        expect(Object.fromEntries(rows.map(({ state, n }) => [state, n]))).toEqual(expected);
      }),
  };
}
