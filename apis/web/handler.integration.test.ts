import 'reflect-metadata';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type HttpBindings, serve } from '@hono/node-server';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { Logger, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import express from 'express';
import { Hono } from 'hono';
import { expect, onTestFinished, test } from 'vitest';
import WebSocket from 'ws';
import { defineConfig, defineKind, type DeskHandler, deskHandler, type HostUser, Type } from '../../index.ts';
import { createEndput, queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';

const note = defineKind({
  ...{ name: 'note', data: Type.Object({ id: Type.Unknown() }), http: { path: '/notes', role: 'anyone' } },
  handle: () => undefined,
});
const config = defineConfig({ kinds: [note], broker: false });

/** The middleware of each host finds the user, so that `authorize` depends on it, also for live updates. */
const users = new WeakMap<object, HostUser>();
function logIn(request: IncomingMessage, _response?: unknown, next?: () => void): void {
  const role = request.headers.cookie as HostUser['role'] | undefined;
  if (role) users.set(request, { name: 'ada', role });
  next?.();
}

const HOSTS: Record<string, (desk: DeskHandler) => Server | Promise<Server>> = {
  'Express, in a router behind its parsers': (desk) =>
    express()
      .use(express.json(), express.urlencoded(), logIn)
      .use('/admin', express.Router().use('/ops', desk))
      .listen(0, '127.0.0.1'),
  'Express, without a path or a parser': (desk) => express().use(logIn, desk).listen(0, '127.0.0.1'),
  async NestJS(desk) {
    // oxlint-disable-next-line typescript/no-extraneous-class
    class AppModule {}
    Module({})(AppModule);
    Logger.overrideLogger(false);
    const app = await NestFactory.create(AppModule);
    app.use(logIn).use('/admin/ops', desk);
    await app.init();
    return (app.getHttpServer() as Server).listen(0, '127.0.0.1');
  },
  'Hono, behind a middleware that reads the body'(desk) {
    const app = new Hono<{ Bindings: HttpBindings }>();
    app.use(async (c, next) => {
      logIn(c.env.incoming);
      await c.req.text();
      await next();
    });
    app.all('/admin/ops/*', (c) => {
      desk(c.env.incoming, c.env.outgoing);
      return RESPONSE_ALREADY_SENT;
    });
    return serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1', overrideGlobalObjects: false }) as Server;
  },
  'a server that strips the prefix, and only watches the body': (desk) =>
    createServer((request, response) => {
      logIn(request.on('data', () => undefined));
      request.url = request.url?.slice('/admin/ops'.length);
      desk(request, response);
    }).listen(0, '127.0.0.1'),
};

async function start(listen: (typeof HOSTS)[string]) {
  const database = await createEndput();
  const env = { DESTINATION_DATABASE_URL: database.url, STOP_TIMEOUT: '10m', LOG_LEVEL: 'silent' };
  const desk = await deskHandler({ prefix: '/admin/ops', config, env, authorize: (request) => users.get(request) });
  const server = await listen(desk);
  onTestFinished(async () => {
    await desk.stop();
    server.close().closeAllConnections();
    await database.drop();
  });
  if (!server.listening) await once(server, 'listening');
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const get = (path: string, cookie = 'viewer') => fetch(origin + path, { headers: { cookie } });
  const post = (body: string, headers: object = {}) =>
    fetch(`${origin}/admin/ops/notes`, {
      ...{ method: 'POST', body },
      headers: { cookie: 'sender', 'content-type': 'application/json', ...headers },
    });
  const attach = async () => {
    desk.attach(server);
    await eventually(async () => expect((await get('/admin/ops/v0/totals')).status).toBe(200));
  };
  return { desk, server, origin, get, post, attach, sql: (text: string) => queryOnce(database.url, text) };
}

test.each(Object.entries(HOSTS))('the dashboard works in %s', async (_name, listen) => {
  const { desk, server, origin, get, post, attach, sql } = await start(listen);
  await attach();
  expect((await get('/admin/ops/', '')).status).toBe(401);
  const page = await get('/admin/ops');
  expect([page.url, await page.text()]).toEqual([`${origin}/admin/ops/`, expect.stringContaining('src="./main.js"')]);

  const sent = await post('{ "id": 9007199254740993 }');
  expect(sent.headers.get('location')).toMatch(/^\/admin\/ops\/v0\//);
  const stored = await sql(`select convert_from(body, 'utf8') from ingestion.message_bodies`);
  expect(JSON.stringify(stored)).toContain('9007199254740993');
  expect((await post('{"id":1,"id":2}')).status).toBe(400);
  expect((await post('{"id":3}', { origin: 'https://other.example' })).status).toBe(403);
  expect((await post('{"id":4}', { cookie: '' })).status).toBe(401);
  expect((await post('id=5', { 'content-type': 'application/x-www-form-urlencoded' })).status).toBe(415);
  expect((await post(JSON.stringify({ id: 'x'.repeat(90_000) }))).ok).toBe(true);
  expect(await sql('select count(*)::int from ingestion.messages')).toEqual([{ count: 2 }]);

  const connect = (headers: Record<string, string>) =>
    new WebSocket(`${origin.replace('http', 'ws')}/admin/ops/ws`, { headers });
  await expect(once(connect({}), 'open')).rejects.toThrow('401');
  await expect(once(connect({ cookie: 'viewer', origin: 'https://other.example' }), 'open')).rejects.toThrow('403');
  const feed = connect({ cookie: 'viewer', origin }).on('open', () => feed.send('{"type":"hello"}'));
  expect(String(await once(feed, 'message'))).toContain('"snapshot"');

  await Promise.all([once(feed, 'close'), desk.stop()]);
  expect((await get('/admin/ops/')).status).toBe(503);
  await once(server.close(), 'close');
});

test('the handler leaves other paths to Express, and says what it lacks', async () => {
  const app = express().use(logIn, (request, _response, next) => {
    if (request.method === 'GET') next();
    else request.setEncoding('utf8').resume().on('end', next);
  });
  const { desk, get, post, attach } = await start((handler) =>
    app
      .use(handler)
      .get('/admin/opsx', (_request, response) => void response.send('of the host'))
      .listen(0, '127.0.0.1'),
  );
  expect(await (await get('/admin/opsx')).text()).toBe('of the host');
  expect(await (await get('/admin/ops/')).text()).toContain('attach(server)');
  expect(() => desk.attach(app)).toThrow('the HTTP server');
  await attach();
  expect(await (await post('{"id":1}')).text()).toContain('BODY_ALREADY_READ');
});
