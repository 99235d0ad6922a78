import { once } from 'node:events';
import { type IncomingMessage, request as httpRequest, type RequestOptions } from 'node:http';
import { createRequire } from 'node:module';
import { gzipSync } from 'node:zlib';
import { defineConfig, defineKind, type RunningConsumer, startConsumer, startWeb, Type } from 'order-ingestion';
import { github, InvalidSignatureError, isSameSignature, stripe } from 'order-ingestion/webhooks';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createDestination, queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { OPEN_DESK } from '../../test/harness/secret.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { createVhost, installedBroker } from '../../test/harness/vhosts.ts';
import { fromGithub, fromStripe, SECRET, type Signed } from './senders.fixture.ts';

/** The arguments of the handlers, by message ID. */
const handled = new Map<string, { data: unknown; type: string | undefined; headers: unknown }>();
const handle = (data: unknown, context: { messageId: string; type?: string | undefined; headers?: unknown }) =>
  void handled.set(context.messageId, { data, type: context.type, headers: context.headers });

const config = defineConfig({
  kinds: [
    defineKind({ name: 'code', http: { path: '/hooks/github', webhook: github({ secret: SECRET }) }, handle }),
    defineKind({
      name: 'payment',
      data: Type.Object({ cents: Type.Integer() }),
      http: { path: '/hooks/stripe', webhook: stripe({ secret: SECRET }), bodyLimit: 1_000 },
      on: { 'charge.failed': handle, 'invoice.paid': handle },
    }),
    defineKind({
      name: 'sms',
      hide: ['x-customer', 'headers.x-city'],
      http: {
        path: '/hooks/sms',
        webhook: ({ headers, query, form }) => {
          if (query.has('challenge')) return new Response(query.get('challenge'));
          if (query.has('bug'))
            throw Object.assign(new Error(`a bug for ${headers['x-customer'] ?? ''}`), { statusCode: 401 });
          if (!isSameSignature(headers['x-token'], SECRET)) throw new InvalidSignatureError();
          return { key: String(form()?.id), response: new Response('<Response/>') };
        },
      },
      handle,
    }),
    defineKind({ name: 'note', data: Type.Object({}), http: { path: '/notes', role: 'anyone' }, handle }),
  ],
  settings: { WEB_HTTP_PORT: 0, INTAKE_PORT: 0, SWEEP_INTERVAL: '500ms' },
});

const { logger, lines, warnings } = recordingLogger();
let database: Awaited<ReturnType<typeof createDestination>>;
let vhost: Awaited<ReturnType<typeof createVhost>>;
let consumer: RunningConsumer;
let web: Awaited<ReturnType<typeof startWeb>>;

const envOf = () => ({
  ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url },
  ...{ ...OPEN_DESK, STOP_TIMEOUT: '60s' },
});
beforeAll(async () => {
  [database, vhost] = await Promise.all([createDestination(), createVhost(installedBroker())]);
  consumer = await startConsumer(config, { env: envOf(), logger });
  web = await startWeb(config, { env: envOf(), logger });
});
afterAll(async () => {
  await Promise.all([web.stop(), consumer.stop()]);
  await Promise.all([vhost.delete(), database.drop()]);
});

const intake = (path: string, { intake } = web) => `${intake?.url ?? ''}${path}`;

async function post(path: string, { body, headers }: Signed, to = web) {
  const response = await fetch(intake(path, to), { method: 'POST', body, headers });
  return { ...((await response.json()) as { status?: string; message_id: string }), code: response.status };
}

/** Unlike `fetch`, it can set the host, and leave a body unfinished. */
async function statusOf(path: string, options: RequestOptions, body: string, isFinished = true) {
  const request = httpRequest(intake(path), { method: 'POST', ...options });
  request.write(body);
  if (isFinished) request.end();
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  request.destroy();
  return response.statusCode;
}

const countOf = async (kind: string) =>
  (await queryOnce(database.url, 'select from ingestion.messages where kind = $1', [kind])).length;
const paid = (id: string, cents: unknown = 1) => JSON.stringify({ id, type: 'invoice.paid', cents });

test("each of GitHub's examples, and a push of 5 MB, is handled once if it is sent twice", async () => {
  const all = createRequire(import.meta.url)('@octokit/webhooks-examples') as { name: string; examples: object[] }[];
  const events = [
    ...all.flatMap(({ name, examples }) => examples.map((data) => ({ name, data }))),
    { name: 'push', data: { commits: 'é'.repeat(2_500_000) } },
  ];
  const ids: string[] = [];
  for (let from = 0; from < events.length; from += 20) {
    const sending = events.slice(from, from + 20).map(async ({ name, data }) => {
      const request = await fromGithub(JSON.stringify(data), { event: name });
      const [first, second] = await Promise.all([post('/hooks/github', request), post('/hooks/github', request)]);
      expect([first.code, second.code]).toEqual([200, 200]);
      expect([first.status, second.status].sort()).toEqual(['accepted', 'duplicate']);
      return first.message_id;
    });
    ids.push(...(await Promise.all(sending)));
  }
  await eventually(() => expect(ids.filter((id) => !handled.has(id))).toEqual([]));
  expect(ids.map((id) => handled.get(id))).toMatchObject(
    events.map(({ name, data }) => ({ data, type: name, headers: { 'x-github-event': name } })),
  );
  expect(await countOf('code')).toBe(events.length);
});

test('signed events are accepted with any content, and other requests store nothing', async () => {
  const before = await countOf('payment');
  const good = fromStripe(paid('evt_1'));
  const refused = [{ ...good, body: paid('evt_2') }, { ...good, headers: {} }, fromStripe(good.body, { age: 400 })];
  for (const request of refused) expect(await post('/hooks/stripe', request)).toMatchObject({ code: 401 });
  expect(await post('/hooks/stripe', fromStripe('{"id":"evt_3","type":"other"}'))).toEqual({
    code: 200,
    status: 'ignored',
  });
  expect(await countOf('payment')).toBe(before);

  const headers = { ...good.headers, host: 'hooks.example', origin: 'https://sender.example' };
  expect(await statusOf('/hooks/stripe', { headers }, good.body)).toBe(200);
  const repeated = await post('/hooks/stripe', fromStripe(paid('evt_1', 2)));
  expect(repeated).toMatchObject({ code: 200, status: 'duplicate' });
  await eventually(() => expect(handled.get(repeated.message_id)?.data).toMatchObject({ cents: 1 }));

  for (const body of [paid('evt_4', 'many'), '{"id":']) {
    const { message_id } = await post('/hooks/stripe', fromStripe(body));
    const sql = 'select state, reason, source from ingestion.messages where message_id = $1';
    await eventually(async () =>
      expect(await queryOnce(database.url, sql, [message_id])).toEqual([
        { state: 'dead', reason: 'invalid_message', source: 'webhook:payment' },
      ]),
    );
  }
});

test('the first event of an ignored type is logged with the nearest name, and the balance counts all', async () => {
  for (const id of ['a', 'b']) await post('/hooks/stripe', fromStripe(JSON.stringify({ id, type: 'invoice.payed' })));
  expect(warnings().filter((line) => line.includes('invoice.payed'))).toEqual([
    expect.stringMatching(/is invoice.paid/),
  ]);
  await eventually(async () =>
    expect(await (await fetch(`${web.url}/v0/balance`)).text()).toContain('{"type":"invoice.payed","events":2}'),
  );
});

test('a body beyond the limit is refused before it has arrived, logged and counted', async () => {
  expect(await statusOf('/hooks/stripe', { headers: { 'content-length': 1_001 } }, 'x', false)).toBe(413);
  expect(await statusOf('/hooks/stripe', {}, 'x'.repeat(1_001), false)).toBe(413);
  expect(warnings().filter((line) => line.includes('more than 1000 bytes'))).toHaveLength(2);
  const metrics = await (await fetch(`${web.url}/metrics`)).text();
  expect(metrics).toMatch(/^storefront_webhooks_refused_total\{kind="payment",why="too_large".*\} 2$/m);
});

test('deep, compressed and oversized requests get a response that names the limit', async () => {
  const answerTo = async (url: string, body: string | Buffer, more = {}) => {
    const response = await fetch(url, {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/json', ...more },
    });
    return `${response.status} ${await response.text()}`;
  };
  const ordinary = [`${web.url}/notes`, `${web.url}/v0/login`];
  for (const url of ordinary)
    expect(await answerTo(url, `{"a":${'['.repeat(10_000)}${']'.repeat(10_000)}}`)).toMatch(/^400 .*deeper than 500/);
  for (const url of [...ordinary, intake('/hooks/github')]) {
    for (const size of [17_000, 500_000])
      expect(await answerTo(url, '{}', { cookie: 'a'.repeat(size) })).toMatch(/^431 .*16 KiB/);
    for (const body of [gzipSync(Buffer.alloc(1e6)), gzipSync('{}').subarray(0, 15)])
      expect(await answerTo(url, body, { 'content-encoding': 'gzip' })).toMatch(/^415 .*compressed/);
  }
});

test('your own hook answers handshakes, refuses requests and takes forms, and its bug is not a wrong signature', async () => {
  const answerTo = async (query: string, init?: RequestInit) => {
    const response = await fetch(intake(`/hooks/sms${query}`), init);
    return response.ok ? response.text() : response.status;
  };
  const form = { method: 'POST', body: new URLSearchParams({ id: '1', text: 'Olá' }) };
  const headers = { 'x-token': SECRET };
  expect(await answerTo('?challenge=abc')).toBe('abc');
  expect(await answerTo('', form)).toBe(401);
  expect(await answerTo('?bug', { ...form, headers })).toBe(500);
  expect(await answerTo('', { headers })).toBe(405);
  expect(await countOf('sms')).toBe(0);
  expect(await answerTo('', { ...form, headers })).toBe('<Response/>');
  await eventually(() =>
    expect([...handled.values()].map(({ data }) => data)).toContainEqual({ id: '1', text: 'Olá' }),
  );
  expect(JSON.stringify([...handled.values()].map(({ headers }) => headers))).not.toContain(SECRET);
});

test('the log of a refused request leaves out the headers that its kind hides', async () => {
  const headers = { 'x-customer': 'Ida Marsh', 'x-city': 'Lisbon', 'x-note': 'for Ida Marsh', 'x-delivery': 'd-17' };
  expect(await statusOf('/hooks/sms', { headers }, '{}')).toBe(401);
  expect(await statusOf('/hooks/sms?bug', { headers }, '{}')).toBe(500);
  expect(JSON.stringify(lines)).toMatch(/d-17.*a bug for \[hidden\]/);
  expect(JSON.stringify(lines)).not.toMatch(/Marsh|Lisbon/);
});

test('the intake port serves only webhooks and health checks, and the main port documents them', async () => {
  const { paths } = (await (await fetch(`${web.url}/docs/json`)).json()) as { paths: Record<string, object> };
  expect(paths['/hooks/stripe']).toMatchObject({ post: { tags: ['webhooks'] } });
  const hidden = ['/', '/kind', '/desk', '/ws', '/docs', '/docs/json', '/lit-html/lit-html.js', ...Object.keys(paths)];
  for (const path of hidden.filter((path) => !/^\/(hooks|health)\//.test(path)))
    for (const method of ['GET', 'POST'])
      expect(await (await fetch(intake(path), { method })).text(), path).toContain('only accepts webhooks');
  const upgrade = { connection: 'upgrade', upgrade: 'websocket' };
  expect(await statusOf('/ws', { method: 'GET', headers: upgrade }, '')).toBe(404);
  expect(await (await fetch(intake('/health/ready'))).json()).toEqual({ status: 'ready' });
});

test('a web process that starts without the broker accepts events, and answers 503 without the destination', async () => {
  const portOf = (url: string) => Number(new URL(url).port);
  const [toBroker, toDatabase] = await Promise.all([
    startTcpProxy(portOf(vhost.url)),
    startTcpProxy(portOf(database.url)),
  ]);
  await toBroker.close();
  const urls = {
    RABBITMQ_URL: through(toBroker, vhost.url),
    DESTINATION_DATABASE_URL: through(toDatabase, database.url),
  };
  const alone = await startWeb(config, { env: { ...envOf(), ...urls, STOP_TIMEOUT: '8s' }, logger });
  onTestFinished(() => alone.stop().catch(() => undefined));

  const accepted = await post('/hooks/stripe', fromStripe(paid('evt_5')), alone);
  expect(accepted).toMatchObject({ code: 200, status: 'accepted' });
  // The sweeper replaces the lost ticket once the message is overdue.
  const backdate = `update ingestion.messages set due_at = due_at - interval '1 hour' where message_id = $1`;
  await queryOnce(database.url, backdate, [accepted.message_id]);
  await eventually(() => expect(handled.has(accepted.message_id)).toBe(true));
  await toDatabase.close();
  expect(await post('/hooks/stripe', fromStripe(paid('evt_6')), alone)).toMatchObject({ code: 503 });
});

test.each([
  [{ path: '/hooks/a', webhook: stripe({ secret: undefined }) }, 'kind "a": stripe(): the secret is missing'],
  [{ path: '/hooks/a', webhook: undefined as never }, 'http.webhook must be a sender'],
  [{ path: '/metrics/', webhook: stripe({ secret: SECRET }) }, 'already serves /metrics/'],
])('the web process does not start with a mistake in a webhook (%#)', async (http, fault) => {
  const mistaken = defineConfig({ kinds: [defineKind({ name: 'a', http, handle })], settings: { WEB_HTTP_PORT: 0 } });
  await expect(startWeb(mistaken, { env: envOf(), logger })).rejects.toThrow(fault);
});
