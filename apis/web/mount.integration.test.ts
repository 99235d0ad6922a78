import { once } from 'node:events';
import { type IncomingMessage, request as send } from 'node:http';
import { text } from 'node:stream/consumers';
import compress from '@fastify/compress';
import helmet from '@fastify/helmet';
import swagger from '@fastify/swagger';
import websocket from '@fastify/websocket';
import fastify, { type FastifyInstance, type FastifyRequest } from 'fastify';
import { expect, onTestFinished, test } from 'vitest';
import WebSocket from 'ws';
import { defineConfig, defineKind, deskPlugin, type HostUser, Type } from '../../index.ts';
import { createEndput, queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createVhost, installedBroker } from '../../test/harness/vhosts.ts';

const note = defineKind({
  ...{ name: 'note', data: Type.Object({ text: Type.String() }), http: { path: '/notes', role: 'anyone' } },
  handle: () => undefined,
});
const config = defineConfig({ kinds: [note] });

/** A host whose own hook finds the user in a cookie. */
async function startHost(prepare: (app: FastifyInstance) => Promise<void>) {
  const [vhost, database] = await Promise.all([createVhost(installedBroker()), createEndput()]);
  const app = fastify({ pluginTimeout: 0, forceCloseConnections: true });
  onTestFinished(async () => {
    await app.close();
    await Promise.all([vhost.delete(), database.drop()]);
  });
  await prepare(app);
  const users = new WeakMap<FastifyRequest, HostUser>();
  app.addHook('preHandler', ({ headers }, _reply, done) => done(headers.cookie === 'broken' ? new Error() : undefined));
  app.addHook('preHandler', (request, _reply, done) => {
    const role = request.headers.cookie as HostUser['role'] | undefined;
    if (role !== undefined) users.set(request, { name: 'ada', role });
    done();
  });
  app.post('/echo', (request) => request.body);
  const settings = {
    ...{ RABBITMQ_URL: vhost.url, RABBITMQ_HEARTBEAT: '60', STOP_TIMEOUT: '10m' },
    ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url },
  };
  const authorize = (request: FastifyRequest) => users.get(request);
  await app.register(deskPlugin, { prefix: '/ops', config, env: settings, authorize });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });

  const call = async (method: string, path: string, headers: Record<string, string> = {}, body?: object) => {
    const type = body && { 'content-type': 'application/json' };
    const request = send(url + path, { method, headers: { ...headers, ...type }, agent: false });
    const [response] = (await once(request.end(body && JSON.stringify(body)), 'response')) as [IncomingMessage];
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  await eventually(async () => expect((await call('GET', '/ops/v0/totals', VIEWER)).status).toBe(200));
  /** Resolves with the first frame, or with the error of the handshake. */
  const firstFrame = (path: string, headers: Record<string, string> = {}) =>
    new Promise<string>((resolve, reject) => {
      const socket = new WebSocket(url.replace('http', 'ws') + path, { headers });
      socket.on('open', () => socket.send('{"type":"hello"}'));
      socket.on('message', (data: Buffer) => resolve(data.toString()));
      socket.on('error', ({ message }) => resolve(message));
      socket.on('close', () => reject(new Error('the hello came too late')));
    });
  return { app, call, firstFrame, sql: (query: string) => queryOnce(database.url, query) };
}

const VIEWER = { cookie: 'viewer' };

test('the desk works under a prefix for the users of its host, and for nobody else', async () => {
  const { call, firstFrame, sql } = await startHost(() => Promise.resolve());
  for (const path of [
    '/',
    '/kind',
    '/desk',
    '/main.js',
    '/metrics',
    '/docs/json',
    '/v0/totals',
    '/v0/messages',
    '/none',
  ])
    expect((await call('GET', `/ops${path}`)).status, path).toBe(401);
  expect((await call('POST', '/ops/notes', {}, { text: 'a' })).status).toBe(401);
  expect((await call('POST', '/ops/v0/login', {}, { name: 'operator', password: 'any' })).status).toBe(401);
  for (const cookie of ['admin', 'broken']) expect((await call('GET', '/ops/', { cookie })).status).toBe(500);
  expect(await firstFrame('/ops/ws')).toContain('401');
  expect(await firstFrame('/ops/ws', { ...VIEWER, origin: 'https://other.example' })).toContain('403');
  expect(await firstFrame('/ops/ws', VIEWER)).toContain('"snapshot"');

  expect((await call('GET', '/ops?x', VIEWER)).headers.location).toBe('./ops/?x');
  expect((await call('GET', '/ops/', { ...VIEWER, host: 'app.example' })).body).toContain('src="./main.js"');
  expect((await call('GET', '/ops/docs', VIEWER)).body).toContain('"./docs/static/swagger-ui.css"');
  expect(JSON.parse((await call('GET', '/ops/docs/json', VIEWER)).body)).toMatchObject({ servers: [{ url: '/ops' }] });
  expect((await call('GET', '/ops/a/b', { ...VIEWER, accept: 'text/html' })).body).toContain('href="../docs"');
  const sent = await call('POST', '/ops/notes', { cookie: 'sender' }, { text: 'a' });
  expect((await call('GET', sent.headers.location ?? '', VIEWER)).body).toContain('"waiting"');

  const cancel = async (headers: Record<string, string>) =>
    (await call('POST', `${sent.headers.location ?? ''}/cancel`, headers)).status;
  expect(await cancel(VIEWER)).toBe(403);
  expect(await cancel({ cookie: 'operator', origin: 'https://other.example' })).toBe(403);
  await sql(`update ingestion.messages set due_at = now() + interval '1 day'`);
  expect(await cancel({ cookie: 'operator' })).toBe(200);
  expect(await sql(`select actor from ingestion.audit where action = 'cancel_message'`)).toEqual([
    { actor: 'host:ada' },
  ]);

  // Some clients offer HTTP/2 with every request, which the host has to go on ignoring.
  const offer = { connection: 'Upgrade', upgrade: 'h2c' };
  expect((await call('POST', '/echo', offer, { a: 1 })).body).toBe('{"a":1}');
});

test('the desk and the plugins of its host leave each other alone', async () => {
  const { app, call, firstFrame } = await startHost(async (host) => {
    await host.register(websocket);
    await host.register(helmet);
    await host.register(compress);
    await host.register(swagger);
    host.addHook('preValidation', async ({ raw, url }) => {
      if (url === '/ops/notes') await text(raw);
    });
    host.setErrorHandler((_error, _request, reply) => reply.code(418).send());
    host.get('/ws', { websocket: true }, (socket) => socket.send('of the host'));
  });
  expect(await firstFrame('/ws')).toBe('of the host');
  expect(await firstFrame('/ops/ws')).toContain('401');
  expect(await firstFrame('/ops/ws', VIEWER)).toContain('"snapshot"');
  expect((await call('GET', '/ops/', VIEWER)).headers['content-security-policy']).toContain(`default-src 'none'`);
  expect((await call('POST', '/ops/notes', { cookie: 'sender' }, { text: 1 })).body).toContain('INVALID_REQUEST');
  expect((await call('POST', '/ops/notes', { cookie: 'sender' }, { text: 'a' })).status).toBe(202);
  expect((await call('POST', '/echo', {}, { a: 1 })).body).toBe('{"a":1}');
  expect(Object.keys(app.swagger().paths ?? {})).toEqual(['/echo']);
});

test('the desk does not start without authorize', async () => {
  await expect(deskPlugin(fastify(), { config, env: {} } as never)).rejects.toThrow('needs the option authorize');
});
