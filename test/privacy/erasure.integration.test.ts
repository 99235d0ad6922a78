import { pino } from 'pino';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { createWebClient, type WebClient } from '../../cli/api-client/client.ts';
import type { Balance } from '../../apis/web/balance/schema.ts';
import type { Erasure } from '../../apis/web/erasure/routes.ts';
import { select } from '../../apis/web/erasure/selection.ts';
import { openFeed } from '../../apis/web/feed/client.fixture.ts';
import { type EraseOptions, runErase } from '../../cli/api-client/erase.ts';
import { createTerminal } from '../../cli/api-client/terminal.ts';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createSchedulerLists, mongo, onMongo } from '../../db/attempt-log/stores.fixture.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { createPool, rowsOf, withClient } from '../../db/pool.ts';
import {
  copyOf,
  createPublisher,
  defineConfig,
  defineKind,
  RetryLater,
  startConsumer,
  startSource,
  startWeb,
  Type,
} from '../../index.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { recordingLogger } from '../harness/recording-logger.ts';
import { OPEN_DESK, OPERATOR } from '../harness/secret.ts';
import { runTasks } from '../harness/tasks.ts';
import { createVhost, installedBroker, withChannel } from '../harness/vhosts.ts';

const QUEUES = ['dlq_queue', 'attempt_log', 'primary_queue', 'lane_event', 'lane_copies'];
const data = Type.Object({ to: Type.String(), does: Type.String() });

async function start() {
  const [vhost, app, destination, log] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDestination(),
    mongo.skipped ? createDatabase() : mongo.createDatabase(),
  ]);
  const { logger, lines } = recordingLogger();
  const source = createPool(app.url, { name: 'application', logger: pino({ level: 'silent' }) });
  const pool = createPool(destination.url, { name: 'test', logger: pino({ level: 'silent' }) });
  await source.query('create table people (email text primary key, name text, age integer)');
  await withClient(source, async (client) => runPlan(client, await planAttach(client, ['people'])));
  await pool.query('create table people (email text primary key, name text, age integer check (age >= 0))');

  const running: (() => void)[] = [];
  const mail = defineKind({
    ...{ name: 'mail', data, retries: { attempts: 2, delays: ['50ms'] } },
    title: ({ to }) => `Mail to ${to}`,
    handle: async ({ to, does }, { send }) => {
      if (does === 'hang') await new Promise<void>((resolve) => running.push(resolve));
      if (does === 'hang' || does === 'follow') send('mail', { to, does: 'fail' });
      if (does === 'wait') throw new RetryLater('1h', `the mailbox of ${to} is full`);
      if (does === 'fail') throw new Error(`there is no mailbox ${to}`);
    },
  });
  const event = defineKind({
    ...{ name: 'event', data, retries: { attempts: 1 }, ordered: true },
    group: ({ to }) => to,
    handle: ({ to, does }) => {
      if (does === 'fail') throw new Error(`there is no account ${to}`);
    },
  });
  const tables = { 'public.people': { kind: copyOf({ name: 'person' }), deletes: 'follow' as const } };
  const config = defineConfig({ kinds: [mail, event], sources: { app: { url: app.url, port: 0, tables } } });
  const toLog = await createSchedulerLists(log.url);
  const env = {
    RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: toLog.url },
    ...{ RETRY_TRANSPORT: 'ttl', HANDLER_TIMEOUT: '10m', ATTEMPT_LOG_TTL: '1h', HTTP_PORT: '0', WEB_HTTP_PORT: '0' },
    ...OPEN_DESK,
  };
  const consumer = await startConsumer(config, { env, logger });
  const sourceApi = await startSource(config, 'app', { env, logger });
  const server = await startWeb(config, { env: { ...env, SOURCE_API_URLS: `app=${sourceApi.url}` }, logger });
  const { token } = await logIn(server);
  const feed = await openFeed(server);
  await feed.until(() => feed.connections()?.broker.state === 'up');
  feed.close();
  const publisher = createPublisher(vhost.url, { prefix: '', timeout: 120_000 });
  async function stop() {
    for (const release of running) release();
    await Promise.all([publisher.close(), consumer.stop(), sourceApi.stop(), server.stop()]);
    await Promise.all([source.end(), pool.end(), toLog.cut()]);
    await Promise.all([vhost.delete(), app.drop(), destination.drop(), log.drop()]);
  }
  const web: WebClient = createWebClient({ INGESTION_TOKEN: token }, server.url);
  return {
    consumer,
    sourceApi,
    vhost,
    app,
    destination,
    log,
    toLog,
    source,
    pool,
    lines,
    server,
    web,
    publisher,
    running,
    stop,
  };
}

let system: Awaited<ReturnType<typeof start>>;
beforeAll(async () => void (system = await start()));
afterAll(() => system.stop());

const rowOf = async (id: string) =>
  (await rowsOf(system.pool, 'select * from ingestion.messages where message_id = $1', [id]))[0];
const reaches = (id: string, expected: object) =>
  eventually(async () => expect(await rowOf(id)).toMatchObject(expected));
const send = (kind: string, to: string, does: string, key = `${does} ${to}`) =>
  system.publisher.send(kind, { to, does }, { key });
const idOfRow = (email: string, state: string) =>
  eventually(async () => {
    const text = `select message_id as id from ingestion.messages where row_key::jsonb ->> 'email' = $1 and state = $2`;
    const [row] = await rowsOf<{ id: string }>(system.pool, text, [email, state]);
    if (!row) throw new Error(`the row is not ${state}`);
    return row.id;
  });

async function erase(ids: string[], options: EraseOptions = {}) {
  let output = '';
  const stream = { write: (text: string) => Boolean((output += text)) };
  const terminal = createTerminal(system.web, { json: true }, { stdout: stream, stderr: { write: () => true } });
  const code = await runErase(terminal, ids, { reason: 'ticket 12', ...options }, '/no/such/folder');
  return { code, ...(JSON.parse(output) as Erasure & { problems: string[] }) };
}

/** Reads every row of every table. Bytes come as text, and any text that looks like Base64 is added in decoded form. */
async function dumpOf(url: string): Promise<Record<string, string>> {
  const tables = await queryOnce<{ name: string }>(
    url,
    `select schemaname || '.' || tablename as name from pg_tables where schemaname not in ('pg_catalog', 'information_schema')`,
  );
  const dump: Record<string, string> = {};
  for (const { name } of tables) {
    const text = JSON.stringify(await queryOnce(url, `select t::text from ${name} t`));
    const plain = text.replace(/(?<=\\x)(?:[0-9a-f]{2})+/g, (hex) => Buffer.from(hex, 'hex').toString());
    dump[name] = plain.replace(/[A-Za-z0-9+/]{16,}/g, (word) => word + Buffer.from(word, 'base64').toString());
  }
  return dump;
}

/** The messages return to the queue when the channel closes. */
const peek = (queue: string) =>
  withChannel(system.vhost.url, async (channel) => {
    let text = '';
    for (let message = await channel.get(queue); message; message = await channel.get(queue))
      text += JSON.stringify(message.properties) + message.content.toString();
    return text;
  });

/** Names the places that contain a word. */
async function placesOf(word: string): Promise<string[]> {
  const { web, pool, log, server, lines } = system;
  const places = { ...(await dumpOf(system.destination.url)), logs: JSON.stringify(lines) };
  const add = (name: string, content: unknown) => Object.assign(places, { [name]: JSON.stringify(content) });
  add('source', await dumpOf(system.app.url));
  const documents = () => onMongo(log.url, (db) => db.collection('message').find().toArray());
  add('attempt log', await (mongo.skipped ? dumpOf(log.url) : documents()));
  for (const queue of QUEUES) add(queue, await peek(queue));
  const ids = await rowsOf<{ id: string }>(pool, 'select message_id as id from ingestion.messages');
  const paths = [
    ...['messages', 'dead-letters', 'dead-letters/groups', 'operations', 'audit', 'blocked-groups', 'balance'],
    ...ids.flatMap(({ id }) => [`messages/${id}`, `dead-letters/${id}`]),
  ];
  add('API', await Promise.all(paths.map((path) => web.get(`/v0/${path}`).catch(String))));
  const feed = await openFeed(server);
  await feed.until((frames) => frames.length > 0);
  add('feed', feed.frames[0]);
  feed.close();
  return Object.entries(places).flatMap(([name, text]) => (text.includes(word) ? name : []));
}

/** Brings the second cleaning forward. The search waits for it, because it takes messages out of their queues. */
async function isGone(word: string): Promise<void> {
  const bringForward = () => rowsOf(system.pool, 'update ingestion.erasures set due_at = now() returning 1');
  await eventually(async () => {
    const pending = await bringForward();
    await runTasks('erasures', 'erasures in the feed');
    expect(pending).toEqual([]);
  });
  await eventually(async () => expect(await placesOf(word)).toEqual([]));
}

const balances = () =>
  eventually(async () => expect(await system.web.get<Balance>('/v0/balance')).toMatchObject({ balanced: true }));

test('after an erasure, no store has the data of a person, while those of others stay and the books balance', async () => {
  const { web, source, pool, publisher, running } = system;
  const [ada, bob] = ['ada.lovelace@example.com', 'bob.kahn@example.com'];
  const ids = {
    dead: await send('mail', ada, 'fail', 'dead'),
    edited: await send('mail', ada, 'fail', 'edited'),
    redriven: await send('mail', ada, 'fail', 'redriven'),
    discarded: await send('mail', ada, 'fail', 'discarded'),
    blocking: await send('event', ada, 'fail'),
  };
  const [waiting, parent, inFlight, ofBob] = [
    await send('mail', ada, 'wait'),
    await send('mail', ada, 'follow'),
    await send('mail', ada, 'hang'),
    await send('mail', bob, 'fail'),
  ];
  const scheduled = await publisher.send('mail', { to: ada, does: 'pass' }, { key: 'scheduled', delay: '1d' });
  const behind = await send('event', ada, 'pass');
  await publisher.send('mail', { to: ada }, { key: 'invalid' });
  await source.query(`insert into people values ($1, 'Ada', -1), ($2, 'Bob', 1)`, [ada, bob]);
  for (const id of [...Object.values(ids), ofBob]) await reaches(id, { state: 'dead' });
  await reaches(waiting, { attempt: 1 });
  await reaches(behind, { state: 'waiting' });
  await eventually(() => expect(running).toHaveLength(1));
  running.pop()?.();
  await reaches(inFlight, { state: 'stored' });
  const row = await idOfRow(ada, 'dead');

  const body = { message_id: ids.edited, origin: { system: 'application' }, data: { to: ada, does: 'hang' } };
  await web.post(`/v0/dead-letters/${ids.edited}/edit`, { body, cycle: 0, comment: `${ada} has called` });
  await web.post('/v0/dead-letters/redrive', { selection: { message_ids: [ids.redriven] } });
  await web.post('/v0/dead-letters/discard', { selection: { message_ids: [ids.discarded] }, reason: `ask ${ada}` });
  await reaches(ids.redriven, { state: 'dead', cycle: 1 });
  await reaches(ids.discarded, { state: 'discarded' });
  await eventually(() => expect(running).toHaveLength(1));
  await source.query('delete from people where email = $1', [ada]);
  await reaches(row, { state: 'deleted' });
  const dead = `select from ingestion.messages where state = 'dead'`;
  await eventually(async () => {
    expect(await rowsOf(pool, dead)).toHaveLength(7);
    expect(await placesOf(ada)).toEqual(
      expect.arrayContaining([
        ...['messages', 'message_bodies', 'acts', 'operations', 'audit', 'line', 'groups'].map(
          (name) => `ingestion.${name}`,
        ),
        ...['attempt log', 'dlq_queue', 'API', 'feed'],
      ]),
    );
  });

  const named = [ids.edited, ids.redriven, ids.discarded, waiting, parent, inFlight, scheduled];
  expect(await erase(named, { dryRun: true })).toMatchObject({ code: 0, id: null, messages: { length: 9 } });
  expect(await rowOf(waiting)).toMatchObject({ state: 'waiting' });
  const results = [
    await erase(named),
    await erase([], { kind: 'mail', key: ['dead'] }),
    await erase([], { kind: 'mail', key: ['invalid'] }),
    await erase([], { kind: 'event', group: ada }),
    await erase([], { table: 'people', key: [ada] }),
  ];
  expect(results.map(({ messages }) => messages.length)).toEqual([9, 1, 1, 2, 1]);
  // The attempt in flight ends, and a publisher repeats itself.
  running.pop()?.();
  await send('mail', ada, 'fail', 'dead');
  await reaches(await send('mail', bob, 'pass'), { state: 'stored' });

  await isGone('lovelace');
  expect(await placesOf(bob)).toEqual(
    expect.arrayContaining(['ingestion.message_bodies', 'attempt log', 'dlq_queue', 'API']),
  );
  expect(await rowsOf(pool, dead)).toHaveLength(1);
  for (const id of [...Object.values(ids), waiting, scheduled, behind])
    expect(await rowOf(id)).toMatchObject({ state: 'discarded', reason: 'erased' });
  // A consumer that gets a stored message as a redelivery would otherwise record it again, from the body of the delivery.
  const record = vi.fn(() => Promise.resolve());
  const stored = [...(await readMessages(pool, [parent])).values()];
  await recordLastAttempts(stored, { kinds: new Map(), maxAttemptsOf: () => 2, record });
  expect([stored.length, record.mock.calls]).toEqual([1, []]);
  expect(await web.get(`/v0/messages/${parent}`)).toMatchObject({ state: 'stored', erased: true });
  await expect(web.post('/v0/dead-letters/restore', { selection: { message_ids: [ids.dead] } })).rejects.toThrow(
    'erased',
  );
  expect(await rowsOf(pool, `select actor, detail from ingestion.audit where action = 'erase'`)).toContainEqual({
    actor: OPERATOR.name,
    detail: { comment: 'ticket 12', total: 1, message_ids: [row] },
  });
  expect(await erase([], { table: 'public.people', key: [ada] })).toMatchObject({ code: 0 });
  expect(await erase([], { kind: 'mail', key: ['never sent'] })).toMatchObject({ code: 1 });
  await expect(erase([], { kind: 'mial', key: ['dead'] })).rejects.toThrow('no kind "mial"');
  await balances();
});

test('a deletion that is followed takes the earlier bodies of its row with it, also from a discarded letter', async () => {
  const { web, source } = system;
  await source.query(
    `insert into people values ('1', 'Grace Hopper', -1), ('2', 'Grace Hopper', -1), ('3', 'Grace Hopper', -1)`,
  );
  const [dead, discarded, healed] = [
    await idOfRow('1', 'dead'),
    await idOfRow('2', 'dead'),
    await idOfRow('3', 'dead'),
  ];
  await web.post('/v0/dead-letters/discard', { selection: { message_ids: [discarded] }, reason: 'too young' });
  await reaches(discarded, { state: 'discarded' });
  await source.query(`update people set age = 1 where email = '3'`);
  await reaches(healed, { state: 'stored' });
  await eventually(async () =>
    expect(await placesOf('Hopper')).toEqual(
      expect.arrayContaining(['ingestion.acts', 'ingestion.message_bodies', 'dlq_queue']),
    ),
  );

  await source.query(`delete from people where name = 'Grace Hopper'`);
  for (const id of [dead, healed]) await reaches(id, { state: 'deleted' });
  await reaches(discarded, { state: 'discarded', content: null });
  await isGone('Hopper');
  await balances();
});

test('a failed change of a row is left to take effect, and an erasure is finished once the attempt log is back', async () => {
  const { source, pool, toLog } = system;
  await source.query(`insert into people values ('4', 'Alan Turing', -1)`);
  const id = await idOfRow('4', 'dead');
  await eventually(async () => expect(await placesOf('Turing')).toContain('dlq_queue'));
  expect(await erase([id])).toMatchObject({ code: 2, messages: [], problems: [expect.stringContaining(id)] });
  await source.query(`update people set name = 'anonymous', age = 1 where email = '4'`);
  await reaches(id, { state: 'stored' });
  await toLog.cut();
  expect(await erase([id])).toMatchObject({
    code: 2,
    messages: [{ state: 'stored', row_exists: true }],
    problems: [expect.stringContaining('the attempt log was not cleaned')],
  });
  await toLog.mend();
  await isGone('Turing');
  expect(await rowsOf(pool, `select name from people where email = '4'`)).toEqual([{ name: 'anonymous' }]);
});

test('a key still selects a message that retention has deleted', async () => {
  const id = await send('mail', 'gone@example.com', 'work', 'gone');
  await reaches(id, { state: 'stored' });
  await system.pool.query('delete from ingestion.messages where message_id = $1', [id]);
  await system.pool.query(`insert into ingestion.totals_changes (kind, source, state, attempt, messages)
                           select kind, source, 'stored', 1, 1 from ingestion.messages where kind = 'mail' limit 1`);
  const idsWith = async (keep: 'forever' | { stored: string }) => {
    const { kinds } = defineConfig({ kinds: [defineKind({ name: 'mail', data, handle: () => undefined })], keep });
    return (await select({ kind: 'mail', key: 'gone' }, { deskPool: system.pool, kinds, sourceApis: [] })).messageIds;
  };
  expect(await idsWith({ stored: '30d' })).toContain(id);
  expect(await idsWith('forever')).toEqual([]);
});

test('an erasure with a preview leaves the messages that have arrived since, and lists them', async () => {
  const group = 'grace@example.com';
  const first = await send('event', group, 'pass', 'before the dry run');
  await reaches(first, { state: 'stored' });
  const { preview = '' } = await erase([], { kind: 'event', group, dryRun: true });
  const later = await send('event', group, 'pass', 'after the dry run');
  await reaches(later, { state: 'stored' });
  const erasure = await erase([], { kind: 'event', group, preview });
  expect(erasure).toMatchObject({ code: 2, messages: [{ message_id: first }], unknown: [] });
  expect(erasure.incomplete).toContainEqual(expect.objectContaining({ message_ids: [later] }));
  expect(await rowOf(later)).toMatchObject({ erased_cycle: null });
});

test('the erasure of a group is incomplete while an invalid message may belong to it, or its queue or an outbox is not being emptied', async () => {
  const group = 'edsger@example.com';
  await system.publisher.send('event', { to: group }, { key: 'invalid' });
  const invalid = `select from ingestion.messages where kind = 'event' and reason = 'invalid_message'`;
  await eventually(async () => expect(await rowsOf(system.pool, invalid)).toHaveLength(1));
  await Promise.all([system.consumer.stop(), system.sourceApi.stop()]);
  await send('event', group, 'pass');
  expect(await erase([], { kind: 'event', group })).toMatchObject({
    code: 2,
    problems: [
      expect.stringContaining('may belong to the group'),
      expect.stringContaining('Source app is unavailable'),
      expect.stringContaining('have a backlog'),
    ],
  });
});
