import { defineKind, Type } from 'order-ingestion';
import pg from 'pg';
import { expect, onTestFinished, test, vi } from 'vitest';
import { eventually } from '../test/harness/eventually.ts';
import { openConsumers } from './consumers.fixture.ts';

const data = Type.Object({});

test('the type parsers of the application apply to its own statements only', async () => {
  const { start, publisher, untilStates } = await openConsumers();
  const parsers = vi.spyOn(pg.types, 'getTypeParser').mockReturnValue((text: string) => `parsed ${text}`);
  onTestFinished(() => parsers.mockRestore());
  const seen: unknown[] = [];
  const kindOf = (name: string, options = {}) =>
    defineKind({
      name,
      data,
      ...options,
      handle: (_, { attempt, query }) => {
        if (attempt === 1) throw new Error('once');
        return query('select 1 as n', []);
      },
      store: async (rows, { client }) => void seen.push([rows, (await client.query('select 2 as n')).rows]),
    });
  await start([kindOf('job'), kindOf('step', { group: () => 'all', ordered: true })]);
  await publisher.send('job', {}, { key: 'now' });
  await publisher.send('job', {}, { key: 'later', delay: '1s' });
  await publisher.send('step', {}, { key: 'ordered' });
  await eventually(() => expect(seen).toEqual(Array(3).fill([[{ n: 'parsed 1' }], [{ n: 'parsed 2' }]])));
  parsers.mockRestore();
  await untilStates({ stored: 3 });
});

/** Imitates an application whose instrumentation of the driver has a bug. */
function breakDriver() {
  const query = vi.spyOn(pg.Pool.prototype, 'query').mockRejectedValue(new TypeError('span is not a function'));
  onTestFinished(() => query.mockRestore());
  return query;
}
const job = defineKind({ name: 'job', data, handle: () => undefined });

test('a consumer warns if Next.js would exit without waiting for it', async () => {
  const { start } = await openConsumers();
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('NEXT_RUNTIME', 'nodejs');
  expect((await start([job])).timesLogged('NEXT_MANUAL_SIG_HANDLE')).toBe(1);
  vi.stubEnv('NEXT_MANUAL_SIG_HANDLE', 'true');
  expect((await start([job])).timesLogged('NEXT_MANUAL_SIG_HANDLE')).toBe(0);
});

test('a programming error ends the start', async () => {
  const { start } = await openConsumers();
  breakDriver();
  await expect(start([job])).rejects.toThrow('span is not a function');
});

test('a later programming error is not reported as an outage, and uses up no attempt', async () => {
  const { start, publisher, untilStates, query } = await openConsumers();
  const consumer = await start([job]);
  const broken = breakDriver();
  await publisher.send(job, {}, { key: 'one' });
  await eventually(() => expect(consumer.notReady()).toBe('programming error: span is not a function'));
  expect(await consumer.metrics()).toMatch(/outage\S* 0/);
  expect(consumer.timesLogged('unavailable')).toBe(0);
  broken.mockRestore();
  await untilStates({ stored: 1 });
  expect(await query('select attempt from messages')).toEqual([{ attempt: 1 }]);
});
