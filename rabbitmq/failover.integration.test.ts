import { once } from 'node:events';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { recordingLogger } from '../test/harness/recording-logger.ts';
import { useRealTimeouts } from '../test/harness/timeouts.ts';
import { installedBroker } from '../test/harness/vhosts.ts';
import { openConnection } from './connection.ts';
import { managementOf } from './management.ts';
import { requireNodes, warnOfMissingMembers } from './declare.ts';

/** Accepts connections and never responds. */
let silent: Server;
let silentUrl: string;

beforeAll(async () => {
  silent = createServer((socket) => socket.on('error', () => undefined)).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  silentUrl = `amqp://user:secret@127.0.0.1:${(silent.address() as AddressInfo).port}`;
});
afterAll(() => silent.close());

const DEAD = 'amqp://user:secret@127.0.0.1:1';
const options = { heartbeat: 5, prefix: '', name: 'test' };

test('an available node is found although others are down or do not respond', async () => {
  useRealTimeouts();
  const { url } = installedBroker();
  // The nodes are tried in random order.
  for (const urls of [`${DEAD},${silentUrl},${url}`, `${url},${DEAD}`, `${DEAD},${url}`, `${url}, ${DEAD}`]) {
    const connection = await openConnection(urls, options);
    expect(connection.url).toBe(url);
    await connection.close();
  }
});

test('if no node is available, the error gives a reason for each and no password', async () => {
  useRealTimeouts();
  const opening = openConnection(`${DEAD},${silentUrl}`, options);
  await expect(opening).rejects.toThrow(/127\.0\.0\.1:1: .*ECONNREFUSED/);
  await expect(opening).rejects.toThrow(/: connect ETIMEDOUT/);
  await expect(opening).rejects.not.toThrow('secret');
});

test('a queue is not declared before the cluster has enough nodes for its members', async () => {
  const { url, managementUrl } = installedBroker();
  const management = managementOf(url, managementUrl);
  await expect(requireNodes('primary_queue', { members: 1, management })).resolves.toBeUndefined();
  await expect(requireNodes('primary_queue', { members: 3, management })).rejects.toThrow(
    /queue primary_queue needs 3 members and has not been declared yet: the cluster has 1 of 3 nodes \(orders@localhost\)/,
  );
});

test('without the management API no queue is declared, and an existing one is used with a warning', async () => {
  const management = managementOf(installedBroker().url, 'http://127.0.0.1:1,http://127.0.0.1:2');
  await expect(requireNodes('primary_queue', { members: 3, management })).rejects.toThrow(
    'the nodes of the cluster could not be listed',
  );
  const { logger, warnings } = recordingLogger();
  await warnOfMissingMembers(['primary_queue'], { members: 3, management }, logger);
  expect(warnings().join()).toContain('could not check whether every queue has its 3 members');
});
