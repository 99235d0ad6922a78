import { createSocket } from 'node:dgram';
import { createServer, type AddressInfo } from 'node:net';
import { basename } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { choosePorts, findPortHolder, freePort, freePorts, listenError } from './ports.ts';

async function listen(port = 0): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const wish = (name: string, port: number) => ({ name, owner: name, variable: `${name.toUpperCase()}_PORT`, port });

test('free ports are distinct, unused and below the ephemeral ports', async () => {
  const ports = await freePorts(20);
  expect(new Set(ports).size).toBe(20);
  expect(Math.max(...ports)).toBeLessThan(32_768);
  expect(Math.min(...ports)).toBeGreaterThanOrEqual(10_240);
  expect(await Promise.all(ports.map(listenError))).toEqual(ports.map(() => undefined));
});

test('a server gets the configured port if it is free, and port 0 means any free port, without a message', async () => {
  const port = await freePort();
  const { ports, notices } = await choosePorts([wish('redis', port), wish('rabbitmq', 0)]);
  expect(ports).toEqual({ redis: port, rabbitmq: expect.any(Number) as number });
  expect([port, 0]).not.toContain(ports.rabbitmq);
  expect(notices).toEqual([]);
});

test('a port in use is replaced, with a message that names the program and the setting', async () => {
  const taken = await listen();
  const { ports, notices } = await choosePorts([wish('redis', taken)]);
  expect(await listenError(ports.redis ?? 0)).toBeUndefined();
  expect(notices).toEqual([
    `Port ${taken} for redis is in use by ${basename(process.execPath)} (process ${process.pid}). Using ${ports.redis ?? 0} ` +
      'instead; set REDIS_PORT to choose another.',
  ]);
});

test('a port that another launcher has claimed is not used, even if nothing listens on it yet', async () => {
  const other = createSocket('udp4');
  onTestFinished(() => void other.close());
  await new Promise<void>((resolve) => other.bind({ port: 0, address: '127.0.0.1', exclusive: true }, resolve));
  const { port } = other.address();
  // An outgoing TCP connection of another test may have the same number.
  const { ports, notices } = await choosePorts([wish('redis', port)], () => Promise.resolve(undefined));
  expect(ports.redis).not.toBe(port);
  expect(notices.join()).toMatch(/is reserved by another system that is starting/);
});

test('two servers with the same configured port get different ones', async () => {
  const port = await freePort();
  const { ports, notices } = await choosePorts([wish('redis', port), wish('rabbitmq', port)]);
  expect(ports.redis).toBe(port);
  expect(ports.rabbitmq).not.toBe(port);
  expect(notices.join()).toMatch(/is already used for redis/);
});

test('if the program on a port is unknown, the message contains the command that shows it', async () => {
  const port = await freePort();
  expect(await findPortHolder(port)).toMatch(
    new RegExp(`^another program \\(sudo (ss|lsof) .*:${port} shows which\\)$`),
  );
});
