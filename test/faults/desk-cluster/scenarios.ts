// These scenarios say what the desk must do while one node of a cluster is down.
import { expect } from 'vitest';
import type { Desk, Layout } from './desk.ts';

/** All scenarios share one outage. Each waits for it with `yield 'stop the node'`, and for its end with `yield 'start the node'`. */
export type Script = AsyncGenerator<'stop the node' | 'start the node', void>;

export interface Scenario extends Layout {
  name: string;
  play: (desk: Desk) => Script;
}

const REJECTED = 'a consumer of queue billing rejected it';

async function sendRetries(desk: Desk): Promise<void> {
  await desk.makeRetriesDue();
  await desk.service.untilHoldingAll();
  await desk.untilAll({ state: 'waiting', send: 'watching' });
}

async function expectStored(desk: Desk, deliveries: number): Promise<void> {
  await desk.service.answerAll('accept');
  await desk.untilAll({ state: 'waiting', send: 'watching' });
  await desk.endWatchTime();
  await desk.untilAll({ state: 'stored', send: 'not_seen_again' });
  await desk.service.expectDeliveriesOfEach(deliveries);
}

function expectUnknown(desk: Desk): Promise<void> {
  const why = expect.stringMatching(/billing\.dlq (was|may have been) down/) as string;
  return desk.untilAll({ state: 'dead', error: REJECTED, send: 'unknown', why });
}

async function redriveOnce(desk: Desk): Promise<void> {
  await desk.service.expectDeliveriesOfEach(2);
  await desk.redriveUnknown();
  await expectStored(desk, 3);
}

async function* waitsWithRetries(desk: Desk): Script {
  yield 'stop the node';
  await desk.makeRetriesDue();
  await desk.untilHeldBecause('the dead-letter queue billing.dlq is down');
  await desk.untilAll({ state: 'waiting', send: 'due' });
  await desk.service.expectDeliveriesOfEach(1);
  yield 'start the node';
  await expectStored(desk, 2);
}

async function* keepsSentLetters(desk: Desk): Script {
  await sendRetries(desk);
  yield 'stop the node';
  await desk.service.answerAll('reject');
  await desk.endWatchTime();
  await expectUnknown(desk);
  yield 'start the node';
  await redriveOnce(desk);
}

async function* keepsLettersAfterUnseenOutage(desk: Desk): Script {
  await sendRetries(desk);
  await desk.stopConsumer();
  yield 'stop the node';
  await desk.service.answerAll('reject');
  await desk.endWatchTime();
  yield 'start the node';
  await desk.startConsumer();
  await expectUnknown(desk);
  await redriveOnce(desk);
}

async function* endsWatch(desk: Desk): Script {
  await sendRetries(desk);
  yield 'stop the node';
  await expectStored(desk, 2);
  yield 'start the node';
}

async function* sendsDuringOutage(desk: Desk): Script {
  yield 'stop the node';
  await sendRetries(desk);
  await expectStored(desk, 2);
  yield 'start the node';
}

async function* endsWatchAfterUnseenOutage(desk: Desk): Script {
  await sendRetries(desk);
  await desk.stopConsumer();
  yield 'stop the node';
  yield 'start the node';
  await desk.startConsumer();
  await expectStored(desk, 2);
}

async function* keepsLettersAfterElection(desk: Desk): Script {
  await sendRetries(desk);
  yield 'stop the node';
  await desk.endWatchTime();
  await expectUnknown(desk);
  await desk.service.answerAll('accept');
  await redriveOnce(desk);
  yield 'start the node';
}

async function* keepsLettersAfterUnseenElection(desk: Desk): Script {
  await sendRetries(desk);
  await desk.stopConsumer();
  yield 'stop the node';
  await desk.endWatchTime();
  yield 'start the node';
  await desk.startConsumer();
  await expectUnknown(desk);
  await desk.service.answerAll('accept');
  await redriveOnce(desk);
}

async function* goesOnRetrying(desk: Desk): Script {
  await sendRetries(desk);
  yield 'stop the node';
  // RabbitMQ would drop rejections during the election, so the service waits until the desk has noticed it.
  await expectUnknown(desk);
  await desk.service.answerAll('reject');
  await desk.untilAll({ state: 'waiting', cycle: 2, send: 'due' });
  await desk.makeRetriesDue();
  await expectStored(desk, 3);
  yield 'start the node';
}

const CLASSIC: Layout = { type: 'classic', on: 'stopping', connectsTo: ['home'] };
const UNRELATED: Layout = { ...CLASSIC, on: 'other' };
const LEADER: Layout = { ...CLASSIC, type: 'quorum' };
const FOLLOWER: Layout = { ...LEADER, on: 'other' };
const FAILING_OVER: Pick<Layout, 'connectsTo'> = { connectsTo: ['stopping', 'home'] };

const scenario = (name: string, layout: Layout, play: Scenario['play']): Scenario => ({ ...layout, name, play });

export const SCENARIOS = [
  scenario('retries wait while the node of a classic dead-letter queue is down', CLASSIC, waitsWithRetries),
  scenario('sent letters return to the desk if that node stops', CLASSIC, keepsSentLetters),
  scenario(
    'they also return if the desk connects to that node, too',
    { ...CLASSIC, ...FAILING_OVER },
    keepsSentLetters,
  ),
  scenario('they also return if no consumer ran during the outage', CLASSIC, keepsLettersAfterUnseenOutage),
  scenario('a watch ends while an unrelated node is down', UNRELATED, endsWatch),
  scenario('a watch ends if the desk connects to that node, too', { ...UNRELATED, ...FAILING_OVER }, endsWatch),
  scenario('a watch ends if no consumer ran while that node restarted', UNRELATED, endsWatchAfterUnseenOutage),
  scenario('a watch ends while a follower of a quorum dead-letter queue is down', FOLLOWER, endsWatch),
  scenario('so does one that begins while that follower is down', FOLLOWER, sendsDuringOutage),
  scenario('sent letters return to the desk if its leader stops', LEADER, keepsLettersAfterElection),
  scenario('they also return if no consumer ran while that leader restarted', LEADER, keepsLettersAfterUnseenElection),
  scenario('retries go on while that leader is down', LEADER, goesOnRetrying),
];
