/** Measures the space and the memory for letters that a service rejects once, and then accepts. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryOnce } from '../../test/harness/query-once.ts';
import { numberOf } from '../groups/stage.ts';
import { readPeakMegabytes, sum } from '../machine.ts';
import type { Services } from '../system.ts';
import { LABELS } from './labels.ts';
import { IN_STATE, PROGRAMS, withQueues } from './moving.ts';

const TIMEOUT = 300_000;
const SIZE = `select sum(pg_total_relation_size(oid)) from pg_class where relkind = 'r' and relnamespace::regnamespace::text like 'ingestion%'`;

/** The text is random, so that PostgreSQL cannot compress it. */
const jsonOf = (bytes: number) =>
  Buffer.from(
    JSON.stringify({
      text: randomBytes(bytes)
        .toString('base64')
        .slice(0, bytes - 11),
    }),
  );

/** Resolves with the bytes per letter in the destination and the attempt log, after compacting their tables. */
const measure = (services: Services, count: number, bytes: number) =>
  withQueues(services, async (system, channel) => {
    const consumer = await system.start({
      name: 'consumer',
      main: PROGRAMS,
      args: ['consumer', 'retrying'],
      portName: 'CONSUMER_HTTP_PORT',
    });
    const { endput, attemptLog } = system.urls;
    async function readSize(): Promise<number> {
      for (const url of [endput, attemptLog]) await queryOnce(url, 'vacuum full');
      return sum(await Promise.all([endput, attemptLog].map((url) => numberOf(url, SIZE))));
    }
    const before = await readSize();
    await channel.prefetch(bytes > 1_000_000 ? 1 : 1_000);
    await channel.consume('billing', (one) => {
      if (one?.properties.headers?.['x-ingestion-letter']) channel.ack(one);
      else if (one) channel.reject(one, false);
    });
    for (let n = 1; n <= count; n += 1)
      if (!channel.sendToQueue('billing', jsonOf(bytes), { messageId: String(n), persistent: true }))
        await channel.waitForConfirms();

    const deadline = performance.now() + TIMEOUT;
    while ((await queryOnce<{ n: number }>(endput, IN_STATE, ['stored']))[0]?.n !== count) {
      await system.checkAlive();
      if (performance.now() > deadline) throw new Error('timed out while waiting for the retries');
      await sleep(500);
    }
    const peaks = await readPeakMegabytes([{ name: 'consumer', pid: consumer.pid }]);
    await consumer.stop();
    return { perLetter: ((await readSize()) - before) / count, megabytes: peaks.consumer ?? NaN };
  });

export async function measureSizes(services: Services): Promise<Record<string, number>> {
  const largeBytes = 15 * 1024 * 1024;
  const large = await measure(services, 40, largeBytes);
  const small = await measure(services, 10_000, 250);
  return {
    [LABELS.small]: small.perLetter,
    [LABELS.large]: large.perLetter / largeBytes,
    [LABELS.memory]: large.megabytes,
  };
}
