// Tries every route of the web process and of the sources as everyone who might call it.
import { randomUUID } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { FastifyInstance, InjectOptions } from 'fastify';
import Type from 'typebox';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { TOKEN_ROLES } from '../../../db/destination/access/api-tokens.ts';
import { addUser, USER_ROLES } from '../../../db/destination/access/users.ts';
import { inTransaction } from '../../../db/pool.ts';
import demonstration from '../../../ingestion.config.ts';
import { deadLettersOf } from '../../../index.ts';
import { ordersApi } from '../../../plugins/orders/source/api.ts';
import { kindsOf } from '../../../plugins/preset/adapt.ts';
import { defineKind } from '../../../plugins/preset/kind.ts';
import { github } from '../../../plugins/webhooks/index.ts';
import { sourceApi, webApp } from '../../../test/harness/api-documents.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { SIGNING_SECRET } from '../../../test/harness/secret.ts';
import { ATTACHED_API } from '../../source/attached.ts';
import { readWebConfiguration } from '../configuration.ts';
import { CLOSE_CODES, LOGIN_CHECK_INTERVAL } from '../feed/messages.ts';
import type { Role } from './actor.ts';
import { createPasswords } from './passwords.ts';
import { createToken, revokeToken } from './tokens.ts';

/** What each route requires. `known` is any role; `reading` and `private` need a viewer unless DESK_READING is more liberal. */
const ROUTES = {
  nothing: [
    ...['GET /health/live', 'GET /health/ready'],
    ...['GET /docs', 'GET /docs/static/*', 'GET /docs/static/index.html'],
    'GET /docs/static/swagger-initializer.js',
    ...['GET /', 'GET /desk', 'GET /kind', 'GET /shop', 'GET /*', 'GET /plugins/orders/*'],
    ...['GET /lit-html/*', 'GET /diff/*'],
    ...['POST /v0/login', 'POST /open', 'POST /hook', 'GET /hook', 'POST /pedido', 'POST /queue/neworder'],
  ],
  private: [
    ...['GET /ws', 'GET /ws/frames', 'GET /metrics', 'GET /docs/json', 'GET /docs/yaml', 'GET /v0/sample'],
    ...['GET /v0/totals', 'GET /v0/orders', 'GET /v0/products', 'GET /pedido', 'POST /v0/sign-up'],
  ],
  reading: [
    ...['GET /v0/overview', 'GET /v0/messages', 'GET /v0/messages/:message_id'],
    ...['GET /v0/dead-letters', 'GET /v0/dead-letters/summary', 'GET /v0/dead-letters/groups'],
    ...['GET /v0/dead-letters/counts', 'GET /v0/known-causes'],
    ...['GET /v0/queues', 'GET /v0/queue', 'GET /v0/queue/deaths'],
    ...['', '/body', '/original'].map((part) => `GET /v0/dead-letters/:message_id${part}`),
    ...['GET /v0/operations', 'GET /v0/operations/:id', 'GET /v0/operations/:id/messages'],
    ...['GET /v0/lanes', 'GET /v0/scheduled-messages', 'GET /v0/running-jobs', 'GET /v0/held-groups'],
    ...['GET /v0/blocked-groups', 'GET /v0/blocked-groups/:message_id/messages'],
    'GET /v0/keyed-schedules',
    ...['GET /v0/history', 'GET /v0/balance', 'GET /v0/balance/:source/unaccounted'],
  ],
  known: ['GET /v0/session'],
  customer: [
    ...['POST /v0/session/renew', 'POST /v0/logout', 'POST /v0/my-orders/:message_id/cancel'],
    ...['', '/:message_id', '/:message_id/document'].map((part) => `GET /v0/my-orders${part}`),
  ],
  sender: ['POST /closed'],
  viewer: ['GET /v0/audit', 'GET /v0/dead-letters/export', 'GET /v0/dead-letters/explanation'],
  operator: [
    ...['redrive', 'discard', 'restore', 'rebuild', ':message_id/edit'].map((act) => `POST /v0/dead-letters/${act}`),
    ...['edit', 'uploads', 'explanation/sample'].map((path) => `POST /v0/dead-letters/${path}`),
    ...['POST /v0/known-causes', 'POST /v0/known-causes/:id/remove'],
    ...['pause', 'resume', 'cancel'].map((change) => `POST /v0/operations/:id/${change}`),
    ...['pause', 'stop', 'resume'].map((change) => `POST /v0/retries/${change}`),
    ...['POST /v0/lanes/:name/pause', 'POST /v0/lanes/:name/resume', 'POST /v0/held-groups/:message_id/release'],
    ...['POST /v0/erasures', 'GET /v0/erasures/:id', 'POST /v0/messages/retry'],
    ...['POST /v0/keyed-schedules/:id/run', 'POST /v0/keyed-schedules/:id/remove'],
    'GET /v0/dead-letters/:message_id/draft',
    ...['POST /v0/messages/:message_id/cancel', 'POST /v0/messages/:message_id/run', 'POST /v0/schedules/:kind/run'],
  ],
};
type Need = keyof typeof ROUTES;

/** This handler decides for itself, once it has looked for the message. */
const DECIDING = ['/v0/messages/:message_id'];
/** The status of a request that got past the guard. It never reaches its handler. */
const ADMITTED = 299;

function statusFor(need: Need, reading: string, role: Role | undefined): number {
  const viewers = ['viewer', 'operator'];
  const allowed = {
    nothing: undefined,
    private: reading === 'private' ? viewers : undefined,
    reading: reading === 'anyone' ? undefined : viewers,
    known: ['customer', 'sender', ...viewers],
    customer: ['customer', ...viewers],
    sender: ['sender', 'operator'],
    viewer: viewers,
    operator: ['operator'],
  }[need];
  return allowed === undefined ? ADMITTED : role === undefined ? 401 : allowed.includes(role) ? ADMITTED : 403;
}

/** Builds a server, and lists all its routes, also the hidden ones. Requests with the header `x-probe` end once they are admitted. */
async function withRoutes<App extends Pick<FastifyInstance, 'ready' | 'close'>>(build: () => Promise<App>) {
  const routes = new Set<string>();
  const watch = (message: unknown) => {
    const { fastify } = message as { fastify: FastifyInstance };
    fastify.addHook('onRoute', ({ method, url }) => {
      for (const one of [method].flat()) routes.add(`${one} ${url}`);
    });
    fastify.addHook('preParsing', ({ headers, routeOptions }, reply, _payload, done) => {
      if (headers['x-probe'] && !DECIDING.includes(routeOptions.url ?? '')) void reply.code(ADMITTED).send();
      else done();
    });
  };
  subscribe('fastify.initialization', watch);
  const app = await build().finally(() => unsubscribe('fastify.initialization', watch));
  onTestFinished(() => app.close());
  await app.ready();
  return { app, routes: [...routes] };
}

async function probe(app: Pick<FastifyInstance, 'inject'>, route: string, request: InjectOptions): Promise<number> {
  const [method, pattern = ''] = route.split(' ') as ['GET', string?];
  const url = pattern.replaceAll(/:\w+|\*/g, randomUUID());
  const { statusCode } = await app.inject({ ...request, method, url, headers: { ...request.headers, 'x-probe': '1' } });
  return DECIDING.includes(pattern) && statusCode === 404 ? ADMITTED : statusCode;
}

const { pool } = await openEndput();
const passwords = createPasswords({ ln: 4, r: 8, p: 1 });
const PASSWORD = 'correct horse battery';
const PROXY = '10.0.0.5';
const tokenFor = (name: string, role: (typeof TOKEN_ROLES)[number], lifetime = 86_400_000) =>
  createToken(pool, { name, role, expiresAt: new Date(Date.now() + lifetime) }, 'test');

const common = { data: Type.Object({}), handle: () => undefined };
const kinds = kindsOf(
  ...demonstration.kinds.values(),
  defineKind({ ...common, name: 'open', http: { path: '/open', role: 'anyone' } }),
  defineKind({ ...common, name: 'closed', http: { path: '/closed', role: 'sender' } }),
  defineKind({ ...common, name: 'hook', http: { path: '/hook', webhook: () => ({}) } }),
);

function openWeb(DESK_READING: string) {
  const { login, trustedProxies, repeats } = readWebConfiguration({
    ...{ DESK_READING, DESK_LOGINS_PER_MINUTE: '1000', DESK_SESSION_TTL: '12h', TRUSTED_PROXIES: `${PROXY},fd00::/8` },
    ...{ SSO_USER_HEADER: 'X-User', SSO_GROUPS_HEADER: 'X-Groups' },
    ...{ SSO_OPERATOR_GROUPS: 'on-call', SSO_VIEWER_GROUPS: 'support, sales' },
  });
  return withRoutes(() =>
    webApp(kinds, {
      ...{ pool, passwords, trustedProxies, repeats, login: { ...login, signingSecret: SIGNING_SECRET } },
      attemptLog: { attemptsOf: () => Promise.resolve([]) },
      tickets: { send: () => undefined },
    }),
  );
}

const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });
const fromProxy = (groups: string, more: object = {}) => ({
  remoteAddress: PROXY,
  headers: { 'x-user': 'operator', 'x-groups': groups, ...more },
});

test('each route of the web process admits only those that it should, whatever DESK_READING is', async () => {
  const callers: [name: string, role: Role | undefined, request: InjectOptions][] = [
    ['nobody', undefined, {}],
    ['an unknown token', undefined, bearer('oit_unknown')],
    ['an expired token', undefined, bearer(await tokenFor('expired', 'operator', -86_400_000))],
    ['a revoked token', undefined, bearer(await tokenFor('revoked', 'operator'))],
    [
      'forged proxy headers',
      undefined,
      { ...fromProxy('on-call', { 'x-forwarded-for': PROXY }), remoteAddress: '10.0.0.6' },
    ],
    ['groups without a user', undefined, { remoteAddress: PROXY, headers: { 'x-groups': 'on-call' } }],
    ['a user of the proxy without a role', 'customer', fromProxy('on-call-2,*')],
    ['a viewer of the proxy', 'viewer', fromProxy('all, sales')],
    ['an operator of the proxy', 'operator', fromProxy('support,on-call', { authorization: 'Bearer an.id.token' })],
  ];
  await revokeToken(pool, 'revoked', 'test');
  for (const role of TOKEN_ROLES) callers.push([`the token of a ${role}`, role, bearer(await tokenFor(role, role))]);
  const passwordHash = await passwords.hash(PASSWORD);
  const { app: first } = await openWeb('private');
  for (const role of USER_ROLES) {
    await inTransaction(pool, (client) => addUser(client, { name: role, role, passwordHash }));
    const login = await first.inject({ method: 'POST', url: '/v0/login', body: { name: role, password: PASSWORD } });
    callers.push([`the session of a ${role}`, role, bearer(login.json<{ token: string }>().token)]);
  }

  const needs = new Map(Object.entries(ROUTES).flatMap(([need, all]) => all.map((route) => [route, need as Need])));
  const wrong: string[] = [];
  for (const reading of ['anyone', 'login', 'private']) {
    const { app, routes } = await openWeb(reading);
    // Add a new route to ROUTES.
    expect(routes.filter((route) => !route.startsWith('HEAD')).sort()).toEqual([...needs.keys()].sort());
    for (const route of routes) {
      const need = needs.get(route.replace('HEAD', 'GET')) ?? 'operator';
      const tries = (route.startsWith('HEAD') ? callers.slice(0, 1) : callers).map(async ([name, role, request]) => {
        const status = await probe(app, route, request);
        if (status !== statusFor(need, reading, role)) wrong.push(`${reading}: ${route} answers ${status} to ${name}`);
      });
      await Promise.all(tries);
    }
  }
  expect(wrong).toEqual([]);
});

test('by default, no answer names a kind or a queue without a login', async () => {
  const own = kindsOf(
    defineKind({ ...common, name: 'payroll', lane: 'payroll', http: { path: '/payroll', role: 'sender' } }),
    defineKind({ ...common, name: 'payroll-hook', http: { path: '/payroll-hook', webhook: github({ secret: 'a' }) } }),
    deadLettersOf('payroll.dlq', { name: 'payroll-letters' }),
  );
  const login = { ...readWebConfiguration({}).login, signingSecret: SIGNING_SECRET };
  const notReady = () => 'the queue payroll.dlq is missing';
  const { app, routes } = await withRoutes(() => webApp(own, { pool, passwords, login, notReady }));
  for (const route of [...routes, 'GET /unknown', 'DELETE /v0/totals'])
    for (const accept of ['text/html', 'application/json']) {
      const [method, pattern = ''] = route.split(' ') as ['GET', string?];
      const url = pattern.replaceAll(/:\w+|\*/g, randomUUID());
      const { body, headers } = await app.inject({
        method,
        url,
        headers: { accept },
        ...(route.startsWith('POST') && { body: {} }),
      });
      expect(body + JSON.stringify(headers), route).not.toContain('payroll');
    }
  expect((await app.inject('/health/ready')).statusCode).toBe(503);
  expect((await app.inject('/v0/totals')).body).toContain('DESK_READING=anyone');
  expect((await app.inject('/metrics')).body).toContain('WEB_METRICS_PORT');

  const viewer = bearer(await tokenFor('curious', 'viewer'));
  for (const url of ['/health/ready', '/docs/json', '/docs/yaml', '/v0/sample'])
    expect((await app.inject({ url, ...viewer })).body, url).toContain('payroll');
});

test('tokens and users of the proxy cannot pose as each other or as local users, and other websites cannot act for them', async () => {
  const { app } = await openWeb('private');
  const token = await tokenFor('ada', 'sender');
  const session = async (request: InjectOptions) =>
    (await app.inject({ url: '/v0/session', ...request })).json<object>();
  expect(await session(bearer(token))).toMatchObject({ name: 'token:ada', role: 'sender', via: 'token' });
  expect(await session(fromProxy('on-call'))).toEqual({ name: 'sso:operator', role: 'operator', via: 'sso' });
  for (const remoteAddress of [`::ffff:${PROXY}`, 'fd00::1'])
    expect(await session({ ...fromProxy('support'), remoteAddress })).toMatchObject({ role: 'viewer' });
  expect(await session(fromProxy('on-call', bearer(token).headers))).toMatchObject({ name: 'token:ada' });

  const post = (url: string, request: InjectOptions) => app.inject({ method: 'POST', url, body: {}, ...request });
  expect((await post('/v0/logout', fromProxy('on-call'))).json()).toMatchObject({ code: 'NO_SESSION' });
  const forged = fromProxy('on-call', { origin: 'https://elsewhere.example' });
  expect((await post('/v0/dead-letters/rebuild', forged)).json()).toMatchObject({ code: 'ORIGIN_REFUSED' });

  const { message_id } = (await post('/closed', bearer(token))).json<{ message_id: string }>();
  const { rows } = await pool.query('select owner from ingestion.messages where message_id = $1', [message_id]);
  expect(rows).toEqual([{ owner: 'token:ada' }]);
  expect((await post('/open', bearer('oit_unknown'))).json()).toMatchObject({ code: 'TOKEN_INVALID' });
});

test('a token is stored as a hash, notes its use, and stops working when it is revoked, also for an open feed', async () => {
  const { app } = await openWeb('private');
  const token = await tokenFor('deploy', 'viewer');
  await expect(tokenFor('Deploy', 'viewer')).rejects.toThrow('There is already a token Deploy');
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  vi.useFakeTimers({ toFake: ['setInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  // This is how a browser sends the token.
  const feed = new WebSocket(`${url.replace('http', 'ws')}/ws`, ['feed', `bearer.${token}`]);
  const closed = once(feed, 'close');
  feed.on('open', () => feed.send(JSON.stringify({ type: 'hello' })));
  await once(feed, 'message');
  const { rows } = await pool.query(`select * from ingestion.api_tokens where name = 'deploy'`);
  expect(rows).toMatchObject([{ last_used_at: expect.any(Date) as Date }]);

  await revokeToken(pool, 'DEPLOY', 'test');
  expect((await app.inject({ url: '/v0/totals', ...bearer(token) })).json()).toMatchObject({ code: 'TOKEN_REVOKED' });
  vi.advanceTimersByTime(LOGIN_CHECK_INTERVAL);
  expect(await closed).toContain(CLOSE_CODES.login_ended);
  await expect(revokeToken(pool, 'deploy', 'test')).rejects.toThrow('There is no token deploy');
  // The name is free after a revocation, and after an expiry.
  await tokenFor('deploy', 'viewer', -86_400_000);
  await tokenFor('deploy', 'viewer');
  const audit = await pool.query(
    `select action, detail from ingestion.audit where detail->>'name' = 'deploy' order by id`,
  );
  expect(audit.rows).toMatchObject(
    ['created', 'revoked', 'created', 'created'].map((what) => ({ action: `token_${what}` })),
  );
  expect(JSON.stringify([rows, audit.rows])).not.toContain(token.slice(4));
});

test.each([
  ['orders', ordersApi({ imports: undefined as never, redis: undefined as never, metrics: undefined as never })],
  ['attached tables', ATTACHED_API],
])('with SOURCE_API_TOKEN, a source of %s answers only health checks and metrics without it', async (_what, api) => {
  const token = 's'.repeat(32);
  const { app, routes } = await withRoutes(() => sourceApi(api, token));
  expect(routes).toContain('POST /v0/process/clear');
  const asBrowser = { headers: { authorization: `Basic ${Buffer.from(`anyone:${token}`).toString('base64')}` } };
  for (const route of routes) {
    const refused = / \/(health\/|metrics)/.test(route) ? ADMITTED : 401;
    const requests = [{}, bearer(`${token}s`), fromProxy('on-call'), bearer(token), asBrowser];
    const statuses = await Promise.all(requests.map((request) => probe(app, route, request)));
    expect(statuses, route).toEqual([refused, refused, refused, ADMITTED, ADMITTED]);
  }
});
