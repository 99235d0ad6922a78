import { describe, expect, test } from 'vitest';
import { type Described, surveyLike } from '../survey.fixture.ts';
import { type Hazard, obstacleIn } from './hazard.ts';
import { bindingHazards, type Reading, readingHazards, wayToRead } from './reading.ts';
import { returningHazards } from './returning.ts';
import { type Sending, sendingHazards, standingHazards } from './sending.ts';

type Queue = Described['queues'][string];
const to = (queue: string) => ({ 'dead-letter-exchange': '', 'dead-letter-routing-key': queue });
const said = (hazards: Hazard[]) => hazards.map(({ verdict, text }) => `${verdict}: ${text}`).join('\n');
const DAY = 86_400_000;

describe('reading a queue', () => {
  function read(queue: Queue, others: Described['queues'] = {}, more: Partial<Reading> = {}) {
    const view = { survey: surveyLike({ queues: { q: queue, ...others } }) };
    const { type = 'classic', consumers = 0, ours = 0 } = queue;
    const reading = { name: 'q', type, purpose: 'dead letters', consumers: consumers + ours, ...more } as const;
    return said(readingHazards(view, reading));
  }
  const handler = { purpose: 'handler' } as const;

  test.each([
    ['is a stream', /^refuse.*is a stream/, read({ type: 'stream' })],
    ['is exclusive', /^refuse.*exclusive/, read({ listed: { exclusive: true } })],
    ['has the type of a plugin', /^refuse.*has the type/, read({ type: 'rabbit_mqtt_qos0_queue' })],
    [
      'expires into the queue that feeds it',
      /^refuse.*delay queue/,
      read({ 'message-ttl': DAY, ...to('w') }, { w: to('q') }),
    ],
    [
      'expires into a service',
      /^refuse.*delay queue/,
      read({ 'message-ttl': DAY, ...to('w') }, { w: { consumers: 1 } }),
    ],
    ['soon expires into a stopped service', /^refuse.*delay queue/, read({ 'message-ttl': 9, ...to('w') }, { w: {} })],
    [
      'expires back by the keys of its messages',
      /^refuse.*into w/,
      read({ 'message-ttl': 9, 'dead-letter-exchange': '' }, { w: to('q') }),
    ],
    ['has another consumer', /^wait.*not ours \(1\)/, read({ consumers: 1, ours: 2 })],
    ['has another consumer, for a handler', /^go on.*not ours/, read({ consumers: 1 }, {}, handler)],
    [
      'has another consumer, for an ordered kind',
      /^refuse.*not ours/,
      read({ consumers: 1 }, {}, { ...handler, isOrdered: true }),
    ],
    ['has a consumer, for a dry run', /^wait.*withhold/, read({ ours: 1 }, {}, { purpose: 'dry run' })],
    [
      'counts deliveries, for a dry run',
      /^wait.*quorum/,
      read({ type: 'quorum', 'delivery-limit': -1 }, {}, { purpose: 'dry run' }),
    ],
    [
      'has a low delivery limit, for an ordered kind',
      /^refuse.*limit of 2/,
      read({ type: 'quorum', 'delivery-limit': 2 }, {}, { ...handler, isOrdered: true }),
    ],
    [
      'has delivered priorities',
      /^go on.*priorities/,
      read({ type: 'quorum' }, {}, { ...handler, seen: { priority: true } }),
    ],
  ])('that %s', (_, expected, hazards) => expect(hazards).toMatch(expected));

  test.each([
    ['archives old messages', read({ 'message-ttl': DAY, ...to('archive') }, { archive: {} })],
    ['expires into another queue that we read', read({ 'message-ttl': 9, ...to('parked') }, { parked: { ours: 1 } })],
    ['only returns what an operator rejects', read(to('w'), { w: { consumers: 1, ...to('q') } })],
    [
      'retries through a delay queue, for a handler',
      read({ 'message-ttl': 9, ...to('w') }, { w: { 'message-ttl': 9, ...to('q') } }, handler),
    ],
    ['has lost the consumer that the survey lists', read({ consumers: 1 }, {}, { consumers: 0 })],
  ])('that %s is safe', (_, hazards) => expect(hazards).toBe(''));

  test('whose letters may have no delivery left gets a warning, no preview, and is polled once we see such a letter', () => {
    const [quorum, others] = [{ type: 'quorum' }, { w: { type: 'quorum', ...to('q') } }];
    expect(read(quorum, others, { major: 4 })).toMatch(/^go on.*keep their delivery count/);
    expect(read(quorum, others, { major: 4, purpose: 'dry run', mayReadQuorum: true })).toMatch(/^wait/);
    expect(read(quorum, others, { major: 3 })).toBe('');
    expect(read(quorum, { w: to('q') }, { major: 4 })).toBe('');
    expect(read({ ...quorum, 'delivery-limit': -1 }, others, { major: 4 })).toBe('');
    const reading = {
      name: 'q',
      ...quorum,
      purpose: 'dead letters',
      consumers: 0,
      seen: { lastDelivery: true },
    } as const;
    expect(wayToRead({ survey: surveyLike({ queues: { q: quorum } }) }, reading)).toMatchObject({ polls: true });
  });

  test('that a policy lets expire into its own dead-letter exchange is safe', () => {
    const survey = surveyLike({
      queues: { q: {}, 'other.dlq': {} },
      exchanges: { dlx: 'topic' },
      bindings: [
        ['dlx', 'q.#', 'q'],
        ['dlx', 'other.#', 'other.dlq'],
      ],
      policies: [{ definition: { 'message-ttl': 9, 'dead-letter-exchange': 'dlx' } }],
    });
    expect(readingHazards({ survey }, { name: 'q', type: 'classic', purpose: 'dead letters', consumers: 0 })).toEqual(
      [],
    );
  });

  test('without a survey polls what may be auto-delete, assumes a delivery limit, and says so', () => {
    const reading = { name: 'q', type: 'classic', purpose: 'handler', consumers: 0 } as const;
    expect(wayToRead({}, reading)).toMatchObject({ polls: true });
    expect(wayToRead({}, { ...reading, consumers: 1 })).toMatchObject({ polls: false });
    expect(wayToRead({}, { ...reading, type: 'quorum' })).toEqual({ polls: false, deliveryLimit: 20 });
    expect(said(readingHazards({ error: 'no answer' }, reading))).toMatch(/^go on.*could not be checked.*no answer/);
  });
});

test('our own queue is not bound to an exchange that divides its messages', () => {
  const exchanges = {
    hash: 'x-consistent-hash',
    plain: 'topic',
    caught: { type: 'topic', arguments: { 'alternate-exchange': 'x' } },
  };
  const hazardsOf = (name: string) => said(bindingHazards({ survey: surveyLike({ queues: {}, exchanges }) }, name));
  expect(Object.keys(exchanges).map(hazardsOf)).toEqual([
    expect.stringMatching(/^refuse.*would take a share/),
    '',
    expect.stringMatching(/^go on.*alternate exchange x/),
  ]);
});

describe('sending a letter to a queue', () => {
  const LETTER = { name: 'q', keys: ['q'], bytes: 100, propertyBytes: 50, deadLetterQueue: 'dlq' };
  function send(queue: Queue, ready: number, more: Partial<Sending> = {}) {
    const survey = surveyLike({
      queues: { q: queue, dlq: { ours: 1 }, other: {}, wait: { 'message-ttl': 9, ...to('q') } },
    });
    const hazards = sendingHazards({ survey }, { ...LETTER, ...more });
    return said(standingHazards(hazards, { ready, consumers: queue.consumers ?? 0 }));
  }
  const served = { consumers: 1 };
  const busy = { ...served, listed: { message_stats: { deliver_get_details: { rate: 100 } } } };
  const canary = { death: 'rejected', isCanary: true } as const;

  test.each([
    ['is a stream', /^refuse.*stream/, send({ type: 'stream' }, 0)],
    ['is down', /^wait.*is down/, send({ listed: { state: 'minority' } }, 0)],
    ['has used a tenth of its length', /^wait.*fewer than 10 messages/, send({ ...served, 'max-length': 100 }, 10)],
    ['is limited in bytes, and not empty', /^wait.*it is empty/, send({ ...served, 'max-length-bytes': 9_000 }, 1)],
    ['is smaller than the letter', /^refuse.*too low/, send({ ...served, 'max-length-bytes': 99 }, 0)],
    [
      'is smaller than the letter with its properties',
      /^refuse.*too low/,
      send({ ...served, type: 'quorum', 'max-length-bytes': 120 }, 0),
    ],
    ['has no consumer', /^wait.*no consumer/, send({}, 0)],
    ['has a TTL and no consumer', /^wait.*no consumer/, send({ 'message-ttl': DAY, ...to('dlq') }, 0)],
    [
      'has a TTL and a backlog',
      /^wait.*fewer than 100 messages/,
      send({ ...busy, 'message-ttl': 10_000, ...to('dlq') }, 100),
    ],
    ['drops what it cannot deliver', /^refuse.*at once/, send({ ...served, 'message-ttl': 0 }, 0)],
    [
      'would drop the letter at its own expiration',
      /^go on.*would drop the letter after 5000 ms/,
      send(served, 0, { expiration: 5_000 }),
    ],
    ['has let the letter expire, and has no consumer', /^wait.*no consumer/, send(to('dlq'), 0, { death: 'expired' })],
    ['expires unless it is used', /^wait.*no consumer/, send({ expires: DAY }, 0)],
    ['is auto-delete, and has a backlog', /^wait.*deleted when/, send({ ...served, listed: { auto_delete: true } }, 1)],
    ['would drop a canary', /^refuse.*canary could not fail/, send(served, 0, canary)],
    [
      'would park a canary elsewhere',
      /^refuse.*queue that we do not read/,
      send({ ...served, ...to('other') }, 0, canary),
    ],
    ['would drop a letter that is not a canary', /^go on.*count as stored/, send(served, 0, { death: 'rejected' })],
  ])('that %s', (_, expected, hazards) => expect(hazards).toMatch(expected));

  test.each([
    ['has no limits', send(served, 1_000_000)],
    ['has room', send({ ...served, 'max-length': 100 }, 9)],
    ['works off its backlog long before its TTL', send({ ...busy, 'message-ttl': 10_000, ...to('dlq') }, 99)],
    ['returns a canary that fails', send({ ...served, ...to('dlq') }, 0, canary)],
    ['retries a canary before its service parks it', send({ ...served, ...to('wait') }, 0, canary)],
  ])('that %s is safe', (_, hazards) => expect(hazards).toBe(''));

  test('that dead-letters to two queues which we read has each letter twice', () => {
    const survey = surveyLike({
      queues: { q: { 'dead-letter-exchange': 'dlx' }, dlq: { ours: 1 }, all: { ours: 1 } },
      exchanges: { dlx: 'fanout' },
      bindings: [
        ['dlx', '', 'dlq'],
        ['dlx', '', 'all'],
      ],
    });
    const hazards = standingHazards(sendingHazards({ survey }, LETTER), { ready: 0, consumers: 1 });
    expect(said(hazards)).toMatch(/^go on.*also dead-letters to all/);
  });

  test('without a survey needs an empty queue with a consumer, and says that we cannot see a service that polls', () => {
    const standing = (ready: number, consumers: number) =>
      obstacleIn(standingHazards(sendingHazards({}, { ...LETTER, death: 'rejected' }), { ready, consumers }));
    expect(standing(0, 1)).toBeUndefined();
    expect(standing(1, 1)?.text).toContain('may have a length limit');
    expect(standing(0, 0)?.remedy).toContain('If that only polls');
  });
});

describe('giving letters back', () => {
  const give = (queues: Described['queues']) =>
    said(returningHazards(surveyLike({ queues }), { name: 'q', letters: 3, bytes: 30, ready: 2 }));

  test.each([
    ['has room', /^$/, { 'max-length': 5, 'max-length-bytes': 30, listed: { auto_delete: true } }],
    ['is too short', /^refuse.*length limit/, { 'max-length': 4 }],
    ['is too small', /^refuse.*length limit/, { 'max-length-bytes': 29 }],
    ['soon drops its messages', /^refuse.*expire after 1 minute$/, { 'message-ttl': 60_000 }],
    ['soon drops what its consumer leaves', /^go on.*expire/, { 'message-ttl': 60_000, consumers: 1 }],
    ['keeps its messages for a week', /^go on.*expire after 7 days$/, { 'message-ttl': 7 * DAY }],
    ['is soon deleted', /^refuse.*is deleted/, { expires: 60_000 }],
    ['is deleted after a day', /^go on.*is deleted/, { expires: DAY }],
    ['has become a delay queue', /^refuse.*delay queue/, { 'message-ttl': DAY, ...to('w') }],
    ['has become a stream', /^refuse.*stream/, { type: 'stream' }],
    ['is down', /^wait.*is down/, { listed: { state: 'down' } }],
  ])('to a queue that %s', (_, expected, q) => expect(give({ q, w: to('q') })).toMatch(expected));

  test('to a queue that is gone', () => expect(give({})).toMatch(/^refuse.*no longer exists/));
});
