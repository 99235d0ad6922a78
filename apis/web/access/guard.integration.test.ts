import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { registerCommands } from '../dead-letters/commands.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { registerOperations } from '../dead-letters/operations.ts';
import { registerLanes } from '../lanes/lanes.ts';
import { createSchedulerCounter } from '../scheduler/counts.ts';
import { createDesk } from './desk.fixture.ts';

const HOST = 'localhost:8000';
const OWN_SESSION = new Set(['/v0/session/renew', '/v0/logout']);

/** Lists every route that changes something at the desk, from the API document. Login and sign-up are left out. */
async function createGuarded() {
  const desk = await createDesk({}, (app, services) => {
    registerCommands(app, services);
    registerOperations(app, services);
    const queues = { readyIn: () => Promise.resolve(0), inFlightOf: () => Promise.resolve(0) };
    registerLanes(app, {
      ...services,
      lanes: lanesOf(services.kinds),
      queues,
      readSchedulerCounts: createSchedulerCounter(services.pool),
    });
  });
  await desk.app.ready();
  const { paths = {} } = desk.app.swagger() as { paths?: Record<string, object> };
  const urls = Object.entries(paths)
    .filter(
      ([path, methods]) => 'post' in methods && path.startsWith('/v0/') && !['/v0/login', '/v0/sign-up'].includes(path),
    )
    .map(([path]) => path.replace(/\{\w+\}/, randomUUID()));
  const count = async () => {
    const [row] = await desk.endput<{ n: number }>('select count(*)::int as n from operations');
    return row?.n;
  };
  return { ...desk, urls, count };
}

test('only an operator can change something at the desk, and never from a page of another origin', async () => {
  const { app, urls, logIn, count } = await createGuarded();
  expect(urls).toHaveLength(14);
  const viewer = await logIn('viewer');
  const customer = await logIn('customer');
  const operator = await logIn('operator');
  const json = { host: HOST, 'content-type': 'application/json' };
  const ask = async (url: string, headers: Record<string, string>, payload: string) => {
    const answer = await app.inject({ method: 'POST', url, headers: { ...json, ...headers }, payload });
    return [answer.statusCode, answer.json<{ code: string }>().code];
  };
  const token = { authorization: `Bearer ${operator.token}` };
  const outcomes: Record<string, unknown> = {};
  for (const url of urls) {
    outcomes[url] = {
      // The body of an anonymous request is not even parsed.
      nobody: await ask(url, {}, '{"not": JSON'),
      large: await ask(url, {}, `{"text": "${'x'.repeat(2_000_000)}"}`),
      forged: await ask(url, { authorization: 'Bearer a.b.c' }, '{}'),
      cookie: await ask(url, { cookie: `desk_session=${operator.token}; x-desk-token=${operator.token}` }, '{}'),
      otherOrigin: await ask(url, { ...token, origin: 'https://elsewhere.example' }, '{}'),
      ...(!OWN_SESSION.has(url) && {
        viewer: await ask(url, { authorization: `Bearer ${viewer.token}` }, '{"a'),
        customer: await ask(url, { authorization: `Bearer ${customer.token}` }, '{"a'),
      }),
    };
  }
  for (const url of urls) {
    expect(outcomes[url], url).toEqual({
      nobody: [401, 'NOT_LOGGED_IN'],
      large: [401, 'NOT_LOGGED_IN'],
      forged: [401, 'TOKEN_INVALID'],
      cookie: [401, 'NOT_LOGGED_IN'],
      otherOrigin: [403, 'ORIGIN_REFUSED'],
      ...(!OWN_SESSION.has(url) && { viewer: [403, 'ROLE_REFUSED'], customer: [403, 'ROLE_REFUSED'] }),
    });
  }
  expect(await count()).toBe(0);
  // With an operator's token the request reaches its route, which rejects the body.
  const orders = urls.filter((url) => url.startsWith('/v0/dead-letters/') && !url.endsWith('/rebuild'));
  for (const url of orders) expect((await ask(url, token, '{"not": JSON'))[0], url).toBe(400);
});
