import { expect, test } from 'vitest';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { matchesPattern } from '../../rabbitmq/foreign/queue.ts';
import { DESK, evidenceIn, planIn } from './plan.fixture.ts';
import { planOf, selectAll } from './plan.ts';

const to = (queue: string) => ({ 'dead-letter-exchange': '', 'dead-letter-routing-key': queue });
const DLX = { 'dead-letter-exchange': 'dlx', consumers: 1 };
const plan = (described: Described) => planIn(surveyLike(described));
const fed = (described: Described) =>
  Object.fromEntries(plan(described).dead_letter_queues.map(({ queue, from }) => [queue, from]));

test('dead-letter queues are found by arguments, policies and bindings, and not by their names', () => {
  expect(
    fed({
      queues: { a: to('x'), b: {}, c: DLX, d: DLX, x: {}, y: {}, z: {}, 'unused.dlq': {} },
      exchanges: { dlx: 'direct', events: 'topic' },
      bindings: [
        ['events', 'paid', 'c'],
        ['events', 'mail.*', 'd'],
        ['dlx', 'paid', 'y'],
        ['dlx', 'mail.sent', 'z'],
      ],
      policies: [{ pattern: '^b$', definition: to('x') }],
    }),
  ).toEqual({ x: ['a', 'b'], y: ['c'], z: ['d'] });
});

test('a queue behind a fanout may feed any queue of its dead-letter exchange', () => {
  const exchanges = { dlx: 'direct', all: 'fanout' };
  const bindings: Described['bindings'] = [
    ['all', '', 'a'],
    ['dlx', 'some key', 'x'],
  ];
  expect(plan({ queues: { a: DLX, x: {} }, exchanges, bindings })).toMatchObject({
    dead_letter_queues: [{ queue: 'x' }],
    losing: [],
  });
});

test.each([0, 1])(
  'a delay queue is left alone, and its service with %i consumers has no dead-letter queue',
  (consumers) => {
    const queues = { work: { ...to('work.dlq'), consumers }, 'work.dlq': { ...to('work'), 'message-ttl': 5_000 } };
    expect(plan({ queues })).toMatchObject({
      dead_letter_queues: [{ queue: 'work.dlq', obstacle: expect.stringContaining('is a delay queue') as string }],
      losing: [],
    });
  },
);

test('a queue that another program reads is left alone', () => {
  const [found] = plan({ queues: { a: { ...to('x'), consumers: 1 }, x: { consumers: 1 } } }).dead_letter_queues;
  expect(found?.obstacle).toContain('another program reads queue x');
});

test('a queue loses messages unless each of its keys reaches a queue', () => {
  const { losing, fix } = plan({
    queues: {
      ...{ none: {}, gone: { 'dead-letter-exchange': 'gone' }, nameless: to('missing'), half: DLX, x: {} },
      ...{ stream: { type: 'stream' }, replies: { listed: { exclusive: true } }, 'our.lane_mail': {} },
    },
    exchanges: { dlx: 'direct', events: 'direct', 'our.ingestion_destination': 'fanout' },
    bindings: [
      ['events', 'paid', 'half'],
      ['events', 'refunded', 'half'],
      ['dlx', 'paid', 'x'],
    ],
  });
  expect(losing.map(({ queue, why }) => `${queue}: ${why}`)).toEqual([
    expect.stringMatching(/^gone: .* does not exist/),
    expect.stringMatching(/^half: .* routing key "refunded"\./),
    expect.stringMatching(/^nameless: .* name "missing"/),
    'none: it has no dead-letter exchange',
  ]);
  // A policy cannot override an argument.
  expect(fix?.policies.map(({ pattern }) => pattern)).toEqual(['^(none)$']);
});

test('retries that would multiply are an obstacle', () => {
  const obstaclesOf = (other: object) => {
    const bindings: Described['bindings'] = [
      ['dlx', '', 'x'],
      ['dlx', '', 'y'],
    ];
    const survey = surveyLike({ queues: { a: DLX, x: {}, y: { ...other } }, exchanges: { dlx: 'fanout' }, bindings });
    return planOf(survey, { ...selectAll(DESK), retriesOf: () => true }, evidenceIn(survey)).dead_letter_queues[0]
      ?.obstacle;
  };
  expect(obstaclesOf({ ...to('a'), 'message-ttl': 5_000 })).toContain('gets its rejected messages back through y');
  expect(obstaclesOf({ consumers: 1 })).toBeNull();
});

test.each([
  ['*', '', true],
  ['*.dlq', 'a.dlq', true],
  ['*.dlq', 'a-dlq', false],
  ['a*b*c', 'a-b-c', true],
  ['a*b*c', 'a-c', false],
  ['ab*bc', 'abc', false],
  ['a', 'ab', false],
])('the pattern %s matches "%s": %s', (pattern, name, matches) => expect(matchesPattern(pattern, name)).toBe(matches));
