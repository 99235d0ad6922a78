import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { planAttach } from '../../tables/capture/attach.ts';
import { countOutbox } from '../../tables/capture/outbox.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { startOperation } from '../../db/destination/dead-letters/commands.ts';
import { createPool, rowsOf, withClient } from '../../db/pool.ts';
import {
  createPublisher,
  defineConfig,
  defineKind,
  RetryLater,
  sendIn,
  startConsumer,
  startSource,
  Type,
} from '../../index.ts';
import { COMMAND_TYPE } from '../../rabbitmq/commands.ts';
import { DIRECT_REPLY } from '../../rabbitmq/replies.ts';
import { INTAKE_KEY } from '../../rabbitmq/topology.ts';
import { createDatabase, createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { createVhost, drain, installedBroker, messagesIn, withChannel } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const data = Type.Object({ text: Type.String() });

async function start() {
  const [vhost, app, destination] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDestination(),
  ]);
  const source = createPool(app.url, { name: 'application', logger });
  const pool = createPool(destination.url, { name: 'test', logger });
  await withClient(source, async (client) => runPlan(client, await planAttach(client, [])));

  const ran: string[] = [];
  const gates = new Map<string, Promise<void>>();
  const handle = async ({ text }: { text: string }) => {
    const isFirst = !ran.includes(text);
    ran.push(text);
    await gates.get(text);
    if (isFirst && text.startsWith('fails')) throw new RetryLater('1h', 'the service is busy');
  };
  const reminder = defineKind({ name: 'reminder', data, handle, title: ({ text }) => text });
  const event = defineKind({ name: 'event', data, handle, group: () => 'account', ordered: true });
  const config = defineConfig({ kinds: [reminder, event], sources: { app: { url: app.url, port: 0, tables: {} } } });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url },
    ...{ RETRY_TRANSPORT: 'ttl', HANDLER_TIMEOUT: '10m', HTTP_PORT: '0' },
  };
  const running = [await startConsumer(config, { env, logger }), await startSource(config, 'app', { env, logger })];
  const publisher = createPublisher(vhost.url, { system: 'shop', prefix: '', timeout: 120_000 });
  async function stop() {
    await Promise.all([publisher.close(), ...running.map((one) => one.stop())]);
    await Promise.all([source.end(), pool.end()]);
    await Promise.all([vhost.delete(), app.drop(), destination.drop()]);
  }
  return { vhost, source, pool, publisher, reminder, event, ran, gates, stop };
}

let system: Awaited<ReturnType<typeof start>>;
beforeAll(async () => void (system = await start()));
afterAll(() => system.stop());

const rowOf = async (id: string) =>
  (
    await rowsOf(
      system.pool,
      `select *, due_at > now() + interval '30 min' as is_later from ingestion.messages where message_id = $1`,
      [id],
    )
  )[0];
const reaches = (id: string, expected: object) =>
  eventually(async () => expect(await rowOf(id)).toMatchObject(expected));
const ranOf = (word: string) => system.ran.filter((text) => text.includes(word));
const publishRaw = (content: Buffer | object, properties: object) =>
  withChannel(system.vhost.url, async (channel) => {
    const body = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    channel.publish('orders', INTAKE_KEY, body, properties);
    await channel.waitForConfirms();
  });

test('a scheduled message runs at its time, or when it is run now, and never after it was canceled', async () => {
  const { publisher, reminder, pool } = system;
  const at = new Date(Date.now() + 500);
  const soon = await publisher.send(reminder, { text: 'basic soon' }, { key: 'soon', at });
  const hurried = await publisher.send('reminder', { text: 'basic hurried' }, { key: 'hurried', delay: '365d' });
  const sending = publisher.send(reminder, { text: 'basic canceled' }, { key: 'canceled', delay: '3d' });
  expect(await publisher.cancel(reminder, { key: 'canceled' })).toBe('canceled');
  const canceled = await sending;
  expect(await rowOf(hurried)).toMatchObject({ state: 'waiting', attempt: 0, is_later: true });
  expect(await publisher.runNow(reminder, { key: 'hurried' })).toBe('due');
  for (const id of [soon, hurried]) await reaches(id, { state: 'stored', attempt: 1 });
  expect(Number((await rowOf(soon))?.changed_at)).toBeGreaterThanOrEqual(at.getTime());

  expect(await publisher.cancel(reminder, { key: 'soon' })).toBe('too_late');
  expect(await publisher.cancel(reminder, { key: 'canceled' })).toBe('canceled');
  expect(await publisher.runNow(reminder, { key: 'canceled' })).toBe('too_late');
  // With RabbitMQ 3.10, a reply to a malformed address can close the connection.
  for (const suffix of ['', '!!!.x', 'AAAA', 'g2QAAWE=.AAAA', 'a.b.c'])
    await publishRaw(
      { command: 'cancel', system: 'a\0', kind: 'reminder', key: '1' },
      { type: COMMAND_TYPE, replyTo: `${DIRECT_REPLY}.${suffix}` },
    );
  expect(await publisher.cancel(reminder, { key: 'never sent' })).toBe('unknown');
  const restore = { act: 'restore', actor: 'ann', comment: null, rate: null, maxDeadShare: null } as const;
  expect(
    await startOperation(pool, { ...restore, selection: { scope: null, messageIds: [canceled] } }),
  ).toBeUndefined();
  expect(await rowOf(canceled)).toMatchObject({ state: 'discarded', reason: 'canceled', attempt: 0 });
  expect(ranOf('basic').sort()).toEqual(['basic hurried', 'basic soon']);
  const audit = `select actor, action, detail ->> 'message_id' as id from ingestion.audit a where detail ->> 'message_id' = any ($1) order by a.id`;
  expect(await rowsOf(pool, audit, [[soon, hurried, canceled]])).toEqual([
    { actor: 'system:shop', action: 'cancel_message', id: canceled },
    { actor: 'system:shop', action: 'run_now', id: hurried },
  ]);
  await expect(publisher.send(reminder, { text: '' }, { key: '1', delay: '400d' })).rejects.toThrow(
    'delay is more than a year',
  );
});

test('a message that replaces a canceled one has its own title, and none of the earlier errors', async () => {
  const { publisher, reminder } = system;
  const key = { key: 'haircut' };
  const id = await publisher.send(reminder, { text: 'fails haircut' }, key);
  await reaches(id, { state: 'waiting', attempt: 1 });
  expect(await publisher.cancel(reminder, key)).toBe('canceled');
  await publisher.send(reminder, { text: 'haircut' }, { ...key, delay: '9d' });
  await reaches(id, { state: 'waiting', attempt: 0 });
  expect(await rowOf(id)).toMatchObject({ title: 'haircut', error_message: null, error_stack: null, failures: null });
});

test('a member of a list replaces a canceled message, unless it was sent before the cancel', async () => {
  const { publisher, reminder, vhost } = system;
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('lists');
    await channel.bindQueue('lists', 'orders', 'order');
  });
  onTestFinished(() => withChannel(vhost.url, (channel) => channel.deleteQueue('lists')).then(() => undefined));
  const sendList = (text: string) =>
    publisher.sendMany(reminder, [
      { key: 'listed', data: { text } },
      { key: text, data: { text: 'neighbor' } },
    ]);
  const [id = ''] = await sendList('fails listed');
  await reaches(id, { state: 'waiting', attempt: 1 });
  const list = (await drain(vhost.url, 'lists')).find(({ properties }) => properties.type === 'reminder');
  expect(list?.properties.headers).toEqual({ members: 2 });
  expect(await publisher.cancel(reminder, { key: 'listed' })).toBe('canceled');
  await withChannel(vhost.url, async (channel) => {
    channel.sendToQueue('primary_queue', list?.content ?? Buffer.alloc(0), { type: 'reminder' });
    await channel.waitForConfirms();
  });
  await sendList('listed again');
  await reaches(id, { state: 'stored' });
  expect(ranOf('listed')).toEqual(['fails listed', 'listed again']);
});

test('a key can be used again after a cancel, and repeated deliveries undo neither', async () => {
  const { publisher, reminder, vhost } = system;
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('copies');
    await channel.bindQueue('copies', 'orders', INTAKE_KEY);
  });
  const key = { key: 'moved' };
  /** Publishes everything once more, and resolves when the consumer has read it. */
  const repeat = async () => {
    for (const { content, properties } of await drain(vhost.url, 'copies'))
      await publishRaw(content, { ...properties, replyTo: undefined });
    await publisher.cancel(reminder, { key: 'never sent' });
  };
  expect(await publisher.cancel(reminder, key)).toBe('unknown');
  const id = await publisher.send(reminder, { text: 'moved 1' }, { ...key, delay: '1d' });
  await repeat();
  expect(await rowOf(id)).toMatchObject({ state: 'waiting' });
  expect(await publisher.cancel(reminder, key)).toBe('canceled');
  await repeat();
  expect(await rowOf(id)).toMatchObject({ state: 'discarded' });
  expect(await publisher.send(reminder, { text: 'moved 2' }, { ...key, delay: '2d' })).toBe(id);
  await repeat();
  expect(await rowOf(id)).toMatchObject({ state: 'waiting', is_later: true });

  // Without a time, the message takes the queue of its lane.
  expect(await publisher.cancel(reminder, key)).toBe('canceled');
  await publisher.send(reminder, { text: 'moved 3' }, key);
  await reaches(id, { state: 'stored', cycle: 0, attempt: 1 });
  expect(ranOf('moved')).toEqual(['moved 3']);
});

test('in an ordered group, a running message is too late to cancel, and run now overtakes none', async () => {
  const { publisher, event, gates, pool } = system;
  let open = (): void => undefined;
  gates.set('fails group 1', new Promise((resolve) => (open = resolve)));
  onTestFinished(() => open());
  const last = await publisher.send(event, { text: 'group 0' }, { key: '0', delay: '1h' });
  const first = await publisher.send(event, { text: 'fails group 1' }, { key: '1' });
  for (const key of ['2', '3', '4']) await publisher.send(event, { text: `group ${key}` }, { key });
  await eventually(() => expect(ranOf('group')).toEqual(['fails group 1']));
  expect(await publisher.cancel(event, { key: '1' })).toBe('too_late');
  for (const key of ['2', '3']) expect(await publisher.cancel(event, { key })).toBe('canceled');
  const moved = await publisher.send(event, { text: 'group 2' }, { key: '2', delay: '1h' });
  for (const key of ['0', '4']) expect(await publisher.runNow(event, { key })).toBe('due');

  open();
  await reaches(first, { state: 'waiting', attempt: 1 });
  const leased = 'select from ingestion.line where message_id = $1 and lease is not null';
  await eventually(async () => expect(await rowsOf(pool, leased, [first])).toEqual([]));
  expect(await publisher.cancel(event, { key: '1' })).toBe('canceled');
  await reaches(last, { state: 'stored' });
  expect(ranOf('group')).toEqual(['fails group 1', 'group 4', 'group 0']);
  expect(await rowOf(moved)).toMatchObject({ state: 'waiting', is_later: true });
  const records = `select document ->> 'outcome' as outcome from ingestion_log.attempts where message_id = $1`;
  await eventually(async () => expect(await rowsOf(pool, records, [first])).toEqual([{ outcome: 'retrying' }]));
});

test('a retry that waits in the broker can be run now, or canceled and replaced', async () => {
  const { publisher, reminder } = system;
  const hurried = await publisher.send(reminder, { text: 'fails retry 1' }, { key: 'retry 1' });
  const canceled = await publisher.send(reminder, { text: 'fails retry 2' }, { key: 'retry 2' });
  for (const id of [hurried, canceled]) await reaches(id, { state: 'waiting', attempt: 1, lane: null });
  expect(await publisher.runNow(reminder, { key: 'retry 1' })).toBe('due');
  expect(await publisher.cancel(reminder, { key: 'retry 2' })).toBe('canceled');
  await publisher.send(reminder, { text: 'retry 3' }, { key: 'retry 2', delay: '1ms' });
  await reaches(hurried, { state: 'stored', attempt: 2 });
  await reaches(canceled, { state: 'stored', cycle: 1, attempt: 1 });
  expect(ranOf('retry').sort()).toEqual(['fails retry 1', 'fails retry 1', 'fails retry 2', 'retry 3']);
});

test('the publisher sends a new message for each call without a key', async () => {
  const { publisher, reminder } = system;
  const data = { text: 'keyless' };
  const ids = [
    await publisher.send(reminder, data),
    ...(await publisher.sendMany(reminder, [{ data }, { data, delay: '1ms' }])),
  ];
  for (const id of ids) await reaches(id, { state: 'stored' });
  expect(ranOf('keyless')).toHaveLength(3);
});

test('sendIn uses the outbox of an attached database, with keys, times, order and cancels', async () => {
  const { source, pool, reminder, event, ran, stop } = await start();
  onTestFinished(stop);
  const texts = ['a', 'b', 'a', '"data":é}', 'd'].map((text) => ({ text }));
  await withClient(source, async (client) => {
    await client.query('begin');
    await sendIn(client, event, { text: 'rolled back' });
    await client.query('rollback; begin');
    await sendIn(client, event, [{ text: 'first' }, { text: 'second' }]);
    await sendIn(client, event, texts, { key: ({ text }) => text });
    await expect(sendIn(client, event, { text: 'x'.repeat(255_000) })).rejects.toThrow('at most 250000 bytes');
    await client.query('commit');
  });
  await eventually(() => expect(ran).toEqual(['first', 'second', 'a', 'b', '"data":é}', 'd']));
  await withClient(source, async (client) => {
    await client.query('begin');
    const id = await sendIn(client, reminder, { text: 'old' }, { key: 'new', delay: '1d' });
    await client.query(`select ingestion.cancel('reminder', $1)`, [id]);
    await sendIn(client, reminder, [{ text: 'other' }, { text: 'new' }], { key: ({ text }) => text });
    await client.query('commit');
  });
  await eventually(async () => {
    expect(await countOutbox(source, 'app')).toEqual({ rows: 2, unpublished: 0 });
    expect(
      await rowsOf(
        pool,
        `select source, count(*)::int from ingestion.messages where state = 'stored' group by 1 order by 1`,
      ),
    ).toEqual([
      { source: 'app', count: 2 },
      { source: 'keyed:app', count: 6 },
    ]);
  });
  expect(ran.slice(6).sort()).toEqual(['new', 'other']);
});

test('SQL schedules and cancels messages, and the books count only the messages', async () => {
  const { source } = system;
  const send = async (when: string) =>
    (await rowsOf<{ id: string }>(source, `select ingestion.send('reminder', '{"text": "sql"}', ${when}) as id`))[0]
      ?.id ?? '';
  const kept = await send(`delay => '1 year'`);
  const canceled = await send(`at => now() + interval '1 day'`);
  await source.query(`begin; select ingestion.cancel('reminder', '${kept}'); rollback`);
  await source.query(`select ingestion.cancel('reminder', $1)`, [canceled]);
  expect(await countOutbox(source, 'app')).toMatchObject({ rows: 2 });
  await reaches(canceled, { state: 'discarded', error_message: 'canceled by system:app' });
  expect(await rowOf(kept)).toMatchObject({ state: 'waiting', is_later: true });
  await eventually(async () => expect(await countOutbox(source, 'app')).toEqual({ rows: 2, unpublished: 0 }));
  await expect(send(`at => 'infinity'`)).rejects.toThrow('at most a year ahead');

  // A stranger can neither cancel a message by its ID nor send an invalid time unnoticed.
  await publishRaw({ command: 'cancel', system: 'app', id: kept }, { type: COMMAND_TYPE });
  await publishRaw({ message_id: kept, data: { text: 'sql' }, send_at: 'tomorrow' }, { type: 'reminder' });
  const dead = `select source, error_message as error from ingestion.messages where state = 'dead' order by kind`;
  await eventually(async () =>
    expect(await rowsOf(system.pool, dead)).toEqual([
      { source: 'unknown', error: expect.stringContaining('SOURCE_USERS') as string },
      { source: 'unknown', error: expect.stringContaining('send_at must be') as string },
    ]),
  );
  expect(await rowOf(kept)).toMatchObject({ state: 'waiting' });
});

test('a command that no consumer answers is reported as still queued', async () => {
  const vhost = await createVhost(installedBroker());
  const publisher = createPublisher(vhost.url, { prefix: '', timeout: 120_000 });
  onTestFinished(async () => {
    await publisher.close();
    await vhost.delete();
  });
  await withChannel(vhost.url, async (channel) => {
    await channel.assertExchange('orders', 'direct');
    await channel.assertQueue('unread');
    await channel.bindQueue('unread', 'orders', INTAKE_KEY);
  });
  const deadline = new AbortController();
  const timer = vi.spyOn(AbortSignal, 'timeout').mockReturnValueOnce(deadline.signal);
  const canceling = publisher.cancel('reminder', { key: '1' });
  timer.mockRestore();
  // A queue confirms in order, so the command has been confirmed once a later message has.
  await eventually(async () => expect(await messagesIn(vhost.url, 'unread')).toBe(1));
  await publisher.send('reminder', {}, { key: '2', delay: '1h' });
  deadline.abort();
  await expect(canceling).rejects.toThrow('The command is still queued');
});
