import { describe, expect, test } from 'vitest';
import { surveyOf } from '../../rabbitmq/survey.ts';
import type { OpenWatch } from '../store/watches.ts';
import {
  changeInGap,
  exposedToOutage,
  failsDirectly,
  type Gap,
  hasResetTotals,
  overdueAt,
  patientUntil,
  type Placement,
  upSince,
} from './exposure.ts';

const SECOND = 1_000;

/** Times are in seconds. By default, the gap lasts from 800 to 1,000, and the two queues are on different nodes. */
interface Case extends Partial<Omit<Gap, 'uptimes'>> {
  uptimes?: Record<string, number>;
  queue?: Placement;
  service?: Placement;
}

function argumentsOf({ from = 800, until = 1_000, uptimes = {}, queue, service, ...flags }: Case) {
  const gap: Gap = {
    from: from * SECOND,
    until: until * SECOND,
    now: 1_000 * SECOND,
    uptimes: new Map(Object.entries(uptimes).map(([node, uptime]) => [node, uptime * SECOND])),
    hasFailed: false,
    wasShutDown: false,
    shortestOutage: 5 * SECOND,
    ...flags,
  };
  return [gap, { nodes: ['a'], ...queue }, { nodes: ['b'], ...service }] as const;
}

const REPLICAS = { nodes: ['a', 'b', 'c'] };
const SAME_NODE = { service: { nodes: ['a'] } };

describe('after a gap, a dead-letter queue', () => {
  // prettier-ignore
  test.each<[string, Case, number]>([
    ['was up since its node started', { uptimes: { a: 300, b: 900 } }, 700],
    ['was up since we have been counting it, although its uptime lags', { uptimes: { a: 8 }, until: 990 }, 990],
    ['was up since the last of its nodes started', { queue: REPLICAS, uptimes: { a: 900, b: 300, c: 600 } }, 700],
    ['may have been down if one node reports no uptime', { queue: REPLICAS, uptimes: { a: 900, c: 600 } }, 995],
    ['may have lost its leader if one node is down', { queue: REPLICAS, uptimes: { a: 900, b: 0, c: 600 } }, 995],
    ['may have been down if no uptime is known', {}, 995],
    ['may have been down if its nodes are unknown', { queue: { nodes: [] }, service: { nodes: [] } }, 995],
    ['has missed nothing if it shares the only node of the service', SAME_NODE, -Infinity],
    ['may have missed a death on that node if the broker was unreachable', { ...SAME_NODE, hasFailed: true }, 995],
    ['may have missed a death of a replicated service', { service: REPLICAS }, 995],
  ])('%s', (_, gap, since) => {
    expect(upSince(...argumentsOf(gap))).toBe(since * SECOND);
  });
});

const RESTART = { ...SAME_NODE, hasFailed: true, uptimes: { a: 10 } };
const SHUTDOWN = { ...RESTART, wasShutDown: true };

// prettier-ignore
test.each<[string, Case, string | undefined]>([
  ['a half-open connection to a node that kept running', { hasFailed: true, uptimes: { a: 900 } }, undefined],
  ['an outage of our database, during which we kept counting', { until: 801 }, undefined],
  ['an orderly restart of a single broker', SHUTDOWN, 'transient'],
  ['an orderly restart of a broker that shows no uptime', { ...SHUTDOWN, uptimes: {} }, 'transient'],
  ['stop_app, which does not reset the uptime', { ...SHUTDOWN, uptimes: { a: 900 } }, 'transient'],
  ['an orderly restart with a transient dead-letter queue', { ...SHUTDOWN, queue: { isTransient: true } }, 'all'],
  ['an orderly restart with a transient queue of the service', { ...SHUTDOWN, service: { nodes: ['a'], isTransient: true } }, 'all'],
  ['a crash of a single broker', RESTART, 'all'],
  ['a restart while the service was running on another node', { ...SHUTDOWN, service: {} }, 'all'],
  ['a restart in a cluster, where another node may have announced the shutdown', { ...SHUTDOWN, uptimes: { a: 10, b: 10 } }, 'all'],
  ['a shutdown of a node that has neither queue', { ...SHUTDOWN, uptimes: { a: 900, b: 10 } }, undefined],
])('the sends that are exposed to %s', (_, gap, sends) => {
  expect(exposedToOutage(...argumentsOf(gap))?.sends).toBe(sends);
});

test('a crash does not expose the sends that started after the restart', () => {
  expect(exposedToOutage(...argumentsOf(RESTART))?.startedBefore).toBe(990 * SECOND);
});

test.each<[string, Case, boolean]>([
  ['all nodes kept running', { uptimes: { a: 900, b: 900 } }, false],
  ['any node has restarted', { uptimes: { a: 900, b: 10 } }, true],
  ['the broker was shut down', { wasShutDown: true }, true],
])('whether the totals may have started again if %s', (_, gap, isReset) => {
  expect(hasResetTotals(argumentsOf(gap)[0])).toBe(isReset);
});

test.each([
  ['are the same', { delivered: 2, fetched: 9 }, true, undefined],
  ['have grown by our polls', { delivered: 2, fetched: 20 }, true, undefined],
  ['have grown by our subscription', { delivered: 5, fetched: 9 }, false, undefined],
  ['show a consumer, although we poll', { delivered: 5, fetched: 9 }, true, 'shared'],
  ['have started again', { delivered: 2, fetched: 0 }, true, 'missing'],
])('the outage of a dead-letter queue whose totals %s', (_, after, onlyPolls, outage) => {
  expect(changeInGap({ delivered: 2, fetched: 9 }, after, onlyPolls)).toBe(outage);
});

const queueOf = (name: string, target?: string) => ({
  name,
  type: 'classic',
  arguments: target && { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': target },
});

test.each([
  ['dead-letters to it', [queueOf('work', 'dlq'), queueOf('mail', 'dlq')], [], true],
  ['does not dead-letter', [queueOf('work')], [], false],
  ['dead-letters to a delay queue', [queueOf('work', 'wait'), queueOf('wait', 'work')], [], false],
  ['gets messages from a delay queue', [queueOf('work', 'dlq'), queueOf('wait', 'work')], [], false],
  ['may use a delayed exchange', [queueOf('work', 'dlq')], [{ name: 'later', type: 'x-delayed-message' }], false],
])('whether failures go directly to the dead-letter queue if the queue %s', (_, queues, exchanges, isDirect) => {
  const listings = { major: 4, policies: [], exchanges, bindings: [], consumers: [], seesAllConsumers: true };
  const survey = { takenAt: 0, ...surveyOf({ ...listings, queues: [...queues, queueOf('dlq')] }) };
  expect(failsDirectly(survey, 'work', 'dlq')).toBe(isDirect);
});

describe('a send without evidence', () => {
  const DAY = 86_400 * SECOND;
  const first = { time: 0, operation: null, mayExpire: false };
  const watch: OpenWatch = { kind: 'letters', queue: 'work', deadLetterQueue: 'dlq', ids: [1, 2] };

  test('is overdue a day after its watch time', () => {
    expect(overdueAt({ ...watch, queued: first }, 10)).toBe(DAY + 10);
    expect(overdueAt({ ...watch, watching: first }, 10)).toBe(DAY);
  });

  test('gets three more minutes if a consumer starts after a long break', () => {
    expect(patientUntil({ ...watch, watching: first }, 10, 2 * DAY)).toBe(2 * DAY + 180 * SECOND);
  });
});
