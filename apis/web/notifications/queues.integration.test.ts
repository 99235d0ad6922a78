// Notifications about the dead letters of other programs, and channels that are limited to some of their queues.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { type ChannelOptions, configureChannels, slack, webhook } from '../../../messages/channels.ts';
import { addKnownCause } from '../../../desk/known/changes.ts';
import { readCurrentFields } from '../../../desk/search/current.ts';
import { createOwnershipReader } from '../../../desk/teams/ownership.ts';
import { NO_TEAMS } from '../../../messages/teams.ts';
import { addressOf } from '../../../runtime/lifecycle.ts';
import { createWebMetrics } from '../metrics.ts';
import { kinds, logger, STAGING, useQueueLetters } from '../desk/letters.fixture.ts';
import { deliverNext } from './deliver.ts';
import { planNotifications } from './plan.ts';
import type { HealthCheck, StoredProblem } from './select.ts';

const DESK = 'https://ops.example.com';
const SECRET = `whsec_${Buffer.from('a secret for this test').toString('base64')}`;
const AT_ONCE = { every: 0, quiet: 0, gather: 0, steady: 0, interval: 0 };
const { pool, addLetters } = useQueueLetters();

/** Starts a receiver. The returned function checks for problems, and resolves with the bodies that the channel gets about them. */
async function openChannel(options: ChannelOptions = {}, type: 'slack' | 'webhook' = 'webhook') {
  const bodies: object[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      bodies.push(JSON.parse(body) as object);
      response.writeHead(200, { connection: 'close' }).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { url } = addressOf(server);
  const [channel = expect.unreachable()] = configureChannels([
    type === 'slack' ? slack(url, options) : webhook(url, { ...options, secret: SECRET }),
  ]);
  const metrics = createWebMetrics(new Registry(), kinds);
  return async (problems: StoredProblem[] = []) => {
    const health: HealthCheck = { found: problems.map((problem) => ({ problem })), absenceOf: () => 'over' };
    const shared = { pool: pool(), kinds, logger, metrics, stop: new AbortController().signal };
    const context = { ...shared, checkHealth: () => Promise.resolve(health), deskUrl: () => DESK };
    await planNotifications(context, channel, health, AT_ONCE);
    for (let before = -1; bodies.length > before;) {
      before = bodies.length;
      await pool().query(`update ingestion.notification_channels set not_before = '-infinity'`);
      await deliverNext(context, channel);
    }
    return bodies.splice(0);
  };
}

const about = (...troubles: object[]) => ({ data: { troubles } });
const failing = (queue: string, kind = 'letters'): StoredProblem => ({
  type: 'service_failing',
  key: `service_failing:${queue}`,
  kinds: [kind],
  queue,
  count: 10,
});

test('a limited channel learns nothing about other queues, even if they share a cause with its own', async () => {
  const check = await openChannel({ queues: ['billing.*'] });
  await addLetters('billing.eu', { count: 2, secondsAgo: 9 });
  await addLetters('billing.eu@staging', { secondsAgo: 5 });
  await addLetters('payroll', { count: 7 });
  await addLetters('payroll', { cause: 'another' });
  const sent = await check();
  const by_queue = [
    { queue: 'billing.eu', count: 2 },
    { queue: 'billing.eu@staging', count: 1 },
  ];
  expect(sent).toMatchObject([about({ count: 3, new: 3, by_queue, example: { kind: STAGING } })]);
  expect(sent).toMatchObject([{ data: { title: '3 dead letters', more: 0 } }]);
  expect(JSON.stringify(sent)).not.toContain('payroll');
});

test.each([
  ['*@staging', 'billing@staging'],
  ['billing@/', 'billing'],
])('the pattern %s selects one virtual host', async (pattern, queue) => {
  const check = await openChannel({ queues: [pattern] });
  for (const one of ['billing', 'billing@staging']) await addLetters(one);
  expect(await check()).toMatchObject([about({ count: 1, by_queue: [{ queue }] })]);
});

test('a limited channel hears of a waiting redrive if all its queues match', async () => {
  const check = await openChannel({ queues: ['billing.*'] });
  const waiting = (operation: string, queues?: string[]): StoredProblem => ({
    ...{ type: 'redrive_waiting', key: operation, kinds: ['letters'], operation },
    ...(queues && { queues }),
  });
  const problems = [
    waiting('own', ['billing.eu', 'billing.us']),
    waiting('both', ['billing.eu', 'payroll']),
    waiting('jobs'),
  ];
  expect(await check(problems)).toMatchObject([about({ operation: 'own' })]);
});

test('only deaths in its own queues are new to a limited channel', async () => {
  const check = await openChannel({ queues: ['billing'] });
  await addLetters('payroll');
  expect(await check()).toEqual([]);
  await addLetters('billing');
  expect(await check()).toMatchObject([about({ count: 1, new: 1 })]);
  await addLetters('payroll');
  expect(await check()).toEqual([]);
});

test('a cause is over for a limited channel once its own queues have no such letters', async () => {
  const check = await openChannel({ queues: ['billing'] });
  for (const queue of ['billing', 'payroll']) await addLetters(queue);
  await check();
  await pool().query(`update ingestion.messages set state = 'discarded' where died_in = 'billing'`);
  expect(await check()).toMatchObject([{ type: 'dead_letters.over' }]);
});

test('a limited channel gets only the problems of its queues, and their end', async () => {
  const check = await openChannel({ queues: ['*@staging'] });
  const sent = await check([
    { type: 'broker_unavailable', key: 'broker_unavailable', kinds: [] },
    failing('billing'),
    failing('billing@staging', STAGING),
    { type: 'queue_unavailable', key: 'queue_unavailable:mail.dlq', kinds: [], queue: 'mail.dlq' },
    {
      type: 'retries_waiting',
      key: 'retries_waiting:mail@staging',
      kinds: ['letters', STAGING],
      queue: 'mail@staging',
    },
  ]);
  expect(sent).toMatchObject([about({ queue: 'billing@staging' }), about({ queue: 'mail@staging', kinds: [STAGING] })]);
  expect(await check()).toHaveLength(2);
});

test('a channel for a kind gets the letters of all its virtual hosts', async () => {
  const check = await openChannel({ kinds: ['letters'] });
  for (const queue of ['billing', 'billing@staging']) await addLetters(queue);
  expect(await check()).toMatchObject([about({ count: 2 })]);
});

test('a notification links to the page of each queue in which its letters died', async () => {
  const check = await openChannel();
  for (const queue of ['a&b', 'billing@staging']) await addLetters(queue);
  const by_queue = ['a%26b', 'billing%40staging'].map((queue) => ({
    url: expect.stringMatching(new RegExp(`^${DESK}/desk\\?cause_key=[\\da-f-]{36}&queue=${queue}$`)) as unknown,
  }));
  expect(await check()).toMatchObject([about({ by_queue })]);
});

test('a notification about a failing service links to the page of its queue', async () => {
  const check = await openChannel();
  expect(await check([failing('billing')])).toMatchObject([{ data: { url: `${DESK}/desk?queue=billing` } }]);
});

test('the name of a queue cannot leave its link in Slack', async () => {
  const check = await openChannel({}, 'slack');
  await addLetters('a> <!channel');
  const sent = JSON.stringify(await check());
  expect(sent).toContain(`&amp;queue=a%3E%20%3C!channel|Queue a&gt; &lt;!channel>"`);
  expect(sent).not.toContain('<!channel');
});

const selecting = (query: string, flags: string) => ({
  url: expect.stringContaining(`${query}#`) as unknown,
  command: expect.stringMatching(new RegExp(`${flags}$`)) as unknown,
});

test.each([
  [{ queues: ['billing@/'] }, '&queue=billing', '--queue billing'],
  [{ queues: ['bill*'] }, '&queues=billing&queues=billing%40staging', "--queue billing --queue 'billing@staging'"],
  [{ kinds: ['letters'] }, '&kinds=letters&kinds=letters%40staging', "--kind letters --kind 'letters@staging'"],
])('the link and the command of a channel with %j select only what it has counted', async (options, query, flags) => {
  const check = await openChannel(options);
  for (const queue of ['billing', 'billing@staging', 'payroll']) await addLetters(queue);
  expect(await check()).toMatchObject([about(selecting(query, flags))]);
});

test('the link and the command for letters of unknown fate name their queue', async () => {
  const check = await openChannel();
  expect(await check([{ ...failing('billing'), type: 'fate_unknown' }])).toMatchObject([
    about(selecting('?fate=unknown&queue=billing', 'list --fate unknown --queue billing')),
  ]);
});

test('the link of a notification with several causes stays within the queues of its channel', async () => {
  const check = await openChannel({ queues: ['billing'] });
  for (const cause of ['one', 'another'])
    for (const queue of ['billing', 'payroll']) await addLetters(queue, { cause });
  expect(await check()).toMatchObject([{ data: { url: `${DESK}/desk?queue=billing#groups` } }]);
});

/** Adds letters that failed for one value of a field, among letters whose retry succeeded. */
async function addFault(queue: string, count: number, fault: object) {
  const body = (n: number) => ({ country: ['France', 'Spain'][n % 2], plan: ['free', 'team', 'pro'][n % 3] });
  await addLetters(queue, { count, body: (n) => ({ ...body(n), ...fault }) });
  await addLetters(queue, { count: 200, state: 'stored', body });
}

test.each([
  ['webhook', '"common_fields":["body.country"]'],
  ['slack', 'The largest group shares: body\u2024country'],
] as const)(
  'a notification by %s names the fields of the largest group, but not their values',
  async (type, fields) => {
    const check = await openChannel({}, type);
    await addFault('billing', 80, { country: 'Atlantis' });
    await addFault('billing', 30, { plan: 'legacy' });
    const sent = JSON.stringify(await check());
    expect(sent).toContain(fields);
    expect(sent).toMatch(/npx order-ingestion dead-letters explain --cause [\da-f-]{36}/);
    expect(sent).not.toMatch(/Atlantis|legacy/);
  },
);

test('a limited channel gets the common fields of its own queues', async () => {
  const check = await openChannel({ queues: ['billing'] });
  await addFault('payroll', 80, { country: 'Atlantis' });
  await addFault('billing', 30, { plan: 'legacy' });
  expect(await check()).toMatchObject([about({ common_fields: ['body.plan'] })]);
});

/** Makes the present letters of a queue known. */
async function makeKnown(queue: string) {
  onTestFinished(async () => {
    await pool().query('delete from ingestion.known_causes');
  });
  const current = await readCurrentFields({ pool: pool(), kinds, signal: new AbortController().signal });
  const selection = { queues: [queue], patterns: [], within: null, conditions: [], causeKey: null };
  const cause = { note: 'Tests', actor: 'ada', effect: 'keep', duration: 3_600_000, limit: undefined } as const;
  await addKnownCause(current, { ...selection, ...cause }, await createOwnershipReader(pool(), kinds, NO_TEAMS)());
}

test.each([{}, { queues: ['*'] }])(
  'a channel with %j hears of known letters once their cause has ended',
  async (options) => {
    const check = await openChannel(options);
    await check();
    await addLetters('billing', { count: 2, secondsAgo: 5 });
    await addLetters('mail', { count: 5 });
    await makeKnown('mail');
    const sent = await check();
    expect(sent).toMatchObject([about({ count: 2, new: 2, by_queue: [{ queue: 'billing' }] })]);
    expect(JSON.stringify(sent)).not.toContain('mail');
    await pool().query('update ingestion.known_causes set ends_at = now()');
    expect(await check()).toMatchObject([about({ count: 7, new: 5 })]);
  },
);

test('the end of a digest says how many letters are left in its queues', async () => {
  const check = await openChannel();
  await addLetters('mail', { count: 5 });
  await check();
  await makeKnown('mail');
  for (const queue of ['mail', 'billing']) await addLetters(queue, { count: 2, state: 'waiting' });
  const sent = await check();
  expect(sent).toMatchObject([about({ left: { dead: 5, retrying: 2, known: 5 } })]);
  expect(JSON.stringify(sent)).toContain(
    'need a decision. Counting all causes, 5 dead and 2 retrying letters remain, of which 5 are known',
  );
});

test('the end of failing services says how many letters are left in each queue, and in all', async () => {
  const check = await openChannel();
  await check([failing('billing'), failing('mail')]);
  await addLetters('billing', { count: 3, state: 'waiting' });
  await addLetters('mail', { count: 4, state: 'waiting' });
  const sent = await check();
  expect(sent).toMatchObject([about({ left: { dead: 0, retrying: 3 } }, { left: { dead: 0, retrying: 4 } })]);
  expect(sent).toMatchObject([
    { data: { title: expect.stringMatching(/^Over: .*0 dead and 7 retrying letters remain$/) as unknown } },
  ]);
});

test.each([false, true])(
  'a failing service is described by its retrying letters, with values if quotes is %s',
  async (quotes) => {
    const check = await openChannel({ quotes });
    const body = (n: number) => ({ country: ['France', 'Spain'][n % 2] });
    await addLetters('billing', { count: 80, state: 'waiting', body: () => ({ country: 'Atlantis' }) });
    await addLetters('billing', { count: 200, state: 'stored', body });
    await pool().query(
      `update ingestion.messages set error_message = 'no rate for "Atlantis"' where state = 'waiting'`,
    );
    const sent = await check([failing('billing')]);
    const command = 'npx order-ingestion dead-letters explain --queue billing';
    const detail = expect.stringContaining('no rate for') as unknown;
    expect(sent).toMatchObject([about({ common_fields: ['body.country'], detail, command })]);
    expect(JSON.stringify(sent).includes('Atlantis')).toBe(quotes);
  },
);
