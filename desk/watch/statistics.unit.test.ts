import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ManagementError } from '../../rabbitmq/management.ts';
import { surveyOf } from '../../rabbitmq/survey.ts';
import type { OpenWatch } from '../store/watches.ts';
import { createStatisticsReader } from './statistics.ts';

const QUEUE = 'billing/eu';
const lists = { major: 3, policies: [], exchanges: [], bindings: [], consumers: [], seesAllConsumers: true };
const survey = { takenAt: 0, ...surveyOf({ ...lists, queues: [{ name: QUEUE, reductions: 1 }] }) };
const watchIn = (state: string) => ({ queue: QUEUE, [state]: { time: 0 } }) as unknown as OpenWatch;

function start(answer: () => Promise<unknown> = () => Promise.resolve({ name: QUEUE, reductions: 2 })) {
  const paths: string[] = [];
  function get(path: string) {
    paths.push(path.replace(/\?.*/, ''));
    return answer();
  }
  const reader = createStatisticsReader({ addresses: [], vhost: '%2F', get });
  /** Resolves with the number of the report that the watcher would see. */
  async function follow(...watches: OpenWatch[]) {
    reader.follow(watches);
    await setImmediate();
    return reader.of(QUEUE, survey)?.reductions;
  }
  return { follow, paths };
}

test('the queue of a canary is read by itself until all its sends have ended', async () => {
  const { follow, paths } = start();
  expect(await follow(watchIn('delivered'))).toBe(2);
  expect(paths).toEqual(['/queues/%2F/billing%2Feu']);
  expect(await follow(watchIn('watching'))).toBe(2);
  expect(await follow()).toBe(1);
});

test('other sends cost no request', async () => {
  const { follow, paths } = start();
  expect(await follow(watchIn('queued'))).toBe(1);
  expect(paths).toEqual([]);
});

test('the survey stays in use if the request fails', async () => {
  const { follow } = start(() => Promise.reject(new ManagementError('not found', { status: 404 })));
  expect(await follow(watchIn('delivered'))).toBe(1);
});

test('the survey stays in use if the answer is about something else', async () => {
  const { follow } = start(() => Promise.resolve([]));
  expect(await follow(watchIn('delivered'))).toBe(1);
});

test('no second request starts while the first has no answer', async () => {
  const { follow, paths } = start(() => new Promise(() => undefined));
  await follow(watchIn('delivered'));
  await follow(watchIn('delivered'));
  expect(paths).toHaveLength(1);
});
