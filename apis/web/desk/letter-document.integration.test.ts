import { gzipSync } from 'node:zlib';
import type { Static } from 'typebox';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MAX_SHOWN_BYTES } from '../../../db/destination/dead-letters/dead-letters.ts';
import { dropLetterContent } from '../../../db/destination/dead-letters/letter-content.ts';
import { createWebPool } from '../../../db/destination/pool.ts';
import { inTransaction, type Pool } from '../../../db/pool.ts';
import { insertLetter } from '../../../desk/store/letters.fixture.ts';
import { deadLettersOf } from '../../../index.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { type Kinds, kindsOf } from '../../../messages/message-kind.ts';
import { createEndput, type TestDatabase } from '../../../test/harness/databases.ts';
import { ApiError } from '../../http/errors.ts';
import type { Guard } from '../access/guard.ts';
import { registerDeadLetters } from '../dead-letters/dead-letters.ts';
import type { ExportPage } from '../dead-letters/export.ts';
import type { LetterDetails } from '../dead-letters/letter.ts';
import { openGuard, serve, silent } from '../dead-letters/letters.fixture.ts';

const kind = deadLettersOf('billing.dlq');
const BODY = '{ "amount": 149.90, "iban": "DE02120300000000202051" }';

let database: TestDatabase;
let pool: Pool;
beforeAll(async () => {
  database = await createEndput();
  pool = createWebPool(database.url, { name: 'test', logger: silent });
});
afterAll(async () => {
  await pool.end();
  await database.drop();
});

async function setUp(
  body: Buffer | string,
  { kinds = kindsOf(kind), guard = openGuard }: { kinds?: Kinds; guard?: Guard } = {},
) {
  const { app } = await serve((server) =>
    registerDeadLetters(server, {
      ...{
        kinds,
        lanes: lanesOf(kinds),
        pool,
        deskPool: pool,
        guard,
        logger: silent,
        maxAttempts: 5,
        attemptLogTtl: 600_000,
      },
      attemptLog: { attemptsOf: () => Promise.resolve([]) },
      queues: { readyIn: () => Promise.resolve(0) },
    }),
  );
  const { messageId: id, rawProperties } = await insertLetter(pool, kind, { body, headers: { tenant: 'acme' } });
  const get = (part = '') => app.inject(`/v0/dead-letters/${id}${part}`);
  const exported = async () =>
    (await app.inject(`/v0/dead-letters/export?message_id=${id}`)).json<ExportPage>().dead_letters[0];
  return { app, id, get, exported, size: Buffer.byteLength(body) + rawProperties.length };
}

test('the document of a letter has its data as it was written, and its bytes in Base64', async () => {
  const { id, get, exported, size } = await setUp(BODY);
  const { body: document } = await get('/body');
  expect(document).toContain(`"data":${BODY}`);
  expect(JSON.parse(document)).toMatchObject({
    message_id: id,
    received: { queue: 'billing.dlq', headers: { tenant: 'acme' }, death: { queue: 'billing' }, bytes: btoa(BODY) },
  });
  expect(await exported()).toMatchObject({ body: { text: document }, body_bytes: size });
});

test('an export leaves out a large letter, which can still be downloaded', async () => {
  const body = Buffer.alloc(MAX_SHOWN_BYTES + 1, 0xff);
  const { get, exported, size } = await setUp(body);
  expect(await exported()).toMatchObject({ body: null, body_bytes: size });
  expect((await get('/original')).rawPayload.equals(body)).toBe(true);
});

test('an export splits compressed letters into pages by their unpacked size', async () => {
  const { app } = await setUp(BODY);
  const body = gzipSync(JSON.stringify({ text: 'x'.repeat(900_000) }));
  for (let n = 0; n < 7; n += 1) await insertLetter(pool, kind, { body, error: 'packed' });
  const read = async (query: object) =>
    (await app.inject({ url: '/v0/dead-letters/export', query: { q: 'packed', ...query } })).json<ExportPage>();
  const first = await read({});
  const pages = [first, await read({ after: first.next })];
  expect(pages.map((page) => page.dead_letters.filter((letter) => letter.body).length)).toEqual([5, 2]);
});

test('the details of a large letter have the start of its data and of its bytes', async () => {
  const large = JSON.stringify({ text: 'x'.repeat(1_100_000) });
  const { get } = await setUp(large);
  const { body, received } = (await get()).json<Static<typeof LetterDetails>>();
  expect([body?.cut, body?.text.length, received?.original?.text.length]).toEqual([true, MAX_SHOWN_BYTES, 65_536]);
  expect(received?.original).toMatchObject({ bytes: large.length, cut: true });
});

test('a letter whose content is gone is shown without it', async () => {
  const { id, get, exported } = await setUp(BODY);
  await inTransaction(pool, (client) => dropLetterContent(client, [id]));
  expect((await get()).json()).toMatchObject({ message_id: id, body: null, received: null });
  expect((await get('/body')).json()).toMatchObject({ code: 'BODY_NOT_KEPT' });
  expect(await exported()).toMatchObject({ body: null, body_bytes: null });
});

test('a letter of a kind that this config lacks hides what the other configs hide', async () => {
  const kinds = Object.assign(kindsOf(deadLettersOf('other')), { hiddenByOthers: new Map([[kind.name, ['iban']]]) });
  const { get, exported } = await setUp(BODY, { kinds });
  for (const shown of [(await get()).body, (await get('/body')).body, JSON.stringify(await exported())]) {
    expect(shown).toContain('149.90');
    expect(shown).not.toMatch(/DE02|"original"|\\?"bytes\\?":\\?"/);
  }
  expect((await get('/original')).json()).toMatchObject({ code: 'BODY_HIDDEN' });
});

test.each(['', '/body', '/original'])('the route of a letter "%s" requires a login', async (part) => {
  const refuse = () => Promise.reject(new ApiError(401, 'LOGIN_REQUIRED', 'Log in.'));
  const { get } = await setUp(BODY, { guard: { ...openGuard, requireRole: () => refuse } });
  expect((await get(part)).statusCode).toBe(401);
});
