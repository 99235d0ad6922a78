import { describe, expect, test } from 'vitest';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { matchesIn, type Selection } from './matches.ts';
import { DESK, evidenceIn, type Known } from './plan.fixture.ts';
import { selectAll } from './plan.ts';
import { COURTESY } from './verdict.ts';

const to = (queue: string) => ({ 'dead-letter-exchange': '', 'dead-letter-routing-key': queue });
const statistics = (totals: object) => ({ listed: { message_stats: totals } });
const POLLED = statistics({ get_empty: 14, get_empty_details: { rate: 1 } });
const SERVED = { ...to('x'), consumers: 1 };

function match(described: Described, known: Record<string, Known> = {}, selection: Partial<Selection> = {}) {
  const survey = surveyLike(described);
  return matchesIn(survey, { ...selectAll(DESK), ...selection }, evidenceIn(survey, known));
}
const taken = (...args: Parameters<typeof match>) =>
  match(...args).flatMap(({ queue, obstacle }) => (obstacle ? [] : queue.name));

/** A service gets the key `new` from the exchange `bus`, and dead-letters to it with the key `failed`. Queue `x` is bound with `keys`. */
const onBus = (keys: string[], more: Described['bindings'] = []): Described => ({
  queues: { a: { 'dead-letter-exchange': 'bus', 'dead-letter-routing-key': 'failed', consumers: 1 }, x: {} },
  exchanges: { bus: 'topic', other: 'fanout' },
  bindings: [['bus', 'new', 'a'], ...keys.map((key): [string, string, string] => ['bus', key, 'x']), ...more],
});
const GIVEN_BACK = { givenBack: { neverDied: true } };

type Row = [situation: string, described: Described, known?: Record<string, Known>];
const counted = (consumers: number) => ({ counted: { ready: 0, consumers } });

describe.each<[verdict: string, byPattern: boolean, byName: boolean, Row[]]>([
  [
    'dead-letter queue',
    true,
    true,
    [
      ['it is bound to a shared exchange only with the key of deaths', onBus(['failed'])],
      ['its wildcard matches no key of a service', onBus(['failed.#'])],
      ['our own exchange is bound to it', onBus(['failed'], [['x.ingestion-redrive.bus', 'new', 'x']])],
      ['its service has left AMQP 1.0', { queues: { a: SERVED, x: {} } }, { a: { usedOtherProtocol: true } }],
      [
        'we have given back its dead letters',
        { queues: { a: SERVED, x: {} } },
        { x: { givenBack: { neverDied: false } } },
      ],
      ['its service is running', { queues: { a: SERVED, x: {} } }],
      ['we have once seen its service', { queues: { a: to('x'), x: {} } }, { a: { readerSeenAgo: 1e9 } }],
      ['its service has had deliveries', { queues: { a: { ...to('x'), ...statistics({ deliver: 1 }) }, x: {} } }],
      ['its service polls', { queues: { a: { ...to('x'), ...POLLED }, x: {} } }],
      ['a weak tag hides its service', { queues: { a: SERVED, x: {} }, seesAllConsumers: false }],
      ['one of its services is running', { queues: { a: SERVED, b: to('x'), x: {} } }],
      ['an operator has looked into it', { queues: { a: SERVED, x: statistics({ get: 3, get_empty: 1 }) } }],
      ['a policy for all queues lets it dead-letter to itself', { queues: { a: SERVED, x: to('x') } }],
      ['only AMQP counts', { queues: { a: to('x'), x: {} }, hasStatistics: false }, { a: counted(1), x: counted(0) }],
      [
        'the statistics show our own polls',
        { queues: { a: SERVED, x: statistics({ get: 90, ack: 90, get_empty: 9 }) } },
        { x: { isTaken: true } },
      ],
    ],
  ],
  [
    'ask',
    false,
    true,
    [
      ['it is also bound with a key that no death has', onBus(['failed', 'canceled'])],
      ['its wildcard also matches the key of a service', onBus(['#'])],
      ['it is also bound to an exchange that no death passes', onBus(['failed'], [['other', '', 'x']])],
      ['its service uses AMQP 1.0', { queues: { a: { ...to('x'), links: 1 }, x: {} } }],
      ['its service uses MQTT', { queues: { 'mqtt-subscription-aqos1': SERVED, x: {} } }],
      [
        'its stopped service has used AMQP 1.0',
        { queues: { a: to('x'), x: {} } },
        { a: { readerSeenAgo: 5, usedOtherProtocol: true } },
      ],
      ['we have given back its messages that never died', { queues: { a: SERVED, x: {} } }, { x: GIVEN_BACK }],
      ['we have taken it, and got live messages by its binding', onBus(['#']), { x: { isTaken: true, neverDied: 1 } }],
      ['nothing has ever read the queue that feeds it', { queues: { a: to('x'), x: {} } }],
      [
        'an operator has looked into its delay queue',
        { queues: { a: { ...to('x'), 'message-ttl': 500, ...statistics({ get: 1 }) }, x: {} } },
      ],
      ['it has a dead-letter exchange', { queues: { a: SERVED, x: to('y'), y: { consumers: 1 } } }],
      ['a stopped program has read it', { queues: { a: SERVED, x: statistics({ deliver: 2, ack: 2 }) } }],
      ['a stopped program has polled it', { queues: { a: SERVED, x: statistics({ get_empty: 40 }) } }],
      ['it was read before the broker restarted', { queues: { a: SERVED, x: {} } }, { x: { wasUsed: true } }],
      ['nothing counts its consumers', { queues: { a: to('x'), x: {} }, hasStatistics: false }, { a: counted(1) }],
      [
        'we have taken it, but it has had a consumer',
        { queues: { a: SERVED, x: statistics({ deliver: 2 }) } },
        { x: { isTaken: true } },
      ],
      [
        'we have taken it, but only got messages that never died',
        { queues: { a: to('x'), x: to('y'), y: { consumers: 1 } } },
        { x: { isTaken: true, neverDied: 10 } },
      ],
    ],
  ],
  [
    'ask',
    true,
    true,
    [
      ['we have taken it before, and got only deaths', onBus(['#']), { x: { isTaken: true } }],
      ['we have taken it before', { queues: { a: to('x'), x: {} } }, { x: { isTaken: true, neverDied: 1 } }],
      [
        'we have taken it before, with its dead-letter exchange',
        { queues: { a: SERVED, x: to('y'), y: { consumers: 1 } } },
        { x: { isTaken: true } },
      ],
    ],
  ],
  [
    'service',
    false,
    false,
    [
      ['it has a consumer', { queues: { a: SERVED, x: { consumers: 1 } } }, { x: { isTaken: true } }],
      ['a weak tag hides its consumer', { queues: { a: SERVED, x: { consumers: 1 } }, seesAllConsumers: false }],
      ['a program polls it', { queues: { a: SERVED, x: POLLED } }],
      ['only AMQP counts its consumer', { queues: { a: to('x'), x: {} }, hasStatistics: false }, { x: counted(1) }],
      ['its reader has just stopped', { queues: { a: SERVED, x: {} } }, { x: { readerSeenAgo: 5, isTaken: true } }],
      [
        'it has a dead-letter exchange, and its reader stopped long ago',
        { queues: { a: to('x'), x: to('y'), y: { consumers: 1 } } },
        { x: { readerSeenAgo: 1e9 } },
      ],
    ],
  ],
  [
    'service',
    false,
    true,
    [['its reader stopped long ago', { queues: { a: SERVED, x: {} } }, { x: { readerSeenAgo: COURTESY + 1 } }]],
  ],
])('the verdict is %s (taken by *: %s, taken by its exact name: %s)', (verdict, byPattern, byName, rows) => {
  test.each(rows.map(([situation, described, known]) => ({ situation, described, known })))(
    'if $situation',
    ({ described, known }) => {
      const ofQueue = (patterns: string[]) =>
        match(described, known, { patterns }).find(({ queue }) => queue.name === 'x');
      const [wild, exact] = [ofQueue(['*']), ofQueue(['x'])];
      expect([wild?.verdict.is, !wild?.obstacle, !exact?.obstacle]).toEqual([verdict, byPattern, byName]);
    },
  );
});

test('a question prints the flag that answers it, quoted for a shell', () => {
  const [found] = match({ queues: { a: to('my queue'), 'my queue': {} } });
  expect(found?.obstacle?.remedy).toContain("--take 'my queue'");
});

test("an exact name takes an error queue to which a policy has given a dead-letter exchange, but not a service's queue", () => {
  const described = {
    queues: { errors: {}, work: to('x'), x: {} },
    policies: [{ pattern: '^errors$', definition: to('x') }],
  };
  expect(taken(described, {}, { patterns: ['errors', 'work'] })).toEqual(['errors']);
});

test('a pattern does not take an error queue again after we have given it back messages that never died', () => {
  const [described, selection] = [{ queues: { 'a.failed': {} } }, { patterns: ['*.failed'] }];
  expect(taken(described, {}, selection)).toEqual(['a.failed']);
  expect(taken(described, { 'a.failed': GIVEN_BACK }, selection)).toEqual([]);
});

test.each(['errors', '*errors'])(
  'the pattern %s reports why it stops reading an error queue that another program consumes',
  (pattern) => {
    const described: Described = { queues: { errors: { consumers: 1 } }, claims: [[DESK.prefix, 'errors']] };
    const [found] = match(described, { errors: { isTaken: true } }, { patterns: [pattern] });
    expect(found?.obstacle?.text).toBe('another program reads queue errors');
  },
);

test('a pattern for error queues takes a dead-letter queue to which its service also publishes failed messages', () => {
  const described: Described = {
    queues: { a: { ...to('a.failed'), consumers: 1 }, 'a.failed': {} },
    exchanges: { errors: 'fanout' },
    bindings: [['errors', '', 'a.failed']],
  };
  expect(taken(described)).toEqual([]);
  expect(taken(described, {}, { patterns: ['*.failed'] })).toEqual(['a.failed']);
});

test('a queue belongs to the desk that has claimed it first', () => {
  const queues = { a: SERVED, x: {} };
  const [ours, theirs] = [DESK.prefix, 'other.'].map((prefix): [string, string] => [prefix, 'x']);
  if (!ours || !theirs) expect.unreachable();
  expect(taken({ queues, claims: [ours, theirs] })).toEqual(['x']);
  expect(match({ queues, claims: [theirs, ours] })[0]?.obstacle?.text).toContain(
    'another desk, with the prefix "other."',
  );
});

describe('if one death reaches two queues', () => {
  const served = { 'dead-letter-exchange': 'dlx', consumers: 1 };
  const described: Described = {
    queues: { billing: served, mail: served, 'billing.dlq': {}, 'mail.dlq': {}, 'x.all': {} },
    exchanges: { dlx: 'topic' },
    bindings: [
      ['dlx', 'billing', 'billing.dlq'],
      ['dlx', 'mail', 'mail.dlq'],
      ['dlx', '#', 'x.all'],
    ],
  };

  test('we take the queue that collects from more queues, even with retries', () => {
    expect(taken(described, {}, { retriesOf: () => true })).toEqual(['x.all']);
    expect(match(described)[0]?.obstacle?.text).toContain('reach both billing.dlq and x.all');
  });

  test('we take the queue that a pattern names exactly', () => {
    expect(taken(described, {}, { patterns: ['*', 'mail.dlq'] })).toEqual(['billing.dlq', 'mail.dlq']);
  });

  test('we keep the queue that we have taken before', () => {
    expect(taken(described, { 'mail.dlq': { isTaken: true } })).toEqual(['billing.dlq', 'mail.dlq']);
  });

  test('a pattern does not take one queue if another kind names the other', () => {
    const named = { namedIn: () => new Set(['mail.dlq']), isNamed: (name: string) => name === 'mail.dlq' };
    expect(taken(described, {}, named)).toEqual(['billing.dlq']);
  });

  test('a queue that another program reads does not count', () => {
    expect(taken(described, { 'x.all': { readerSeenAgo: 0 } })).toEqual(['billing.dlq', 'mail.dlq']);
  });

  test("we leave the copies of another desk's letters alone", () => {
    expect(taken({ ...described, claims: [['other.', 'x.all']] })).toEqual([]);
  });

  test('a hanging connection at the chosen queue does not make us take the others', () => {
    expect(taken(described, { 'x.all': { isTaken: true, oursUntil: -1, ...counted(1) } })).toEqual([]);
  });

  test('an outage of the chosen queue does not make us take the others', () => {
    expect(taken({ ...described, queues: { ...described.queues, 'x.all': { listed: { state: 'down' } } } })).toEqual(
      [],
    );
  });
});
