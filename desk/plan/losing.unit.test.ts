import { describe, expect, test } from 'vitest';
import { feedersOf } from '../../rabbitmq/dead-lettering.ts';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { lossesIn } from './losing.ts';

type Link = [source: string, key: string, exchange: string];
const to = (queue: string) => ({ 'dead-letter-exchange': '', 'dead-letter-routing-key': queue });
const queuesNamed = (names: string[], queue = {}) => Object.fromEntries(names.map((name) => [name, queue]));

/** `links` are bindings between exchanges. Only the queue `x` counts as a dead-letter queue. */
function losses(described: Described, links: Link[] = []) {
  const survey = surveyLike(described);
  for (const [source, key, destination] of links)
    survey.exchanges.get(source)?.bindings.push({ source, key, destination, isToQueue: false, arguments: {} });
  const queues = [...survey.queues.values()];
  const found = lossesIn(survey, queues, new Set(queues.filter(({ name }) => name === 'x')));
  const patterns = found.fix?.policies.map(({ pattern }) => pattern) ?? [];
  const covered = [...survey.queues.keys()].filter((name) => patterns.some((one) => new RegExp(one).test(name)));
  return { ...found, survey, patterns, covered, names: found.losing.map(({ queue }) => queue) };
}

describe('the patterns of the proposed policies', () => {
  test.each([
    ['many names', Array.from({ length: 300 }, (_, n) => `payments.invoice-service.events.${n}`)],
    ['names that grow when they are escaped', Array.from({ length: 9 }, (_, n) => `${'.'.repeat(254)}${n}`)],
    ['names with several bytes for each character', Array.from({ length: 30 }, (_, n) => `${'請'.repeat(30)}${n}`)],
    ['a name that is longer than any pattern', ['a', '𠀀'.repeat(300), 'b']],
  ])('cover %s within 1,024 bytes each', (_, names) => {
    const { patterns, covered, fix } = losses({ queues: { ...queuesNamed(names), x: {} } });
    expect(covered).toEqual(names);
    expect(Math.max(...patterns.map((pattern) => Buffer.byteLength(pattern)))).toBeLessThanOrEqual(1_024);
    expect(new Set(fix?.policies.map(({ name }) => name)).size).toBe(patterns.length);
  });

  test('never match another queue that begins like a very long name', () => {
    const long = 'a'.repeat(2_000);
    expect(losses({ queues: { [long]: {}, [`${long}_error`]: {} } })).toMatchObject({ names: [long], fix: null });
  });
});

describe('error queues', () => {
  const named = [
    ...['orders_error', 'orders_skipped', 'error', 'billing.dlq', 'billing-DLQ', 'dlq.billing', 'failed', 'default.XQ'],
    ...['EasyNetQ_Default_Error_Queue', 'wolverine-dead-letter-queue', 'billing.parkingLot', 'OrdersErrorQueue'],
  ];

  test('get no policy', () => {
    const found = losses({ queues: queuesNamed(['orders', ...named]) });
    expect(found).toMatchObject({ names: ['orders'], covered: ['orders'] });
  });

  test('do not include a queue that a service reads', () => {
    expect(losses({ queues: queuesNamed(named, { consumers: 1 }) })).toMatchObject({ covered: named });
  });

  test('do not include a queue that only has such a word in its name', () => {
    const names = ['error-reports', 'terror', 'failed-logins.audit', 'deadlines'];
    expect(losses({ queues: queuesNamed(names) }).covered).toEqual(names);
  });

  test('stay error queues while we read them', () => {
    expect(losses({ queues: { orders_error: { ours: 1 } } }).fix).toBeNull();
  });
});

describe('the proposed queue "dead-letters"', () => {
  const polled = { listed: { message_stats: { get_empty_details: { rate: 1 } } } };

  test('has to be declared if it is missing', () => {
    expect(losses({ queues: { a: {} } }).fix).toMatchObject({ queue: 'dead-letters', queue_exists: false });
  });

  test.each<[string, Described]>([
    ['is only declared', { queues: { 'dead-letters': {} } }],
    ['is a quorum queue that we read', { queues: { 'dead-letters': { type: 'quorum', ours: 1 } } }],
    ['gets dead letters and is polled, as by us', { queues: { 'dead-letters': polled, old: to('dead-letters') } }],
    [
      'has a dead-letter exchange from a policy for all queues',
      {
        queues: { 'dead-letters': {}, x: {} },
        policies: [
          { definition: to('x') },
          { name: 'own', pattern: '^a$', priority: 1, definition: { 'max-length': 9 } },
        ],
      },
    ],
  ])('is used again if it %s', (_, described) => {
    expect(losses({ ...described, queues: { a: {}, ...described.queues } })).toMatchObject({
      names: ['a'],
      covered: ['a'],
      fix: { queue: 'dead-letters', queue_exists: true },
    });
  });

  test.each([
    ["has another program's consumer", { consumers: 1 }],
    ['is polled without getting dead letters', polled],
    ['has a dead-letter exchange', to('a')],
    ['is exclusive', { listed: { exclusive: true } }],
    ['is auto-delete', { listed: { auto_delete: true } }],
    ['is not durable', { listed: { durable: false } }],
    ['is a stream', { type: 'stream' }],
  ])('is replaced by dead-letters-2 if it %s', (_, queue) => {
    const queues = { a: {}, 'dead-letters': queue };
    expect(losses({ queues }).fix).toMatchObject({ queue: 'dead-letters-2', queue_exists: false });
    const next = losses({ queues: { ...queues, 'dead-letters-2': {} } });
    expect(next.fix).toMatchObject({ queue: 'dead-letters-2', queue_exists: true });
  });

  test('does not displace a dead-letters-2 that is in use', () => {
    const queues = { a: {}, old: to('dead-letters-2'), 'dead-letters': {}, 'dead-letters-2': {} };
    expect(losses({ queues }).fix?.queue).toBe('dead-letters-2');
  });
});

describe('bindings with wildcards', () => {
  /** The 28 delay levels of NServiceBus and Celery. The last one delivers through the exchange of a service. */
  function delayLevels(missing?: number) {
    const levels = Array.from({ length: 28 }, (_, n) => ({
      name: `level-${n}`,
      next: n === 0 ? 'delivery' : `level-${n - 1}`,
      skipped: '*.'.repeat(27 - n),
    }));
    const bound = levels.filter((_, n) => n !== missing);
    return losses(
      {
        queues: {
          ...Object.fromEntries(
            levels.map(({ name, next }) => [name, { 'message-ttl': 9, 'dead-letter-exchange': next }]),
          ),
          sales: { ...to('x'), consumers: 1 },
          x: {},
        },
        exchanges: {
          ...Object.fromEntries(levels.map(({ name }) => [name, 'topic'])),
          delivery: 'topic',
          sales: 'fanout',
        },
        bindings: [...bound.map(({ name, skipped }): Link => [name, `${skipped}1.#`, name]), ['sales', '', 'sales']],
      },
      [
        ...bound.map(({ name, skipped, next }): Link => [name, `${skipped}0.#`, next]),
        ['delivery', '#.sales', 'sales'],
      ],
    );
  }

  test('delay levels lose nothing', () => expect(delayLevels().names).toEqual([]));

  test('a delay level loses messages if the next one has no bindings', () => {
    expect(delayLevels(5).names).toContain('level-6');
  });

  const behind = (type: string, keys: string[], deadKey: string) =>
    losses({
      queues: { a: { 'dead-letter-exchange': 'dlx' }, x: {} },
      exchanges: { events: 'topic', dlx: type },
      bindings: [...keys.map((key): Link => ['events', key, 'a']), ['dlx', deadKey, 'x']],
    });

  test.each([
    ['topic', ['mail.*'], 'sms.#', 'mail.*'],
    ['topic', ['mail.*'], '*.*.*', 'mail.*'],
    ['topic', ['mail.*', 'sms.#'], 'mail.#', 'sms.#'],
    ['direct', ['mail.*'], '#', 'mail.*'],
  ])('a %s exchange loses letters of %j if it only has the binding %s', (type, keys, deadKey, lost) => {
    expect(behind(type, keys, deadKey).losing).toEqual([
      { queue: 'a', why: expect.stringContaining(`"${lost}"`) as string },
    ]);
  });

  test('a queue feeds a dead-letter queue whose pattern overlaps its own', () => {
    const { names, survey } = behind('topic', ['mail.*'], '*.sent');
    expect(names).toEqual([]);
    expect(feedersOf(survey, 'x')).toMatchObject([[{ name: 'a' }, { keys: ['mail.sent'] }]]);
  });
});

test.each([
  ['3.10.8', []],
  ['3.12.6', []],
  ['3.12.7', ['a']],
  ['3.13.0', ['a']],
  ['4.3.6', ['a']],
])('on RabbitMQ %s, a policy with max-in-memory-length leaves the classic queues %j losing', (version, names) => {
  const policies = [{ pattern: '^[ab]$', definition: { ...to('x'), 'max-in-memory-length': 9 } }];
  const queues = { a: {}, b: { type: 'quorum' }, x: {} };
  expect(losses({ queues, policies, version, major: Number.parseInt(version, 10) }).names).toEqual(names);
});
