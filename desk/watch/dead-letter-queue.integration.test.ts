import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import type { Watermark } from '../store/watermarks.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { noteLeaderChanges } from '../../rabbitmq/leaders.ts';
import { surveyOf } from '../../rabbitmq/survey.ts';
import { createEndput } from '../../test/harness/databases.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { followDeadLetterQueue, type Loss, type Round } from './dead-letter-queue.ts';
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

async function follow() {
  const database = await createEndput();
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  onTestFinished(() => pool.end().then(database.drop));
  return followDeadLetterQueue(pool, READ, 'dlq', IDLE);
}

/** Our consumer has paused since second 0, when the queue had delivered 10 letters. It has now delivered `delivered`. */
async function pausedConsumer(delivered: number) {
  const update = await follow();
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

/** Returns a function that runs the watcher's round at `second`. With a `leader`, or null during an election, the round has a new survey. */
async function consumerOfCluster(members: string[]) {
  const update = await follow();
  let survey: Round['survey'];
  return async (second: number, leader?: string | null) => {
    const now = second * SECOND;
    if (leader !== undefined) {
      const previous = survey;
      const listings = { major: 4, policies: [], exchanges: [], bindings: [], consumers: [], seesAllConsumers: true };
      const queues = [{ name: 'dlq', type: 'quorum', leader, members }];
      survey = { takenAt: now - 100, ...surveyOf({ ...listings, queues }) };
      if (previous) noteLeaderChanges(survey.queues, previous.queues, { after: previous.takenAt, before: now });
    }
    const round: Round = {
      now,
      othersStoredUntil: now,
      survey,
      lastSurvey: survey,
      counts: new Map([['dlq', { ready: 0, consumers: 1, at: now }]]),
      timeOf: (at) => at,
      presenceOf: () => see(UNSEEN, 0, 'up'),
      readUptimes: () => Promise.resolve(new Map()),
      surveyAfter: () => Promise.resolve(survey),
    };
    const losses: Loss[] = [];
    const reading = await update(seenAt(second - 1), [], round, (loss) => Promise.resolve(void losses.push(loss)));
    return { losses, ...reading };
  };
}

test('a new leader exposes the sends that were open between two surveys, and does so once', async () => {
  const roundAt = await consumerOfCluster(['one', 'two', 'three']);
  await roundAt(10, 'one');
  expect((await roundAt(12, 'one')).losses).toEqual([]);
  expect((await roundAt(14, 'two')).losses).toMatchObject([
    {
      sends: 'all',
      watchEndsAfter: 11_900,
      startedBefore: 14_000,
      why: 'the dead-letter queue dlq was down while it changed its leader',
    },
  ]);
  expect((await roundAt(15)).losses).toEqual([]);
  expect((await roundAt(16, 'two')).losses).toEqual([]);
});

test('an election exposes the sends until a survey shows its winner', async () => {
  const roundAt = await consumerOfCluster(['one', 'two', 'three']);
  await roundAt(10, 'one');
  expect((await roundAt(12, null)).losses).toMatchObject([{ watchEndsAfter: 9_900, startedBefore: 12_000 }]);
  expect((await roundAt(14, 'two')).losses).toMatchObject([{ watchEndsAfter: 11_900, startedBefore: 14_000 }]);
});

test('a quorum queue with one replica has no elections to report', async () => {
  const roundAt = await consumerOfCluster(['one']);
  await roundAt(10, 'one');
  expect((await roundAt(12, null)).losses).toEqual([]);
});

test('a watch on a replicated queue only ends once a later survey has shown its leader', async () => {
  const roundAt = await consumerOfCluster(['one', 'two', 'three']);
  await roundAt(10, 'one');
  const { readUntil, endsUntil } = await roundAt(13);
  expect(readUntil).toBeGreaterThanOrEqual(12_000);
  expect(endsUntil).toBe(9_900);
});

test('a watch on a quorum queue with one replica does not wait for a survey', async () => {
  const roundAt = await consumerOfCluster(['one']);
  await roundAt(10, 'one');
  expect((await roundAt(13)).endsUntil).toBeGreaterThanOrEqual(12_000);
});
