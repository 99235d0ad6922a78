import { defineKind, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Pool } from '../../db/pool.ts';
import type { Message } from '../../messages/message.ts';
import type { End } from '../pipeline/handlers.ts';
import { createJobs } from './jobs.ts';
import type { Held } from './leases.ts';

test('short jobs cost no statement, even if one is always running', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const query = vi.fn(() => Promise.resolve({ rows: [] }));
  const kinds = new Map([['mail', defineKind({ name: 'mail', data: Type.Object({}), handle: () => undefined })]]);
  const context = { kinds, lane: { name: 'mail' }, timeout: 30_000, logger: pino({ level: 'silent' }) };
  const { extension } = createJobs({ ...context, pool: { query } as unknown as Pool }, { get: () => ({}) as Held });
  async function runFor(milliseconds: number) {
    const run = extension.aroundHandler?.(
      () => new Promise<End>((end) => setTimeout(() => end(undefined), milliseconds)),
    );
    void run?.({ messageId: 'one', kind: 'mail', placement: {} } as Message);
    await vi.advanceTimersByTimeAsync(milliseconds);
  }
  for (let n = 0; n < 20; n += 1) await runFor(400);
  expect(query).not.toHaveBeenCalled();
  await runFor(1_600);
  expect(query).toHaveBeenCalled();
});
