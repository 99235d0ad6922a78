import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { type Counts, judgeBalance } from '../../apis/web/balance/verdict.ts';
import { askBalance, verdictOf } from './balance.ts';
import { EXIT } from './client.ts';

const source = {
  ...{ source: 'system_1', reachable: true, running: false, rows: 1200, unpublished: 0, in_flight: 0, stored: 1000 },
  ...{ dead: 150, discarded: 50, difference: 0 },
};
const balanced: Counts = {
  as_of: '2026-12-01T00:00:00.000Z',
  quiet: true,
  balanced: true,
  sources: [source],
  unknown: { dead: 2, discarded: 1 },
  queues: { primary_queue: 0, in_hand: 0, dlq_queue: 152, retries: 0 },
};
const judged = { ...balanced, verdict: judgeBalance(balanced) };
const open = { ...balanced, quiet: false, balanced: null, sources: [{ ...source, difference: null }] };

test.each<[string, Counts, keyof typeof EXIT, RegExp]>([
  ['balanced books', balanced, 'ok', /^Balanced/],
  [
    'a stopped table, although messages are in flight',
    {
      ...{ ...open, balanced: false },
      sources: [{ ...source, difference: null, stopped: [{ table: 'users', problem: 'column', reason: 'Add fax' }] }],
    },
    'wrong',
    /NOT BALANCED.*\nsystem_1: users is stopped. Add fax/,
  ],
  [
    'a row that is missing',
    { ...balanced, balanced: false, sources: [{ ...source, difference: 3, in_flight: 3 }] },
    'wrong',
    /NOT BALANCED.*\n.*3 rows .*\/v0\/balance\/system_1\/unaccounted/,
  ],
  [
    'lost messages of an outbox',
    { ...balanced, balanced: false, sources: [{ ...source, difference: 3, sent: 1200 }] },
    'wrong',
    /3 messages of ingestion.send (?!.*GET).*send them again.*write-off system_1 3/,
  ],
  [
    'a loss in a source with a table and an outbox',
    {
      ...balanced,
      balanced: false,
      sources: [
        { ...source, difference: 3, sent: 9, verified: [{ table: 'users', kind: 'user', at: null, result: null }] },
      ],
    },
    'wrong',
    /process\/clear.*remain are messages of ingestion.send/,
  ],
  [
    'a settled row that is missing in its source',
    { ...balanced, balanced: false, sources: [{ ...source, difference: -1, in_flight: -1 }] },
    'wrong',
    /1 more messages are settled/,
  ],
  [
    'a changed row that nobody publishes',
    { ...balanced, balanced: false, sources: [{ ...source, changed: 2 }] },
    'wrong',
    /2 rows have changed.*\/v0\/process\/run/,
  ],
  [
    'a difference while another source is unavailable',
    {
      ...balanced,
      balanced: null,
      sources: [
        { ...source, difference: 3 },
        { ...source, reachable: false, difference: null },
      ],
    },
    'wrong',
    /3 rows/,
  ],
  [
    'an unavailable source',
    { ...balanced, balanced: null, sources: [{ ...source, reachable: false, difference: null }] },
    'failed',
    /cannot reach the API of system_1/,
  ],
  [
    'a project with only publishers',
    { ...balanced, balanced: null, sources: [{ ...source, has_api: false, reachable: false, difference: null }] },
    'ok',
    /nothing to compare/,
  ],
  ['a run', { ...open, sources: [{ ...source, running: true }] }, 'inProgress', /a run of system_1/],
  [
    'a queue that is not empty',
    { ...open, queues: { ...open.queues, primary_queue: 7 } },
    'inProgress',
    /7 messages in the queues/,
  ],
  [
    'unacknowledged messages',
    { ...open, queues: { ...open.queues, in_hand: 5 } },
    'inProgress',
    /5 unacknowledged messages/,
  ],
  ['retries', { ...open, queues: { ...open.queues, retries: 4 } }, 'inProgress', /4 messages are waiting/],
  ['no broker', { ...open, queues: { ...open.queues, primary_queue: null } }, 'inProgress', /cannot reach the broker/],
  ['a recent change', open, 'inProgress', /numbers are still changing/],
])('%s has its own exit code and message', (_, answer, code, text) => {
  const verdict = verdictOf({ verdict: judgeBalance(answer) });
  expect(verdict.code).toBe(EXIT[code]);
  expect(verdict.text).toMatch(text);
});

test('reads the balance from the given storefront and prints a table', async () => {
  const server = createServer((request, response) => {
    response.statusCode = request.url === '/v0/balance' ? 200 : 404;
    response.end(JSON.stringify(judged));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}`;
  const asked = await askBalance({}, url);
  expect(asked.code).toBe(0);
  expect(await askBalance({ INGESTION_URL: url })).toEqual(asked);
  expect(await askBalance({ WEB_PORT: String(port) })).toEqual(asked);
  expect(asked.text.split('\n').slice(0, 2)).toEqual([
    'source     rows   unpublished   in flight   stored   dead   discarded   difference',
    'system_1   1200             0           0     1000    150          50            0',
  ]);
  server.close();
  server.closeAllConnections();
  expect(await askBalance({ INGESTION_URL: url })).toEqual({
    code: EXIT.failed,
    text: expect.stringMatching(/^Reading the balance failed.* cannot be reached: \w+.*\nStart the system/) as string,
  });
});

test('logs in with the credentials in the environment if the storefront requires it, or asks for them', async () => {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      asked.push(`${request.method ?? ''} ${request.url ?? ''} ${JSON.stringify(body)}`);
      if (request.url === '/v0/login') {
        const isRight = JSON.stringify(body) === '{"name":"viewer","password":"right"}';
        response.statusCode = isRight ? 200 : 401;
        response.end(JSON.stringify(isRight ? { token: 'abc' } : { code: 'LOGIN_REFUSED' }));
      } else {
        response.statusCode = request.headers.authorization === 'Bearer abc' ? 200 : 401;
        response.end(JSON.stringify(response.statusCode === 200 ? judged : { code: 'NOT_LOGGED_IN' }));
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { INGESTION_URL: url, DESK_OPERATOR_NAME: 'viewer' };
  expect((await askBalance({ ...env, DESK_OPERATOR_PASSWORD: 'right' })).code).toBe(0);
  expect(asked.map((one) => one.slice(0, 16))).toEqual(['GET /v0/balance ', 'POST /v0/login {', 'GET /v0/balance ']);
  const refused = await askBalance({ ...env, DESK_OPERATOR_PASSWORD: 'wrong' });
  expect(refused.code).toBe(EXIT.failed);
  expect(refused.text).toMatch(/The login as viewer failed. Check DESK_OPERATOR_PASSWORD/);
  expect(refused.text).not.toContain('wrong');
  const without = await askBalance({ INGESTION_URL: url });
  expect(without.code).toBe(EXIT.failed);
  expect(without.text).toMatch(/requires a login. Set INGESTION_TOKEN/);
  server.close();
  server.closeAllConnections();
});

/** Reads the JSON body of a request; undefined if it has none. */
async function json(request: IncomingMessage): Promise<unknown> {
  const chunks = await request.toArray();
  return chunks.length === 0 ? undefined : JSON.parse(Buffer.concat(chunks as Buffer[]).toString());
}
