import { readFile } from 'node:fs/promises';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { pino } from 'pino';
import { Webhook } from 'standardwebhooks';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type Channel, configureChannels, slack, webhook } from '../../../messages/channels.ts';
import { leaseNotification, readChannels } from '../../../db/destination/notifications/outbox.ts';
import { createCountingPool } from '../../../db/destination/pool.ts';
import { type Pool, type PoolClient, rowsOf, withClient } from '../../../db/pool.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { addressOf } from '../../../runtime/lifecycle.ts';
import { createMetricsRegistry } from '../../../runtime/meters.ts';
import { createEndput, type TestDatabase } from '../../../test/harness/databases.ts';
import { createWebMetrics } from '../metrics.ts';
import { deliverNext } from './deliver.ts';
import { planNotifications } from './plan.ts';
import type { HealthCheck, StoredProblem } from './select.ts';
import type { Notification } from './decide.ts';

const SECRET = `whsec_${Buffer.from('a secret for this test').toString('base64')}`;
const kinds = kindsOf(order);
const logger = pino({ level: 'silent' });
const healthy: HealthCheck = { found: [], absenceOf: () => 'over' };

let database: TestDatabase;
let pool: Pool;
beforeAll(async () => {
  database = await createEndput();
  pool = createCountingPool(database.url, { name: 'test', logger, max: 5 });
});
beforeEach(async () => {
  await pool.query('delete from ingestion.messages; delete from ingestion.notification_channels');
});
afterAll(async () => {
  await pool.end();
  await database.drop();
});

/** `cause` is an SQL expression of `n`, the number of the letter. */
const die = (client: Pool | PoolClient, count: number, { kind = 'order', cause = '1', error = 'no luck' } = {}) =>
  client.query(
    `insert into ingestion.messages (message_id, kind, source, state, died_at, reason, error_kind, error_message, cause_key, title)
     select gen_random_uuid(), $2, 'shop', 'dead', now(), 'attempts_exhausted', 'transient', $3, md5((${cause})::text)::uuid, $3
       from generate_series(1, $1::int) n`,
    [count, kind, error],
  );
/** Nothing is gathered, so each check reports what has changed. */
const check = (name: string, only?: string[], problems: StoredProblem[] = []) =>
  planNotifications(
    { pool, kinds },
    { name, kinds: only },
    { ...healthy, found: problems.map((problem) => ({ problem })) },
    { every: 0, quiet: 0, gather: 0, steady: 0, interval: 0 },
  );
async function takeOutbox(): Promise<Notification[]> {
  const sql =
    'with taken as (delete from ingestion.notifications returning *) select content from taken order by place';
  return (await rowsOf<{ content: Notification }>(pool, sql)).map(({ content }) => content);
}
const endWait = () => pool.query(`update ingestion.notification_channels set not_before = '-infinity'`);

/** Starts a receiver that gives these responses, and then 200. */
async function receive(
  create: (url: string) => Channel,
  responses: [number, Record<string, string>?][] = [],
  health = healthy,
) {
  const requests: { url: string | undefined; headers: Record<string, string>; body: string }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push({ url: request.url, headers: request.headers as Record<string, string>, body });
      const [status, headers] = responses.shift() ?? [200];
      response.writeHead(status, { ...headers, connection: 'close' }).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const channels = configureChannels([create(`${addressOf(server).url}/hunter2`)]);
  const context = {
    ...{ pool, kinds, logger, stop: new AbortController().signal },
    metrics: createWebMetrics(createMetricsRegistry({}, { isEmbedded: true }), kinds),
    checkHealth: () => Promise.resolve(health),
    deskUrl: () => 'https://ops.example.com/ingestion',
  };
  return { requests, deliver: () => Promise.all(channels.map((channel) => deliverNext(context, channel))) };
}

test('several processes send one signed digest with counts, an example and a link, and then its end', async () => {
  const { requests, deliver } = await receive((url) => webhook(url, { secret: SECRET }));
  await die(pool, 500);
  await die(pool, 20, { kind: 'mail' });
  await Promise.all([check('webhook'), check('webhook'), check('webhook')]);
  await Promise.all([deliver(), deliver(), deliver()]);
  await pool.query(`update ingestion.messages set state = 'discarded'`);
  await check('webhook');
  await endWait();
  await deliver();

  const key = 'c4ca4238-a0b9-2382-0dcc-509a6f75849b';
  const digest = {
    count: 520,
    new: 520,
    by_kind: [
      { kind: 'order', count: 500 },
      { kind: 'mail', count: 20 },
    ],
    example: { error: 'no luck' },
    url: `https://ops.example.com/ingestion/desk?cause_key=${key}#groups`,
    command: `npx order-ingestion dead-letters list --cause ${key}`,
  };
  expect(requests.map(({ body, headers }) => new Webhook(SECRET).verify(body, headers))).toMatchObject([
    { type: 'dead_letters.open', data: { title: '520 dead letters of 2 kinds', troubles: [digest] } },
    { type: 'dead_letters.over', data: { troubles: [{ cause_key: key }] } },
  ]);
});

test('a death counts if it is committed after a later one, or if it replaces a letter between two checks', async () => {
  await withClient(pool, async (slow) => {
    await slow.query('begin; set local idle_in_transaction_session_timeout to 0');
    await die(slow, 2);
    await die(pool, 5);
    await check('slack');
    await slow.query('commit');
  });
  await check('slack');
  await check('slack');
  await pool.query('update ingestion.messages set died_at = now(), cycle = 1');
  await check('slack');
  expect((await takeOutbox()).map(({ letters }) => letters)).toEqual([5, 2, 7]);
});

test('the letters of a refused redrive are not announced as new, and do not hide a new death', async () => {
  await die(pool, 6);
  await check('slack');
  await pool.query(
    `with taken as (update ingestion.messages set state = 'waiting', cycle = 1, died_at = null, due_at = now() returning message_id)
     insert into ingestion.acts (operation, message_id, cycle, attempt) select gen_random_uuid(), message_id, 0, 0 from taken`,
  );
  const timing = { every: 0, quiet: 0, gather: 0, steady: 60_000, interval: 0 };
  await planNotifications({ pool, kinds }, { name: 'slack', kinds: undefined }, healthy, timing);
  await pool.query(
    `with returned as (update ingestion.messages set state = 'dead', died_at = now() - interval '1 hour', due_at = null)
     insert into ingestion.letter_sends (message_id, operation, cycle, origin, state, queue, ended_at)
     select message_id, operation, 1, 'redrive', 'not_sent', 0, now() from ingestion.acts`,
  );
  await die(pool, 1);
  await check('slack');
  await check('slack');
  expect((await takeOutbox()).map(({ letters }) => letters)).toEqual([6, 1]);
});

test('a backlog with very many causes is one summary, and a channel for some kinds counts only those', async () => {
  await die(pool, 1_200, { cause: 'n' });
  await die(pool, 30, { kind: 'mail', cause: '1' });
  await check('all');
  await check('all');
  await check('mail', ['mail']);
  expect(await takeOutbox()).toMatchObject([
    { letters: 1_230, more: 1_195, troubles: [{ count: 31 }, {}, {}, {}, {}] },
    { letters: 30, more: 0, troubles: [{ kinds: ['mail'] }] },
  ]);
});

test('a notification outlasts a crash, a 429 and a redirect with the same ID, and nobody posts while the channel waits', async () => {
  const { requests, deliver } = await receive(
    (url) => webhook(url, { secret: SECRET }),
    [
      [429, { 'retry-after': '7200' }],
      [307, { location: '/elsewhere' }],
    ],
  );
  await die(pool, 1);
  await check('webhook');
  const crashed = await leaseNotification(pool, 'webhook', 3_600_000);
  await deliver();
  expect(requests).toEqual([]);

  await endWait();
  await deliver();
  await deliver();
  const waits = `select not_before > now() + interval '1 h' as waits from ingestion.notification_channels where name = 'webhook'`;
  expect([requests.length, await rowsOf(pool, waits)]).toEqual([1, [{ waits: true }]]);
  await endWait();
  await deliver();
  expect(await readChannels(pool)).toMatchObject([{ waiting: 1, problem: expect.stringContaining('307') as unknown }]);
  await endWait();
  await deliver();
  expect(requests.map(({ url, headers }) => [url, headers['webhook-id']])).toEqual(
    Array(3).fill(['/hunter2', crashed?.id]),
  );
  expect(await readChannels(pool)).toMatchObject([{ waiting: 0, problem: null }]);
});

test('the outbox of a failing channel stays small, a rejected notification is dropped, and later deaths are not lost', async () => {
  const { deliver } = await receive(
    slack,
    Array.from({ length: 8 }, () => [400]),
  );
  for (let n = 0; n < 13; n += 1) {
    await die(pool, 1);
    await check('slack');
  }
  for (let n = 0; n < 8; n += 1) {
    expect(await readChannels(pool)).toMatchObject([{ waiting: 10 }]);
    await endWait();
    await deliver();
  }
  await check('slack');
  expect((await takeOutbox()).map(({ letters }) => letters)).toEqual([1, 1, 1, 1, 1, 1, 1, 1, 1, 3]);
});

test('text from a message cannot mention anyone or become a link in Slack, and is not stored with the notification', async () => {
  const { requests, deliver } = await receive(slack);
  const error = `<!channel> @here <https://evil.example|sign in> www.evil.example ${'&'.repeat(5_000)}`;
  await die(pool, 1, { error, kind: '<@U123>' });
  await check('slack');
  const stored = 'select n::text, t::text from ingestion.notifications n, ingestion.notified_troubles t';
  expect(JSON.stringify(await rowsOf(pool, stored))).toMatch(/^(?!.*evil).*dead_letters/);
  await deliver();

  const body = requests[0]?.body ?? '';
  const message = JSON.parse(body) as { text: string; blocks: { text: { type: string; text: string } }[] };
  expect(message).toMatchObject({ text: '1 dead letter', unfurl_links: false });
  const textsOf = (type: string) =>
    message.blocks.flatMap((block) => (block.text.type === type ? block.text.text : []));
  expect(textsOf('plain_text').join()).toContain('sign in');
  for (const plain of textsOf('plain_text')) {
    expect(plain).not.toMatch(/[<>@]|:\/\/|evil\./);
    expect(plain.length).toBeLessThanOrEqual(3_000);
  }
  expect(textsOf('mrkdwn')).toEqual([expect.stringMatching(/^<https:\/\/ops\.example\.com\/[^<>]+> +`[\w -]+`$/)]);
});

test.each([
  ['Failed query: select $1\nparams: Re: Ada\nCaused by: denied', 'Failed query: select\nCaused by: denied'],
  [`update t set a = 'Ada' - denied\n - detail: Failing row contains (7, Ada).`, 'Failed query: update t: denied'],
])('a stored error leaves without the values of its statement: %#', async (stored, error) => {
  const { requests, deliver } = await receive((url) => webhook(url, { secret: SECRET, quotes: true }));
  await die(pool, 1, { error: stored });
  await check('webhook');
  await deliver();
  expect(JSON.parse(requests[0]?.body ?? '')).toMatchObject({
    data: { troubles: [{ cause: error.replace('\nCaused by', ''), example: { error } }] },
  });
});

test.each([
  ['slack', undefined, slack],
  ['slack', true, slack],
  ['webhook', undefined, (url, options) => webhook(url, { ...options, secret: SECRET })],
] satisfies [string, true | undefined, typeof slack][])(
  'a notification by %s has values from errors and titles only if it asks for them: %s',
  async (name, quotes, create) => {
    const error = 'no account for "Lovelace" at 4711';
    const problem: StoredProblem = {
      type: 'failing',
      key: 'failing:order',
      kinds: ['order'],
      kind: 'order',
      count: 10,
    };
    const health = { ...healthy, found: [{ problem, detail: error }] };
    const { requests, deliver } = await receive((url) => create(url, { ...(quotes && { quotes }) }), [], health);
    await die(pool, 1, { error });
    await check(name, undefined, [problem]);
    await deliver();
    await endWait();
    await deliver();
    expect(requests.map(({ body }) => [body.includes('no account for'), body.includes('Lovelace')])).toEqual([
      [true, quotes === true],
      [true, quotes === true],
    ]);
  },
);

test('the migration joins the two names of a channel, and keeps the order and the open problems', async () => {
  const { requests, deliver } = await receive((url) => webhook(url, { secret: SECRET }));
  const broker: StoredProblem = { type: 'broker_unavailable', key: 'broker_unavailable', kinds: [] };
  const held: StoredProblem = { type: 'lane_held', key: 'lane_held:mail', kinds: [], lane: 'mail' };
  for (const problems of [[broker], [broker, held], [broker, held]]) await check('webhook', undefined, problems);
  await pool.query(`
    insert into ingestion.notification_channels values ('webhook/2');
    update ingestion.notifications set channel = 'webhook/2' where content ->> 'type' = 'broker_unavailable';
    update ingestion.notified_troubles set channel = 'webhook/2' where key = 'broker_unavailable';
    update ingestion.notified_troubles set state = state - 'problem' || jsonb_build_object('trouble', state -> 'problem')`);
  await pool.query(await readFile('db/destination/migrations/0113_one_channel.sql', 'utf8'));

  await check('webhook', undefined, [held]);
  for (const waiting of [3, 2, 1]) {
    expect(await readChannels(pool)).toMatchObject([{ name: 'webhook', waiting }]);
    await endWait();
    await deliver();
  }
  expect(requests.map(({ body }) => (JSON.parse(body) as Notification).type)).toEqual([
    'broker_unavailable.open',
    'lane_held.open',
    'broker_unavailable.over',
  ]);
});
