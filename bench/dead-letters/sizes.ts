/** Measures the space and the memory for letters that a service rejects once, and then accepts. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryOnce } from '../../test/harness/query-once.ts';
import { readPeakMegabytes } from '../machine.ts';
import type { Services } from '../system.ts';
import { LABELS } from './labels.ts';
import { IN_STATE, startDesk, withQueues } from './stage.ts';

const TIMEOUT = 300_000;

/** The text is random, so that PostgreSQL cannot compress it. */
const jsonOf = (bytes: number) =>
  Buffer.from(
    JSON.stringify({
      text: randomBytes(bytes)
        .toString('base64')
        .slice(0, bytes - 11),
    }),
  );

/** Resolves with the bytes per letter after compacting our tables, and with the desk's peak memory. */
const measure = (services: Services, count: number, bytes: number) =>
  withQueues(services, async (system, channel) => {
    const desk = await startDesk(system, '--retry', '10ms', '--watch', '1s');
    const before = await desk.sizeAfter('vacuum full');
    await channel.prefetch(bytes > 1_000_000 ? 1 : 1_000);
    await channel.consume('billing', (one) => {
      if (one?.properties.headers?.['x-ingestion-letter']) channel.ack(one);
      else if (one) channel.reject(one, false);
    });
    for (let n = 1; n <= count; n += 1)
      if (!channel.sendToQueue('billing', jsonOf(bytes), { messageId: String(n), persistent: true }))
        await channel.waitForConfirms();

    const deadline = performance.now() + TIMEOUT;
    while ((await queryOnce<{ n: number }>(system.urls.endput, IN_STATE, ['stored']))[0]?.n !== count) {
      await system.checkAlive();
      if (performance.now() > deadline) throw new Error('timed out while waiting for the retries');
      await sleep(500);
    }
    const peaks = await readPeakMegabytes([{ name: 'desk', pid: desk.pid }]);
    await desk.stop();
    return { perLetter: ((await desk.sizeAfter('vacuum full')) - before) / count, megabytes: peaks.desk ?? NaN };
  });

export async function measureSizes(services: Services, letters: number): Promise<Record<string, number>> {
  const largeBytes = 15 * 1024 * 1024;
  const large = await measure(services, 40, largeBytes);
  const small = await measure(services, Math.min(letters, 10_000), 250);
  return {
    [LABELS.small]: small.perLetter,
    [LABELS.large]: large.perLetter / largeBytes,
    [LABELS.memory]: large.megabytes,
  };
}
