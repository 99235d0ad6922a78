import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { createPublisher, defineConfig, defineKind, startConsumer, Type } from '../../index.ts';
import * as pauses from '../../runtime/abort.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { queryOnce } from '../harness/query-once.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { createVhost, drain, installedBroker, withChannel } from '../harness/vhosts.ts';

const data = Type.Object({ n: Type.Integer() });
const ran: number[] = [];
const handle = ({ n }: { n: number }) => void ran.push(n);
const inOrder = { data, handle, group: () => 'account', ordered: true, lane: { name: 'accounts' } };
const plain = defineKind({ name: 'plain', data, handle });
const slow = defineKind({ name: 'slow', data, handle, lane: { concurrency: 2 } });
const debit = defineKind({ name: 'debit', ...inOrder });
const credit = defineKind({ name: 'credit', ...inOrder });
const failing = defineKind({ name: 'failing', data, handle: () => Promise.reject(new Error('on purpose')) });

async function start() {
  const [vhost, destination] = await Promise.all([createVhost(installedBroker()), createDestination()]);
  const env = { RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url };
  const config = defineConfig({ kinds: [plain, slow, debit, credit, failing] });
  const logger = pino({ level: 'silent' });
  // The slow lane used to have no limit.
  await (
    await startConsumer(defineConfig({ kinds: [plain, defineKind({ name: 'slow', data, handle })] }), { env, logger })
  ).stop();
  const consumer = await startConsumer(config, { env, logger });
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('copies');
    for (const key of ['order', 'lane_slow', 'lane_failing']) await channel.bindQueue('copies', 'orders', key);
  });
  const publisher = createPublisher(vhost.url, { prefix: '', timeout: LONGEST_WAIT });
  async function stop() {
    await Promise.all([publisher.close(), consumer.stop()]);
    await Promise.all([vhost.delete(), destination.drop()]);
  }
  return { vhost, destination, publisher, stop };
}

let system: Awaited<ReturnType<typeof start>>;
beforeAll(async () => {
  system = await start();
});
afterAll(() => system.stop());

const range = (first: number, length: number) => Array.from({ length }, (_, n) => first + n);
const entryOf = (n: number) => ({ data: { n }, key: String(n) });
const ranAmong = (numbers: number[]) => ran.filter((n) => numbers.includes(n));
/** The number of messages in each delivery of a kind that was published since the last call. */
const sizesOf = async (kind: string) =>
  (await drain(system.vhost.url, 'copies'))
    .filter(({ properties }) => properties.type === kind)
    .map(({ properties }) => Number(properties.headers?.members ?? 1));

test('concurrent sends share a delivery, and each message keeps its own body and trace', async () => {
  const { publisher, destination } = system;
  const traceOf = (n: number) => `00-${String(n).repeat(32)}-${'b'.repeat(16)}-01`;
  const send = (n: number) => publisher.send(failing, { n }, { key: String(n), traceparent: traceOf(n) });
  const ids = await Promise.all(range(1, 9).map(send));
  expect(await sizesOf('failing')).toEqual([9]);
  const text = `select traceparent, convert_from(body, 'utf8')::json as body from ingestion.message_bodies order by 1`;
  const expected = ids.map((message_id, n) => ({
    traceparent: traceOf(n + 1),
    body: { message_id, origin: { system: 'application' }, data: { n: n + 1 } },
  }));
  await eventually(async () => expect(await queryOnce(destination.url, text)).toEqual(expected));
});

test('sendMany returns the IDs of send, and a repeated key runs once', async () => {
  const { publisher } = system;
  const numbers = range(100, 120);
  const ids = await publisher.sendMany(plain, [100, ...numbers].map(entryOf));
  expect(await sizesOf('plain')).toEqual([50, 50, 21]);
  await eventually(() => expect(ranAmong(numbers).sort()).toEqual(numbers));
  expect([ids.length, new Set(ids).size]).toEqual([121, 120]);
  expect(await publisher.send(plain, { n: 219 }, { key: '219' })).toBe(ids.at(-1));
  expect(await publisher.sendMany(plain, [])).toEqual([]);
});

test('sendMany sends nothing if an entry is invalid, and a slow lane gets no lists', async () => {
  const { publisher } = system;
  await expect(publisher.sendMany(slow, [300, 0.5].map(entryOf))).rejects.toThrow(/entry 1 is invalid: .*data\.n/);
  await expect(publisher.sendMany(slow, [{ data: { n: 300 }, key: '' }])).rejects.toThrow('entry 0 of sendMany needs');
  await publisher.sendMany(slow, range(301, 3).map(entryOf));
  expect(await sizesOf('slow')).toEqual([1, 1, 1]);
});

test('an entry of sendMany can be scheduled', async () => {
  const { publisher } = system;
  await publisher.sendMany(plain, [entryOf(400), { ...entryOf(401), delay: '1d' }, entryOf(402)]);
  expect(await publisher.cancel(plain, { key: '401' })).toBe('canceled');
  await eventually(() => expect(ranAmong(range(400, 3)).sort()).toEqual([400, 402]));
});

test('ordered kinds that share a group keep the order of concurrent calls', async () => {
  const kinds = [debit, debit, credit, 'debit', 'credit', debit, 'credit'];
  for (const numbers of [range(500, 21), range(600, 21)]) {
    await Promise.all(numbers.map((n) => system.publisher.send(kinds[n % 7] ?? '', { n }, { key: String(n) })));
    await eventually(() => expect(ranAmong(numbers)).toEqual(numbers));
  }
});

test('a key that is still pending does not let later calls overtake the rest of sendMany', async () => {
  await Promise.all([[650], [650, 651], [652]].map((some) => system.publisher.sendMany(debit, some.map(entryOf))));
  await eventually(() => expect(ranAmong(range(650, 3))).toEqual(range(650, 3)));
});

test('sendMany gets through a queue that is shorter than the call', async () => {
  const { vhost, publisher } = system;
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('lane_short', { maxLength: 250, arguments: { 'x-overflow': 'reject-publish' } });
    await channel.bindQueue('lane_short', 'orders', 'lane_short');
  });
  const arrived = new Set<unknown>();
  const read = async () => {
    for (const { properties } of await drain(vhost.url, 'lane_short')) arrived.add(properties.messageId);
  };
  // The queue is only emptied between two tries.
  const { pause } = pauses;
  vi.spyOn(pauses, 'backoffDelay').mockReturnValue(-1);
  vi.spyOn(pauses, 'pause').mockImplementation((delay, stop) => (delay < 0 ? read() : pause(delay, stop)));
  onTestFinished(() => void vi.restoreAllMocks());
  const ids = await publisher.sendMany('short', range(0, 400).map(entryOf));
  await read();
  expect(arrived).toEqual(new Set(ids));
});

test('sendMany keeps its order although the connection breaks', async () => {
  const proxy = await startTcpProxy(Number(new URL(system.vhost.url).port));
  onTestFinished(() => proxy.close());
  const publisher = createPublisher(through(proxy, system.vhost.url), { prefix: '', timeout: LONGEST_WAIT });
  onTestFinished(() => publisher.close());
  const numbers = range(700, 130);
  await publisher.send(debit, { n: 699 }, { key: '699' });
  const sending = publisher.sendMany(debit, numbers.map(entryOf));
  setImmediate(() => proxy.reset());
  await sending;
  await eventually(() => expect(ranAmong(numbers)).toEqual(numbers));
});
