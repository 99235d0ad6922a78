import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { remedyForManagement, unchecked } from './hazards/hazard.ts';
import { NOT_RABBITMQ } from './management-refusals.ts';
import { managementOf } from './management.ts';

type Answer = [status: number, headers?: OutgoingHttpHeaders, body?: object];
const CHALLENGE: Answer = [401, { 'www-authenticate': 'Basic realm="RabbitMQ Management"' }];
const BASIC_AUTH_OFF: Answer = [
  401,
  {},
  { error: 'not_authorised', reason: 'HTTP access denied: basic auth disabled' },
];
const likeRabbitmq = ({ headers }: IncomingMessage): Answer => (headers.authorization ? [200] : CHALLENGE);

/** `guessed` is a client whose AMQP port is 10,000 below this server, and `given` one that is told its address. */
async function startServer(answerTo: (request: IncomingMessage) => Answer) {
  const logins: string[] = [];
  const server = createServer((request, response) => {
    if (request.headers.authorization) logins.push(request.headers.authorization);
    const [status, headers, body = {}] = answerTo(request);
    response.writeHead(status, headers).end(JSON.stringify(body));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const [amqp, url] = [`amqp://user:secret@127.0.0.1:${port - 10_000}`, `http://127.0.0.1:${port}`];
  return { logins, url, guessed: managementOf(amqp, ''), given: managementOf(amqp, url) };
}

async function adviceAfter(request: Promise<unknown>): Promise<string> {
  const { text, remedy } = unchecked('the queue', await request.then(() => 'it succeeded', String));
  return `${text}. ${remedy}`;
}

test.each<[string, Answer]>([
  ['has no such page', [404]],
  ['answers every request', [200, {}, { rabbitmq_version: '4.3.6' }]],
  ['has its own login', [401, { 'www-authenticate': 'Basic realm="Shop"' }]],
  ["serves RabbitMQ's metrics", [401, { 'www-authenticate': 'Basic realm="RabbitMQ Prometheus"' }]],
])('a server on a guessed port that %s does not get the password', async (_, answer) => {
  const { guessed, logins } = await startServer(() => answer);
  expect(await adviceAfter(guessed.get('/overview'))).toMatch(
    /not sent it the password.*MANAGEMENT_URL to the address/,
  );
  expect(logins).toEqual([]);
});

test('a guessed port that answers like RabbitMQ is checked once for many requests', async () => {
  let requests = 0;
  const { guessed, logins } = await startServer((request) => {
    requests += 1;
    return likeRabbitmq(request);
  });
  await Promise.all([guessed.get('/overview'), guessed.get('/whoami')]);
  await guessed.get('/overview');
  expect([requests, logins.length]).toEqual([4, 3]);
});

test('a guessed port is checked again after an outage', async () => {
  let answerTo = likeRabbitmq;
  const { guessed, logins } = await startServer((request) => answerTo(request));
  expect(await guessed.get('/overview')).toEqual({});
  answerTo = ({ socket }) => {
    socket.destroy();
    return [500];
  };
  await expect(guessed.get('/overview')).rejects.toThrow('does not respond');
  logins.length = 0;
  answerTo = () => [200];
  await expect(guessed.get('/overview')).rejects.toThrow('not sent it the password');
  expect(logins).toEqual([]);
});

test('a redirect to RabbitMQ reveals the password neither to a guessed port nor to the other server', async () => {
  const real = await startServer(likeRabbitmq);
  const { guessed, given, logins } = await startServer(({ url }) => [302, { location: `${real.url}${url}` }]);
  await expect(guessed.get('/overview')).rejects.toThrow('not sent it the password');
  expect(logins).toEqual([]);
  expect(await adviceAfter(given.get('/overview'))).toMatch(/redirects to another server.*final address of the API$/);
  expect(real.logins).toEqual([]);
});

test('a redirect within a given server is followed', async () => {
  const { given } = await startServer((request) =>
    request.url?.startsWith('/mq') ? likeRabbitmq(request) : [301, { location: `/mq${request.url}` }],
  );
  expect(await given.get('/overview')).toEqual({});
});

test.each<[string, Answer]>([
  ['management.disable_basic_auth', BASIC_AUTH_OFF],
  ['management.disable_basic_auth', [401, {}, { reason: 'HTTP access denied: no credentials' }]],
  ['LavinMQ', [401, { 'LavinMQ-Version': '2.9.0' }]],
])('a refusal because of %s says so, and does not advise a tag', async (cause, answer) => {
  const { guessed, given } = await startServer(() => answer);
  for (const { get } of [guessed, given]) {
    const advice = await adviceAfter(get('/overview'));
    expect(advice).toContain(cause);
    expect(advice).not.toContain('monitoring');
  }
});

test('a LavinMQ that sends no header of its own is recognized by its overview', async () => {
  const { given } = await startServer(({ url }) =>
    url === '/api/overview' ? [200, {}, { lavinmq_version: '2.0.0' }] : [403, {}, { reason: 'Access refused' }],
  );
  await given.get('/overview');
  expect(await adviceAfter(given.get('/policies/%2F'))).toMatch(/is LavinMQ.*only RabbitMQ/);
});

test('any other refusal advises the tag', async () => {
  const { given } = await startServer(() => [401, {}, { reason: 'Not management user' }]);
  expect(await adviceAfter(given.get('/overview'))).toMatch(/Not management user.*tag monitoring/);
});

test.each([
  'https://b-1.example:15671 does not respond: connect ECONNREFUSED',
  'http://b-1.example:15672/off responded with 404: Not Found',
  `http://b-1.example:15673 responded with 401: ${NOT_RABBITMQ}`,
])('after "%s", the remedy says where hosted brokers have the API', (error) => {
  expect(remedyForManagement(error)).toMatch(
    /Amazon MQ and CloudAMQP.* RABBITMQ_MANAGEMENT_URL=https:\/\/b-1\.example$/,
  );
});

test.each([
  'https://b-1.example does not respond: connect ECONNREFUSED',
  'https://b-1.example:15671 responded with 401: Not management user',
  'it does not list the queue',
])('after "%s", the remedy does not mention hosted brokers', (error) => {
  expect(remedyForManagement(error)).not.toContain('Amazon MQ');
});

test('the error of a guessed address leads to the advice for hosted brokers', async () => {
  const { guessed } = await startServer(({ socket }) => {
    socket.destroy();
    return [500];
  });
  expect(await adviceAfter(guessed.get('/overview'))).toMatch(/RABBITMQ_MANAGEMENT_URL=https:\/\/127\.0\.0\.1$/);
});
