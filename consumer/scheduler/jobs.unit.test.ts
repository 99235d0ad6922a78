import { defineKind, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Pool } from '../../db/pool.ts';
import type { Message } from '../../messages/message.ts';
import type { End } from '../pipeline/handlers.ts';
import { createJobs } from './jobs.ts';
import type { Held } from './leases.ts';

function openJobs() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const query = vi.fn((_text: string, _values: unknown[]) => Promise.resolve({ rows: [] }));
  const sampler = { show: vi.fn(() => Promise.resolve()) };
  const kinds = new Map([['mail', defineKind({ name: 'mail', data: Type.Object({}), handle: () => undefined })]]);
  const context = { kinds, lane: { name: 'mail' }, sampler, timeout: 30_000, logger: pino({ level: 'silent' }) };
  const { extension, get } = createJobs(
    { ...context, pool: { query } as unknown as Pool },
    { get: () => ({}) as Held },
  );
  function start(milliseconds: number) {
    const run = extension.aroundHandler?.(
      () => new Promise<End>((end) => setTimeout(() => end(undefined), milliseconds)),
    );
    void run?.({ messageId: 'one', kind: 'mail', placement: {} } as Message);
    return get('one');
  }
  return { start, query, sampler };
}

test('short jobs cost no statement, even if one is always running', async () => {
  const { start, query, sampler } = openJobs();
  async function runFor(milliseconds: number) {
    start(milliseconds);
    await vi.advanceTimersByTimeAsync(milliseconds);
  }
  for (let n = 0; n < 20; n += 1) await runFor(400);
  expect(query).not.toHaveBeenCalled();
  await runFor(1_600);
  expect(query).toHaveBeenCalled();
  expect(sampler.show).not.toHaveBeenCalled();
});

test('progress is written within 200 ms, and a tight loop causes few writes', async () => {
  const { start, query, sampler } = openJobs();
  const written = () => query.mock.calls.map(([, values]) => values[6]);
  const job = start(60_000);
  job?.onProgress(0);
  await vi.advanceTimersByTimeAsync(200);
  expect(written()).toEqual([[0]]);
  for (let n = 1; n <= 1_000; n += 1) {
    job?.onProgress(n / 1_000);
    await vi.advanceTimersByTimeAsync(1);
  }
  await vi.advanceTimersByTimeAsync(200);
  expect(written().at(-1)).toEqual([1]);
  expect(written().length).toBeLessThan(10);
  expect(sampler.show).toHaveBeenCalledOnce();
});

test('progress costs no statement if its job has ended, and only one while the database hangs', async () => {
  const { start, query } = openJobs();
  start(50)?.onProgress(0.5);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(query).not.toHaveBeenCalled();
  query.mockReturnValue(new Promise(() => undefined));
  const job = start(60_000);
  for (let n = 1; n <= 10; n += 1) {
    job?.onProgress(n / 10);
    await vi.advanceTimersByTimeAsync(500);
  }
  expect(query).toHaveBeenCalledOnce();
});
