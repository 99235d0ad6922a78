import { expect, test } from 'vitest';
import { surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { type Evidence, type Polls, weigh } from './evidence.ts';
import { type Known, sourcesOf } from './plan.fixture.ts';

/** Weighs one survey for each running total of the polls that have found the queue empty. */
function afterPolls(totals: readonly (number | undefined)[], known: Known, interval = 10_000): Evidence | undefined {
  let last: { evidence: Evidence; polls: Polls } | undefined;
  for (const [n, total] of totals.entries()) {
    const [queue] = surveyLike({ queues: { x: { listed: { message_stats: { get_empty: total } } } } }).queues.values();
    last = queue && weigh(queue, sourcesOf(known), n * interval, last?.polls);
  }
  return last?.evidence;
}

const TAKEN = { isTaken: true };

test.each<[situation: string, totals: (number | undefined)[], Known, isReader: boolean, mayBePolled: boolean]>([
  ['old polls, which may be ours', [500, 500], TAKEN, false, false],
  ['an operator who has just looked', [500, 503], TAKEN, false, true],
  ['an operator who has looked twice', [500, 503, 505, 505], TAKEN, false, false],
  ['a program that polls each second', [500, 510, 520], TAKEN, true, true],
  ['a program that polls now and then', [0, 1, 1, 2, 2, 3, 3, 4], TAKEN, true, true],
  ['a poller of a queue that no desk has read', [2, 8], {}, true, true],
  ['our own polls', [500, 600, 700], { ...TAKEN, oursUntil: Infinity }, false, false],
  ['our own polls, after their announcement has ended', [500, 600], { ...TAKEN, oursUntil: 1 }, false, false],
  ['a poller that has come after ours', [500, 600], { ...TAKEN, oursUntil: -1 }, true, true],
  ['a gap', [500, undefined, 500, 500], TAKEN, false, false],
  ['the first poll of a new queue', [undefined, 1], {}, false, true],
  ['a restart of the broker', [500, 0, 0], TAKEN, false, false],
])('the statistics show %s', (_, totals, known, isReader, mayBePolled) => {
  expect(afterPolls(totals, known)).toMatchObject({ readerSeenAgo: isReader ? 0 : undefined, mayBePolled });
});

test('occasional polls by operators do not add up to a reader', () => {
  expect(afterPolls([0, 1, 2, 3, 4, 5, 6], TAKEN, 86_400_000)?.readerSeenAgo).toBeUndefined();
});

test.each<[Known, readerSeenAgo: number | undefined]>([
  [{}, 0],
  [{ oursUntil: Infinity }, undefined],
  [{ oursUntil: -3_600_000 }, undefined],
  [{ hasRival: true }, undefined],
])('a consumer that only AMQP counts is another program unless it may be ours: %o', (known, readerSeenAgo) => {
  const evidence = afterPolls([0], { ...known, counted: { ready: 0, consumers: 1 } });
  expect(evidence?.readerSeenAgo).toBe(readerSeenAgo);
});

/** Weighs a quorum queue that we have polled an hour ago, once for each running total of its deliveries to a hidden consumer. */
function afterDeliveries(totals: readonly number[]): Evidence | undefined {
  let last: { evidence: Evidence; polls: Polls } | undefined;
  for (const [n, deliver] of totals.entries()) {
    const x = { type: 'quorum', consumers: 1, listed: { message_stats: { deliver } } };
    const [queue] = surveyLike({ queues: { x }, seesAllConsumers: false }).queues.values();
    last = queue && weigh(queue, sourcesOf({ ...TAKEN, oursUntil: -3_600_000 }), n * 10_000, last?.polls);
  }
  return last?.evidence;
}

test('a hidden consumer without new deliveries may be our own hanging connection', () => {
  expect(afterDeliveries([7, 7, 7])).toMatchObject({ readerSeenAgo: undefined, hasUnknownConsumer: true });
});

test('a hidden consumer that gets deliveries is another program', () => {
  expect(afterDeliveries([7, 8])).toMatchObject({ readerSeenAgo: 0, hasUnknownConsumer: false });
});
