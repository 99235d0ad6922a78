import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { expectAnswers, wildRequest, type AnyRequest } from '../../test/harness/any-request.ts';
import { queryOnce } from '../../test/harness/databases.ts';
import { logIn } from '../../test/harness/desk-login.ts';
import { documentedRequests, KNOWN, type ApiDocument } from '../../test/harness/documented-requests.ts';
import { bodyOf, insertLetters } from './dead-letters/letters.fixture.ts';
import { startAlone, storeOrders } from './storefront.fixture.ts';

/** Number of generated requests. Set TEST_REQUESTS=5000 for a thorough run. */
const RUNS = Number(process.env.TEST_REQUESTS ?? 300);
const LETTERS = 60;
const STORED = 20;

/** Starts a storefront with stored orders and dead letters, but without a consumer. */
async function startWithLetters() {
  // An erasure by table asks the sources, and answers 503 if one of them does not respond. This one has no tables.
  const source = createServer((_request, response) => response.end('{"rows":[]}')).listen(0, '127.0.0.1');
  await once(source, 'listening');
  onTestFinished(() => void source.close());
  const { port } = source.address() as AddressInfo;
  const { storefront, endput } = await startAlone({ SOURCE_API_URLS: `system_1=http://127.0.0.1:${port}` });
  const sql = <Row extends object>(text: string, values: unknown[] = []) => queryOnce<Row>(endput, text, values);
  const letters: string[] = Array.from({ length: LETTERS }, () => randomUUID());
  // Each dead letter belongs to a different source row, and none of these rows has a stored order.
  const body = (id: string) => ({ ...bodyOf(id), order: { ...bodyOf(id).order, id: 1_000 + letters.indexOf(id) } });
  await insertLetters(sql, letters, { body: (id) => Buffer.from(JSON.stringify(body(id))) });
  const discarded = letters.filter((_, n) => n % 3 === 0);
  await sql(`update messages set state = 'discarded' where message_id = any ($1::uuid[])`, [discarded]);
  await storeOrders(endput, 'a thing', STORED);
  const document = (await (await fetch(`${storefront.url}/docs/json`)).json()) as ApiDocument;
  return { storefront, sql, letters, document };
}

/** Does what a consumer would do if every message failed. */
const KILL = `
  update messages set state = 'dead', attempt = 5, due_at = null, died_at = now(), reason = 'attempts_exhausted',
         error_kind = 'transient', error_message = 'the shop is closed', cause_key = message_id, title = 'a thing'
   where state = 'waiting'`;

/** Generates edits of a dead letter. The API document only says that the body is an object. */
const edit: fc.Arbitrary<AnyRequest> = fc
  .record({
    price: fc.oneof(
      { weight: 3, arbitrary: fc.constant('1.25') },
      fc.constantFrom('-1', 'NaN', '1e9', ''),
      fc.jsonValue({ maxDepth: 1 }),
    ),
    product: fc.oneof(fc.constant('another thing'), fc.string({ unit: 'binary' })),
    cycle: fc.oneof({ weight: 3, arbitrary: fc.nat(2) }, fc.integer()),
    more: fc.oneof({ weight: 3, arbitrary: fc.constant({}) }, fc.object({ maxDepth: 1 })),
  })
  .map(({ price, product, cycle, more }) => {
    const message = bodyOf(KNOWN);
    // An edit has to keep the number of the source row.
    const body = { ...message, order: { ...message.order, id: KNOWN, price, product }, ...more };
    return {
      method: 'POST',
      path: `/v0/dead-letters/${KNOWN}/edit`,
      query: {},
      type: 'application/json',
      body: Buffer.from(JSON.stringify({ body, cycle })),
    };
  });

/** Generated filters rarely select a letter, so these commands make sure that every operation occurs. */
const command: fc.Arbitrary<AnyRequest> = fc
  .constantFrom('redrive', 'discard', 'restore', 'rebuild')
  .map((act) => ({
    method: 'POST',
    path: `/v0/dead-letters/${act}`,
    query: {},
    type: 'application/json',
    body: Buffer.from(
      JSON.stringify({ selection: { message_ids: [KNOWN] }, reason: act === 'discard' ? 'wrong' : undefined }),
    ),
  }));

test('no request makes the storefront fail, and no dead letter is lost', async () => {
  const { storefront, sql, letters, document } = await startWithLetters();
  const operations: string[] = [];
  let { token } = await logIn(storefront);
  let turn = 0;
  const wild = wildRequest([
    '/',
    '/desk',
    '/ws',
    '/ws/frames',
    '/docs',
    '/v0/orders',
    '/v0/dead-letters',
    '/v0/login',
    '/health/ready',
  ]);

  const requests = fc.oneof({ weight: 4, arbitrary: documentedRequests(document) }, edit, command, wild);
  await expectAnswers(storefront.url, requests, {
    numRuns: RUNS,
    wanted: [200, 202, 400, 401, 404, 409],
    isEnough: async () => (await sql('select distinct act from operations')).length === 5,
    headers: () => ({ authorization: `Bearer ${token}` }),
    filledIn: (request) => {
      turn += 1;
      const known = request.path.startsWith('/v0/operations') ? operations : letters;
      const id = known[turn % known.length] ?? randomUUID();
      const fill = (text: string) =>
        text.replaceAll(`"id":"${KNOWN}"`, `"id":${1_000 + letters.indexOf(id)}`).replaceAll(KNOWN, id);
      return {
        ...request,
        path: fill(request.path),
        query: Object.fromEntries(Object.entries(request.query).map(([name, value]) => [name, fill(value)])),
        body: request.body.includes(KNOWN) ? Buffer.from(fill(request.body.toString())) : request.body,
      };
    },
    answered: async (status, text, { path }) => {
      if (status === 202 && text.includes('"kind"')) {
        operations.push((JSON.parse(text) as { id: string }).id);
        // Every redriven message fails again, so that there are always dead letters to select.
        await sql(KILL);
      }
      if (status === 204 && path === '/v0/logout') ({ token } = await logIn(storefront));
    },
  });

  // Leaves out the messages that some of the requests created.
  const left = await sql<{ message_id: string }>(
    `select message_id from messages where state <> 'stored' and source <> 'storefront'`,
  );
  expect(left.map((row) => row.message_id).sort()).toEqual([...letters].sort());
  expect(await sql('select count(*)::int as stored from orders')).toEqual([{ stored: STORED }]);
  expect((await fetch(`${storefront.url}/health/ready`)).status).toBe(200);
});
