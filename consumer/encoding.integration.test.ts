import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { afterAll, expect, test } from 'vitest';
import { createDecide } from './pipeline/outcome.ts';
import { settleAttempts } from './pipeline/settle.ts';
import { escapeUnicode } from '../messages/failure.ts';
import { kindsOf } from '../messages/message-kind.ts';
import { type Attempt, type Message, messageAfter } from '../messages/message.ts';
import { order } from '../plugins/orders/kind.ts';
import { recordOf } from '../messages/record.ts';
import { retryPolicyOf } from '../messages/retries.ts';
import { postgresUrl } from '../test/harness/context.ts';
import { queryOnce } from '../test/harness/databases.ts';
import { dead, NO_STORES, stored } from '../test/harness/settlements.ts';
import { createPostgresAttemptLog } from '../db/attempt-log/postgres.ts';
import { insertAllWaiting } from '../db/destination/messages/accept.ts';
import { expectCrash } from '../db/destination/messages/crashes.ts';
import { readLetterDetails } from '../db/destination/dead-letters/dead-letters.ts';
import { readMessages } from '../db/destination/messages/messages.ts';
import { createDestinationPool } from '../db/destination/pool.ts';
import { prepareDestination } from '../db/destination/prepare.ts';
import { beginVersions } from '../db/destination/messages/versions.ts';

const logger = pino({ level: 'silent' });
const kinds = kindsOf(order);
const name = `latin_${randomUUID().replaceAll('-', '')}`;
await queryOnce(postgresUrl(), `create database ${name} encoding 'LATIN1' locale 'C' template template0`);
const url = Object.assign(new URL(postgresUrl()), { pathname: `/${name}` }).toString();
await prepareDestination(url, kinds, logger);
const pool = createDestinationPool(url, { name: 'test', logger });
afterAll(async () => {
  await pool.end();
  await queryOnce(postgresUrl(), `drop database ${name} with (force)`);
});

const decide = createDecide(kinds, () => retryPolicyOf(5, '10s'));
const settle = (...attempts: Attempt[]) =>
  settleAttempts(attempts, { pool, hold: (operation) => operation(), decide, stores: NO_STORES });
const KEY = '{"name":"日本"}';
const withKey = (message: Message, number = 1): Message => ({
  ...message,
  version: { number, digest: undefined, key: KEY },
});

test('a character that the destination lacks makes one dead letter, and the other messages keep their texts', async () => {
  const body = Buffer.from('{"order":{"product":"Tea 🍵"}}');
  const refused = stored({ source: 'café', order: { product: 'Tea 🍵' }, body });
  const keyed = stored({ order: { product: 'Café' } });
  expect(await settle(refused, { ...keyed, message: withKey(keyed.message) })).toHaveLength(2);
  expect(await readLetterDetails(pool, refused.messageId)).toMatchObject({
    ...{ reason: 'refused_by_endput', source: 'café', title: 'Tea \\ud83c\\udf75' },
    error: { message: expect.stringContaining('LATIN1') as string },
  });
  expect((await pool.query('select product from orders')).rows).toEqual([{ product: 'Café' }]);

  const [thrown, other] = [dead({ why: 'no €', source: '日本' }), dead({ why: 'no café' })];
  Object.assign(thrown.outcome.error ?? {}, { stack: 'Error: no €\n    at handle' });
  expect(await settle(thrown, other)).toHaveLength(2);
  expect(await readLetterDetails(pool, thrown.messageId)).toMatchObject({
    ...{ source: escapeUnicode('日本'), error: { message: 'no \\u20ac' } },
    errorStack: 'Error: no \\u20ac\n    at handle',
  });
  expect(await readLetterDetails(pool, other.messageId)).toMatchObject({ error: { message: 'no café' } });
});

test('a message with such a key can wait, be a suspect, and get a newer version', async () => {
  const [waiting, suspect] = [withKey(stored().message), withKey(stored().message)];
  expect(await insertAllWaiting(pool, [waiting, stored().message])).toHaveLength(2);
  expect(await expectCrash(pool, suspect)).toBe(0);
  const read = async () => [...(await readMessages(pool, [waiting.messageId])).values()];
  await beginVersions(
    pool,
    (await read()).map((row) => ({ row, arrived: withKey(waiting, 2) })),
  );
  expect(await read()).toMatchObject([{ cycle: 1, version: { number: 2, key: escapeUnicode(KEY) } }]);
});

test('the attempt log keeps such a record as it is', async () => {
  const log = createPostgresAttemptLog(url, 600_000, logger);
  await log.prepare();
  const letter = dead({ why: 'no €' });
  expect(await log.write([recordOf(messageAfter(letter), 5, { title: '🍵' }, 1)])).toEqual([]);
  expect(await log.attemptsOf(letter.messageId)).toMatchObject([{ title: '🍵', error: { message: 'no €' } }]);
  await log.close();
});

test('a result with such a character is marked, and its message is stored', async () => {
  const attempts = ['"café"', '"🍵"'].map((json) => {
    const attempt = stored();
    Object.assign(attempt.outcome, { keptResult: { json } });
    return attempt;
  });
  await settle(...attempts);
  const text = 'select state, result, result_not_kept from ingestion.jobs where id = any ($1) order by 3';
  expect((await pool.query(text, [attempts.map(({ messageId }) => messageId)])).rows).toEqual([
    { state: 'stored', result: null, result_not_kept: 'unwritable' },
    { state: 'stored', result: 'café', result_not_kept: null },
  ]);
});
