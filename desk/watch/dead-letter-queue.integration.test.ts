import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import type { Watermark } from '../store/watermarks.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { surveyOf } from '../../rabbitmq/survey.ts';
import { createEndput } from '../../test/harness/databases.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { followDeadLetterQueue, type Round } from './dead-letter-queue.ts';
import { see, type Sighting, UNSEEN } from './presence.ts';

const SECOND = 1_000;
const READ = { kind: { name: 'letters' }, queue: {} } as ReadQueue;
const IDLE = { held: () => 0, stored: 0 };

const surveyAt = (second: number, delivered: number) => ({
  takenAt: second * SECOND,
  ...surveyOf({
    ...{ major: 4, policies: [], exchanges: [], bindings: [], consumers: [], seesAllConsumers: true },
    queues: [
      { name: 'work', type: 'classic', node: 'one' },
      { name: 'dlq', type: 'classic', node: 'one', message_stats: { deliver: delivered } },
    ],
  }),
});

/** Another consumer has last counted the queue at this second, when it had delivered 100 letters. */
const seenAt = (second: number): Watermark => ({
  upAt: second * SECOND,
  readUntil: second * SECOND,
  totals: { delivered: 100, fetched: 0 },
  stoppedUntil: -Infinity,
});

/** Our consumer has paused since second 0, when the queue had delivered 10 letters. It has now delivered `delivered`. */
async function pausedConsumer(delivered: number) {
  const database = await createEndput();
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  onTestFinished(() => pool.end().then(database.drop));
  const update = followDeadLetterQueue(pool, READ, 'dlq', IDLE);
  let presence = UNSEEN;
  return async (second: number, stored: Watermark, sighting: Sighting = 'up', hasManagement = true) => {
    const now = second * SECOND;
    presence = see(presence, now, sighting);
    const round: Round = {
      now,
      othersStoredUntil: now,
      survey: hasManagement ? surveyAt(0, 10) : undefined,
      lastSurvey: surveyAt(0, 10),
      counts: new Map(sighting === 'up' ? [['dlq', { ready: 0, consumers: 1, at: now }]] : []),
      timeOf: (at) => at,
      presenceOf: () => presence,
      readUptimes: () => Promise.resolve(new Map()),
      surveyAfter: () => Promise.resolve(hasManagement ? surveyAt(second, delivered) : undefined),
    };
    const reasons: string[] = [];
    await update(stored, ['work'], round, ({ why }) => Promise.resolve(void reasons.push(why)));
    return reasons;
  };
}

test('a consumer that could not count the queue doubts no send if another has counted it since', async () => {
  const lossesAt = await pausedConsumer(100);
  await lossesAt(20, seenAt(19), 'unanswered');
  expect(await lossesAt(25, seenAt(24))).toEqual([]);
});

test('a consumer that could not count the queue doubts the sends if no other has counted it', async () => {
  const lossesAt = await pausedConsumer(100);
  await lossesAt(20, seenAt(19), 'unanswered');
  expect(await lossesAt(60, seenAt(19))).toEqual([expect.stringContaining('may have been down')]);
});

test('a consumer that wakes after a gap does not take its old totals for a deletion', async () => {
  const lossesAt = await pausedConsumer(100);
  expect(await lossesAt(25, seenAt(15))).toEqual([]);
});

test('a consumer that wakes after a gap notices a real deletion during the gap', async () => {
  const lossesAt = await pausedConsumer(0);
  expect(await lossesAt(25, seenAt(15))).toEqual([expect.stringContaining('dlq was deleted')]);
});

test('a consumer waits for the management API before it judges a gap', async () => {
  const lossesAt = await pausedConsumer(100);
  await lossesAt(20, seenAt(19), 'unanswered');
  expect(await lossesAt(60, seenAt(19), 'up', false)).toEqual([]);
  expect(await lossesAt(62, seenAt(19))).toEqual([expect.stringContaining('may have been down')]);
});

test('a shutdown that another consumer has seen exposes only transient letters, and explains the lower totals', async () => {
  const lossesAt = await pausedConsumer(0);
  const stored = { ...seenAt(19), stoppedUntil: 58 * SECOND };
  expect(await lossesAt(60, stored)).toEqual([expect.stringContaining('not persistent')]);
});

test('a shutdown does not explain an outage that began after another consumer had seen the queue again', async () => {
  const lossesAt = await pausedConsumer(100);
  await lossesAt(20, seenAt(19), 'shutdown');
  await lossesAt(99, seenAt(40), 'unanswered');
  expect(await lossesAt(100, seenAt(40))).toEqual([expect.stringContaining('may have been down')]);
});
