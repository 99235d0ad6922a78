// Compares `routing.ts` and the survey with a real broker, on random topologies. `TEST_SEED` draws others, and `TEST_ROUNDS` draws more.
import type { ConfirmChannel } from 'amqplib';
import { describe, expect, test } from 'vitest';
import { createRandom, type Random, seedFor } from '../test/faults/random.ts';
import { eventually } from '../test/harness/eventually.ts';
import { callManagement } from '../test/harness/management.ts';
import { createVhost, eachBroker, type RunningBroker, withChannel } from '../test/harness/vhosts.ts';
import { managementOf } from './management.ts';
import { deadLetterRouteOf, routeOf } from './routing.ts';
import { type Survey, type SurveyedQueue, takeSurvey } from './survey.ts';

const SEED = Number(process.env.TEST_SEED ?? 1);
const ROUNDS = Number(process.env.TEST_ROUNDS ?? 1);

type Fields = Record<string, unknown>;

interface Host {
  channel: ConfirmChannel;
  /** Resolves with false if this version of RabbitMQ does not accept the policy. */
  setPolicy: (name: string, policy: Fields, isOperator?: boolean) => Promise<boolean>;
  survey: () => Promise<Survey>;
}

async function withHost(broker: RunningBroker, use: (host: Host) => Promise<void>): Promise<void> {
  const vhost = await createVhost(broker);
  const setPolicy: Host['setPolicy'] = (name, policy, isOperator) =>
    callManagement(
      broker.managementUrl,
      `/${isOperator ? 'operator-' : ''}policies/${vhost.name}/${name}`,
      'PUT',
      policy,
    ).then(
      () => true,
      (error: unknown) => {
        if (!String(error).includes(': 400 ')) throw error;
        return false;
      },
    );
  const survey = () => takeSurvey(managementOf(vhost.url, broker.managementUrl));
  await withChannel(vhost.url, (channel) => use({ channel, setPolicy, survey })).finally(vhost.delete);
}

const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: Math.floor(count) }, (_, n) => make(n));
const namesOf = (prefix: string, count: number) => times(count, (n) => `${prefix}${n}`) as [string, ...string[]];
/** Keeps each field with this probability. */
const someOf = (random: Random, probability: number, fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).filter(() => random.chance(probability)));

/** Removes the messages of a queue, and resolves with their bodies. */
async function takeAll(channel: ConfirmChannel, queue: string): Promise<string[]> {
  const bodies: string[] = [];
  for (let message; (message = await channel.get(queue, { noAck: true }));) bodies.push(message.content.toString());
  return bodies;
}

const EXCHANGES = namesOf('e', 8);
const QUEUES = namesOf('q', 6);
/** These queues have no bindings, and dead-letter into the others. */
const REJECTING = namesOf('r', 4);

const drawKey = (random: Random, words: [string, ...string[]] = ['a', 'a', 'a', 'b', 'b', '', '*', '#']): string =>
  times(random.oneOf([0, 1, 1, 1, 2, 2, 3, 4]), () => random.oneOf(words)).join('.');
function drawPattern(random: Random): string {
  const pattern = drawKey(random, ['a', 'b', '*', '*', '#', '#', '', 'a*']);
  // RabbitMQ 4.3 allows two # in a binding.
  return pattern.split('#').length > 3 ? drawPattern(random) : pattern;
}

/** amqplib takes the AMQP type from `!`. The second value is what a reader of the message gets. */
const typed = (type: string, value: unknown): [unknown, unknown] => [{ '!': type, value }, value];
const plain = (value: unknown): [unknown, unknown] => [value, value];
const ODD_VALUES: [[unknown, unknown], ...[unknown, unknown][]] = [
  typed('float', 1.5),
  typed('timestamp', 1),
  ...[1.5, '1', '', 'true', 'undefined', null, Buffer.from('a'), ['a'], { a: 1 }].map(plain),
];

function drawHeaders(random: Random, probability: number): { sent: Fields; read: Fields } {
  const usual: Record<string, [unknown, ...unknown[]]> = {
    text: ['a', 'b'],
    share: [0.5, 1.5],
    flag: [true, false],
    'x-tag': ['a', 'b'],
  };
  const drawn = Object.entries(usual)
    .filter(() => random.chance(probability))
    .map(
      ([name, values]) => [name, random.chance(0.08) ? random.oneOf(ODD_VALUES) : plain(random.oneOf(values))] as const,
    );
  if (random.chance(0.2))
    drawn.push(['count', random.oneOf([plain(1), plain(2), typed('long', 1), typed('double', 1)])]);
  const side = (n: 0 | 1) => Object.fromEntries(drawn.map(([name, pair]) => [name, pair[n]]));
  return { sent: side(0), read: side(1) };
}

/** Declares random exchanges and bindings, and resolves with the exchanges that accept messages. */
async function declareRoutes(random: Random, { channel, setPolicy }: Host): Promise<string[]> {
  const open: string[] = [];
  const types = new Map<string, string>();
  const anyExchange = () => (random.chance(0.1) ? 'missing' : random.oneOf(EXCHANGES));
  for (const name of EXCHANGES) {
    const type = random.oneOf(['direct', 'direct', 'topic', 'topic', 'topic', 'headers', 'headers', 'fanout']);
    const internal = open.length > 0 && random.chance(0.2);
    const definition = { 'alternate-exchange': anyExchange() };
    const policy = { pattern: `^${name}$`, 'apply-to': random.oneOf(['exchanges', 'all', 'queues']), definition };
    if (random.chance(0.4)) expect(await setPolicy(name, policy)).toBe(true);
    await channel.assertExchange(name, type, {
      internal,
      arguments: someOf(random, 0.3, { 'alternate-exchange': anyExchange() }),
    });
    types.set(name, type);
    if (!internal) open.push(name);
  }
  for (const name of QUEUES) await channel.assertQueue(name, { exclusive: true, durable: false });
  for (const name of REJECTING) {
    const exchange = random.chance(0.2) ? '' : anyExchange();
    const key = exchange === '' ? random.oneOf(QUEUES) : drawKey(random);
    // Without a key of its own, the default exchange would return the message to the queue that has rejected it.
    const more = someOf(random, exchange === '' ? 1 : 0.5, { 'x-dead-letter-routing-key': key });
    await channel.assertQueue(name, { exclusive: true, durable: false, deadLetterExchange: exchange, arguments: more });
  }
  for (const [source, type] of types)
    for (let left = random.oneOf([0, 1, 2, 3, 4, 5]); left > 0; left -= 1) {
      const key = type === 'topic' ? drawPattern(random) : drawKey(random);
      const mode = someOf(random, 0.8, { 'x-match': random.oneOf(['all', 'any', 'all-with-x', 'any-with-x']) });
      const wanted = type === 'headers' ? { ...mode, ...drawHeaders(random, 0.4).sent } : {};
      if (random.chance(0.3)) await channel.bindExchange(random.oneOf(EXCHANGES), source, key, wanted);
      else await channel.bindQueue(random.oneOf(QUEUES), source, key, wanted);
    }
  return open;
}

/** Sends random messages, and resolves with the predicted and the real route of each. */
async function compareRoutes(random: Random, host: Host) {
  const { channel } = host;
  const open = await declareRoutes(random, host);
  const survey = await host.survey();
  const messages = times(300, (n) => {
    const rejectedIn = n % 5 === 0 ? survey.queues.get(random.oneOf(REJECTING)) : undefined;
    const exchange = rejectedIn ? '' : random.oneOf(['', ...open]);
    const anyKey = () => (exchange === '' && random.chance(0.4) ? random.oneOf(QUEUES) : drawKey(random));
    const [key, cc] = [anyKey(), times(random.oneOf([0, 0, 0, 1, 2]), anyKey)];
    // A message can only be told from its dead letter if its first route ends in the queue that rejects it.
    const keys = rejectedIn ? [rejectedIn.name, ...[key, ...cc].filter((one) => !QUEUES.includes(one))] : [key, ...cc];
    const { sent, read: headers } = drawHeaders(random, 0.6);
    const predict = (address: object) =>
      rejectedIn ? deadLetterRouteOf(survey, rejectedIn, address) : routeOf(survey, exchange, address);
    const options = { headers: sent, ...(keys.length > 1 && { CC: keys.slice(1) }) };
    channel.publish(exchange, keys[0] ?? '', Buffer.from(String(n)), options);
    const from = rejectedIn?.deadLettering ?? exchange;
    return { from, keys, sent, predicted: predict({ keys, headers }), possible: predict({}), real: [] as string[] };
  });
  await channel.waitForConfirms();
  // A classic queue has passed on a rejected message by the time it answers the next request.
  for (const queue of REJECTING)
    for (let message; (message = await channel.get(queue));) channel.reject(message, false);
  for (const queue of QUEUES)
    for (const body of await takeAll(channel, queue)) messages[Number(body)]?.real.push(queue);

  const wrong = messages.filter(
    ({ predicted, possible, real }) =>
      (predicted !== 'unknown' && predicted.join() !== real.join()) ||
      (possible !== 'unknown' && !real.every((queue) => possible.includes(queue))),
  );
  const topology = [...survey.exchanges.values()].filter(({ name }) => EXCHANGES.includes(name));
  expect(wrong.slice(0, 3), `${JSON.stringify(wrong[0])} in ${JSON.stringify(topology)}`).toEqual([]);
  return messages;
}

/** Binds one queue for each header of a death, and one for a wrong value of it. */
async function compareDeathHeaders({ channel, survey: readSurvey }: Host): Promise<void> {
  await channel.assertExchange('dlx', 'headers');
  await channel.assertQueue('work', { deadLetterExchange: 'dlx' });
  await channel.bindQueue('work', 'amq.direct', 'key');
  const bound: string[] = [];
  for (const which of ['first', 'last'])
    for (const [field, right] of Object.entries({ queue: 'work', reason: 'rejected', exchange: 'amq.direct' }))
      for (const value of [right, 'wrong']) {
        const { queue } = await channel.assertQueue(`${which} ${field} ${value}`);
        await channel.bindQueue(queue, 'dlx', '', { 'x-match': 'all-with-x', [`x-${which}-death-${field}`]: value });
        bound.push(queue);
      }
  channel.publish('amq.direct', 'key', Buffer.from('a'));
  await channel.waitForConfirms();
  for (let message; (message = await channel.get('work'));) channel.reject(message, false);
  const real: string[] = [];
  for (const queue of bound.sort()) if (await channel.get(queue, { noAck: true })) real.push(queue);

  const survey = await readSurvey();
  const work = survey.queues.get('work');
  expect(work && deadLetterRouteOf(survey, work, { keys: ['key'], headers: {}, exchange: 'amq.direct' })).toEqual(real);
  expect(real).toContain('first queue work');
}

/** The limits are far enough apart to be told from each other, although a quorum queue rejects messages a little late. */
const LENGTHS = [2, 5, 8] as const;
const SENT = 12;
const SINKS = ['first', 'second'] as const;
/** Only some types of queues, or some versions of RabbitMQ, support these keys. */
const SPECIAL_KEYS: [Fields, ...Fields[]] = [
  { 'queue-mode': 'lazy' },
  { 'queue-version': 2 },
  { 'ha-mode': 'all' },
  { 'queue-master-locator': 'client-local' },
  { 'queue-leader-locator': 'client-local' },
  { 'delivery-limit': 3 },
  { 'dead-letter-strategy': 'at-most-once' },
  { 'max-in-memory-length': 100 },
  { 'max-in-memory-bytes': 100_000 },
  { 'target-group-size': 1 },
  { 'consumer-timeout': 3_600_000 },
  { 'max-age': '1D' },
  { 'stream-max-segment-size-bytes': 1_000_000 },
  { 'stream-filter-size-bytes': 32 },
  { 'initial-cluster-size': 1 },
];

/** Declares a queue with random arguments and policies, and resolves with a description of them. */
async function declareLimited(
  random: Random,
  { channel, setPolicy }: Host,
  name: string,
  special: Fields,
): Promise<string> {
  const type = random.oneOf(['classic', 'quorum']);
  const drawSettings = (): Fields => ({
    ...someOf(random, 0.6, { 'max-length': random.oneOf(LENGTHS) }),
    ...someOf(random, 0.5, { overflow: random.oneOf(['drop-head', 'reject-publish', 'reject-publish-dlx']) }),
    ...someOf(random, 0.6, { 'dead-letter-exchange': random.oneOf(SINKS) }),
  });
  const policies: Fields[] = [];
  for (const [priority, isOperator] of [false, false, true].entries()) {
    const { 'dead-letter-exchange': exchange, overflow, ...limit } = drawSettings();
    const definition = isOperator
      ? { ...limit, ...someOf(random, 0.3, { overflow }), ...someOf(random, 0.2, { 'delivery-limit': 1 }) }
      : {
          ...limit,
          overflow,
          'dead-letter-exchange': exchange,
          ...(priority === 1 && { 'max-length': random.oneOf(LENGTHS), ...special }),
        };
    const scope = random.chance(0.8)
      ? random.oneOf(['queues', 'all'])
      : random.oneOf(['classic_queues', 'quorum_queues', 'exchanges']);
    const policy = { pattern: `^${name}$`, 'apply-to': scope, priority, definition };
    if (random.chance(priority === 1 ? 0.9 : 0.5) && (await setPolicy(`${name}-${priority}`, policy, isOperator)))
      policies.push({ ...policy, isOperator });
  }
  const own = Object.entries(someOf(random, 0.6, drawSettings()))
    .filter(([, value]) => type === 'classic' || value !== 'reject-publish-dlx')
    .map(([key, value]) => [`x-${key}`, value] as const);
  const given = { 'x-queue-type': type, ...Object.fromEntries(own) };
  await channel.assertQueue(name, { arguments: given });
  return `${JSON.stringify(given)} with ${JSON.stringify(policies)}`;
}

/** Overfills a queue, rejects one of its messages, and reports what the broker has done. */
async function observeLimits(channel: ConfirmChannel, { name, type }: SurveyedQueue) {
  for (let n = 0; n < SENT; n += 1)
    await new Promise((resolve) => channel.sendToQueue(name, Buffer.from(`${name} ${n}`), {}, resolve));
  const first = await channel.get(name);
  if (!first) throw new Error(`queue ${name} is empty`);
  const length = 1 + (await takeAll(channel, name)).length;
  channel.reject(first, false);
  const dropsHead = first.content.toString() !== `${name} 0`;
  const slack = type === 'quorum' && !dropsHead ? 2 : 0;
  const maxLength =
    length === SENT ? undefined : (LENGTHS.find((one) => length >= one && length <= one + slack) ?? length);
  return { maxLength, dropsHead, rejected: first.content.toString() };
}

async function compareLimits(random: Random, host: Host): Promise<void> {
  const { channel } = host;
  for (const sink of SINKS) {
    await channel.assertExchange(sink, 'fanout');
    await channel.assertQueue(sink);
    await channel.bindQueue(sink, sink, '');
  }
  const described = new Map<string, string>();
  for (const [n, special] of [...SPECIAL_KEYS, ...SPECIAL_KEYS, ...times(10, () => ({}))].entries())
    described.set(`q${n}`, await declareLimited(random, host, `q${n}`, special));
  const survey = await host.survey();
  const routes = new Map<string, { predicted: unknown; real: string[]; description: string }>();
  for (const [name, description] of described) {
    const queue = survey.queues.get(name);
    if (!queue) throw new Error(`the survey lacks queue ${name}`);
    const { rejected, ...real } = await observeLimits(channel, queue);
    const { maxLength, dropsHead } = queue;
    expect.soft({ maxLength, dropsHead: maxLength !== undefined && dropsHead }, description).toEqual(real);
    routes.set(rejected, { predicted: deadLetterRouteOf(survey, queue, { keys: [name] }), real: [], description });
  }
  // Quorum queues dead-letter in the background.
  await eventually(async () => {
    for (const sink of SINKS) for (const body of await takeAll(channel, sink)) routes.get(body)?.real.push(sink);
    for (const { predicted, real, description } of routes.values()) expect(predicted, description).toEqual(real);
  });
}

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, with TEST_SEED=${SEED}`, () => {
    async function repeat(name: string, count: number, compare: (random: Random, host: Host) => Promise<void>) {
      for (let round = 0; broker && round < count; round += 1)
        await withHost(broker, (host) => compare(createRandom(seedFor(SEED, `${name} ${round}`)), host));
    }

    test('messages and dead letters reach exactly the queues that routing predicts', async () => {
      const all: Awaited<ReturnType<typeof compareRoutes>> = [];
      await repeat('routes', 8 * ROUNDS, async (random, host) => void all.push(...(await compareRoutes(random, host))));
      const known = all.filter(({ predicted }) => predicted !== 'unknown');
      expect(known.length / all.length).toBeGreaterThan(0.9);
      for (const count of [0, 1, 2])
        expect(known.filter(({ real }) => real.length === count).length).toBeGreaterThan(20);
    });

    test('a dead letter is routed by the headers that this version adds to it', async () => {
      await repeat('deaths', 1, (_, host) => compareDeathHeaders(host));
    });

    test('queues have the length limit, overflow and dead-letter exchange that the survey derives from arguments and policies', async () => {
      await repeat('limits', ROUNDS, compareLimits);
    });
  });
}
