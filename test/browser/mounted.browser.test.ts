import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import express from 'express';
import { expect, onTestFinished, test } from 'vitest';
import { type ServerOptions, WebSocket, WebSocketServer } from 'ws';
import { defineConfig, defineKind, deskHandler, startConsumer, Type } from '../../index.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { describeInChromium } from './in-chromium.ts';

const note = defineKind({
  name: 'note',
  data: Type.Object({}),
  http: { path: '/notes', role: 'anyone' },
  handle: () => undefined,
});
const config = defineConfig({ kinds: [note], broker: false });

/** Starts an application that mounts the dashboard, and whose own WebSocket server greets each client. */
async function startApplication(options: ServerOptions, passesUpgrades: boolean) {
  const database = await createDestination();
  const env = { DESTINATION_DATABASE_URL: database.url, LOG_LEVEL: 'silent' };
  const consumer = await startConsumer(config, { env });
  const desk = await deskHandler({ prefix: '/ops', config, env, authorize: () => ({ name: 'ada', role: 'operator' }) });
  const server = express()
    .use((request, response, next) =>
      request.headers.upgrade && !passesUpgrades ? void response.sendStatus(400) : next(),
    )
    .use('/ops', desk)
    .listen(0, '127.0.0.1');
  const ownPaths: (string | undefined)[] = [];
  new WebSocketServer({ server, ...options }).on('connection', (socket, { url }) => {
    ownPaths.push(url);
    socket.send('welcome');
  });
  desk.attach(server);
  onTestFinished(async () => {
    await Promise.all([desk.stop(), consumer.stop()]);
    server.close().closeAllConnections();
    await database.drop();
  });
  await once(server, 'listening');
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, ownPaths };
}

describeInChromium('a mounted dashboard', (chromium) => {
  test.each([
    ['beside a WebSocket server for all paths', {}, true],
    ['beside a WebSocket server for one path', { path: '/chat' }, true],
    ['without its WebSocket', {}, false],
  ])("stays current %s, and the application's sockets work", async (_where, options, passesUpgrades) => {
    const { host, ownPaths } = await startApplication(options, passesUpgrades);
    const { page, errors } = await chromium.visit(`http://${host}/ops/`);
    onTestFinished(() => chromium.closePages());
    let isPolling = false;
    page.on('request', (request) => (isPolling ||= request.url().includes('/ws/frames')));
    await page.locator('#connection[data-state=live]').waitFor();

    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    expect((await fetch(`http://${host}/ops/notes`, request)).ok).toBe(true);
    await eventually(async () => expect(await page.locator('#total-stored').innerText()).toBe('1'));
    expect(isPolling).toBe(!passesUpgrades);

    const own = new WebSocket(`ws://${host}/chat`);
    expect(String((await once(own, 'message'))[0])).toBe('welcome');
    own.close();
    expect(ownPaths).toEqual(['/chat']);
    expect(errors()).toEqual([]);
  });
});
