import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { ManagementError, managementOf } from './management.ts';

/** Starts a fake management API that responds to every request with `status` and its own number. */
async function startNode(status: number, number: number) {
  const asked: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    asked.push(url);
    response.writeHead(status).end(JSON.stringify({ number }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.close();
  });
  return { asked, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

/** Sends a request to nodes that respond with these statuses. */
async function ask(...statuses: number[]) {
  const nodes = await Promise.all(statuses.map(startNode));
  const management = managementOf('amqp://127.0.0.1', nodes.map(({ url }) => url).join(','));
  const answer = await management.get('/queues/%2F/q').catch((error: unknown) => error);
  return { answer, asked: nodes.map(({ asked }) => asked.length) };
}

test.each([
  ['the first response is used', [200, 200], 0, [1, 0]],
  ['a failing node is skipped', [500, 200], 1, [1, 1]],
  ['after a 404 the next one is asked', [404, 404, 200], 2, [1, 1, 1]],
])('with several nodes, %s', async (_, statuses, number, asked) => {
  expect(await ask(...statuses)).toEqual({ answer: { number }, asked });
});

test.each([
  ['a rejected request is not repeated', [403, 200], 403, [1, 0]],
  ['a 404 from all of them is final', [404, 404], 404, [1, 1]],
])('with several nodes, %s', async (_, statuses, status, asked) => {
  const found = await ask(...statuses);
  expect(found.answer).toBeInstanceOf(ManagementError);
  expect(found).toMatchObject({ answer: { status }, asked });
});

test.each([
  ['amqp://u:p@broker', '', ['http://broker:15672']],
  ['amqp://broker:5673/orders', '', ['http://broker:15673']],
  ['amqps://broker', '', ['https://broker:15671']],
  ['amqp://a,amqp://b:5673', '', ['http://a:15672', 'http://b:15673']],
  ['amqp://broker:60000', '', []],
  ['amqp://broker', 'https://x:y@management.example/prefix/', ['https://management.example/prefix']],
  ['amqp://broker', 'http://a:1, http://b:2', ['http://a:1', 'http://b:2']],
])('the addresses of the management API for broker %s and setting "%s"', (rabbitmqUrl, managementUrl, addresses) => {
  expect(managementOf(rabbitmqUrl, managementUrl).addresses).toEqual(addresses);
});

test.each([
  ['amqp://broker', '%2F'],
  ['amqp://broker/', '%2F'],
  ['amqp://broker/orders', 'orders'],
  ['amqp://broker/%2Fa%20b', '%2Fa%20b'],
])('the virtual host in requests for broker %s', (rabbitmqUrl, vhost) => {
  expect(managementOf(rabbitmqUrl, '').vhost).toBe(vhost);
});

test('a long list travels compressed', async () => {
  const server = createServer(({ headers }, response) =>
    response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(JSON.stringify([headers['accept-encoding']]))),
  ).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const { get } = managementOf('amqp://127.0.0.1', `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  expect(await get('/queues')).toEqual(['gzip']);
});

test('an error names the address without its password, or the setting to use if there is no address', async () => {
  const { get } = managementOf('amqp://user:secret@127.0.0.1', 'http://127.0.0.1:1');
  await expect(get('/overview')).rejects.toThrow(/^http:\/\/127\.0\.0\.1:1 does not respond: (?!.*secret)/);
  await expect(managementOf('amqp://broker:60000', '').get('/x')).rejects.toThrow('RABBITMQ_MANAGEMENT_URL');
});
