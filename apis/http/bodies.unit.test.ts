import { request as httpRequest, type IncomingMessage } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { createBareServer, portOf } from '../../test/harness/http-server.ts';
import { createBudget } from './budget.ts';

const MB = 1e6;
const textOf = (bytes: number) => Buffer.from(`"${'a'.repeat(bytes - 2)}"`);

/** The route `/held` does not respond before `open` is called. */
async function start() {
  vi.stubEnv('ORDER_INGESTION_MIN_TIMEOUT', '300000');
  const app = await createBareServer({ bodyTimeout: 600_000 });
  const requests: IncomingMessage[] = [];
  const handlers = { running: 0, most: 0 };
  let open: () => void = () => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  app.server.on('request', (request) => requests.push(request));
  app.post('/free', { bodyLimit: 32 * MB }, () => ({}));
  app.post('/held', { bodyLimit: 6 * MB }, async () => {
    handlers.most = Math.max(handlers.most, (handlers.running += 1));
    await opened;
    handlers.running -= 1;
    return {};
  });
  await app.listen({ host: '127.0.0.1', port: 0 });
  onTestFinished(async () => {
    vi.useRealTimers().unstubAllEnvs();
    app.server.closeAllConnections();
    await app.close();
  });
  /** Without `length`, the body is chunked. If it is shorter than that, the request stalls. */
  function send(path: string, body: Buffer, length?: number) {
    const headers = { 'content-type': 'application/json', ...(length && { 'content-length': length }) };
    const request = httpRequest({ host: '127.0.0.1', port: portOf(app), method: 'POST', path, headers });
    request.on('error', () => undefined).write(body);
    if (body.length >= (length ?? 0)) request.end();
    const response = new Promise<IncomingMessage>((resolve) => request.once('response', resolve));
    return { request, response, status: response.then(({ statusCode }) => statusCode) };
  }
  return { send, open, handlers, requests };
}

test.each([5 * MB, undefined])('large bodies wait unread, and small ones pass them (length %s)', async (length) => {
  const { send, open, handlers, requests } = await start();
  const body = textOf(5 * MB);
  const first = send('/held', body, length);
  await eventually(() => expect(handlers.running).toBe(1));
  // Its handler still has the body.
  first.request.destroy();
  const others = Array.from({ length: 10 }, () => send('/held', body, length).status);
  const countRead = () => requests.filter(({ readableEnded }) => readableEnded).length;
  await eventually(() => expect(countRead()).toBeGreaterThanOrEqual(6));
  for (const bytes of [10, 200_000]) expect(await send('/free', textOf(bytes), length && bytes).status).toBe(200);
  expect(countRead()).toBeLessThanOrEqual(9);
  open();
  expect(new Set(await Promise.all(others))).toEqual(new Set([200]));
  expect(handlers.most).toBe(1);
});

test('requests that are invalid, abandoned or stalled give their memory back', async () => {
  const { send, requests } = await start();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  expect(await send('/free', Buffer.alloc(5 * MB, 'x')).status).toBe(400);
  expect(await send('/held', textOf(7 * MB)).status).toBe(413);
  const abandoned = send('/free', textOf(MB), 32 * MB);
  await eventually(() => expect(vi.getTimerCount()).toBe(1));
  abandoned.request.destroy();
  await eventually(() => expect(vi.getTimerCount()).toBe(0));

  const stalled = send('/free', textOf(MB), 32 * MB);
  await eventually(() => expect(vi.getTimerCount()).toBe(1));
  const waiting = send('/free', textOf(5 * MB), 5 * MB);
  await eventually(() => expect(requests[4]?.isPaused()).toBe(true));
  vi.advanceTimersToNextTimer().advanceTimersToNextTimer();
  expect(await stalled.response).toMatchObject({ statusCode: 503, headers: { 'retry-after': '5' } });
  expect(await waiting.status).toBe(200);
});

test('a route that never responds does not block other bodies forever', async () => {
  const { send, handlers } = await start();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true });
  send('/held', textOf(5 * MB));
  await eventually(() => expect(handlers.running).toBe(1));
  vi.runOnlyPendingTimers();
  expect(await send('/free', textOf(5 * MB)).status).toBe(200);
});

test('a request gets 503 if too many wait, or after it has waited too long', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const budget = createBudget(10);
  await budget.reserve(11, 0);
  const waiting = budget.reserve(1, 20 * MB);
  await expect(budget.reserve(1, 20 * MB)).rejects.toMatchObject({ statusCode: 503 });
  vi.runAllTimers();
  await expect(waiting).rejects.toMatchObject({ statusCode: 503 });
});
