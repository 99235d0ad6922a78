import * as main from '../index.ts';
import * as client from '../client.ts';
import * as testing from '../testing/index.ts';
import * as webhooks from '../plugins/webhooks/index.ts';
import { expect, onTestFinished, test, vi } from 'vitest';

const base = { name: 'note', data: main.Type.Object({}), handle: () => undefined };
const note = main.defineKind(base);
const config = main.defineConfig({ kinds: [note] });
const database = { query: () => Promise.reject(new Error('reached the database')) };
// A closed publisher still checks its arguments, but never connects.
const url = 'amqp://broker.invalid';
const publisher = main.createPublisher(url);
await publisher.close();

const exported: Record<string, unknown> = { ...main, ...client, ...testing, ...webhooks, ...publisher };
const call = async (name: string, ...given: unknown[]) =>
  await (exported[name] as (...all: unknown[]) => unknown)(...given);

/** For each function, maps the name that its error must have to the arguments of a wrong call. */
type Calls = Record<string, unknown[]>;
const each = (names: string, calls: Calls) => Object.fromEntries(names.split(' ').map((name) => [name, calls]));
/** Keeps a command from reaching a server, even if its check is missing. */
const env = { RABBITMQ_URL: 'none', DESTINATION_DATABASE_URL: 'none', INGESTION_URL: 'none' };
const COMMAND = { env: [null], config: [env] };
const WRONG: Record<string, Calls> = {
  defineKind: {
    definition: ['note'],
    'definition.name': [{}],
    data: [{ ...base, data: 'a' }],
    title: [{ ...base, title: 'a' }],
  },
  defineConfig: { definition: [[note]], kinds: [{ kinds: note }], 'sources.app': [{ sources: { app: null } }] },
  kindsOf: { 'kinds[1]': [note, base] },
  copyOf: { options: ['invoices'] },
  deadLettersOf: { queue: [], options: ['queue', 1] },
  orderRow: { message: [{}] },
  ...each('slack webhook', { url: [{}], options: [undefined, 'a'] }),
  ...each('stripe github shopify standardWebhooks', { options: ['secret'] }),
  isSameSignature: { given: [1, 'a'], expected: ['a', {}] },
  createPublisher: {
    url: [],
    options: [url, 'a'],
    'options.timeout': [url, { timeout: '5s' }],
    'options.system': [url, { system: 1 }],
  },
  send: { kind: [base, {}], options: [note, {}, 'key'], delay: [note, {}, { delay: 5_000 }] },
  sendMany: { kind: [[{ data: {} }]], messages: [note, {}] },
  ...each('cancel runNow', { kind: [{ key: 'a' }], options: [note, 'a'] }),
  sendIn: {
    'client, the first argument,': [note, note, []],
    kind: [database, 'note', {}],
    options: [database, note, {}, null],
  },
  ...each('outcome cancelIn', {
    'client, the first argument,': [note, { kind: note, key: 'a' }],
    message: [database, '42'],
    'message.kind': [database, { kind: 'note', key: 'a' }],
    'message.key': [database, { kind: note, key: 7 }],
    'message.id': [database, { kind: note, id: 'a' }],
  }),
  findMessages: {
    'options.state': [database, { state: 'failed' }],
    'options.group': [database, { group: '' }],
    'options.limit': [database, { limit: 0 }],
    'options.after': [database, { after: 'a' }],
    'options.withData': [database, { withData: 'yes' }],
  },
  scheduleIn: {
    kind: [database, 'note', {}],
    options: [database, note, {}],
    'options.key': [database, note, {}, { cron: '* * * * *' }],
    'options.cron': [database, note, {}, { key: 'a', cron: 5 }],
    'options.timeZone': [database, note, {}, { key: 'a', cron: '* * * * *', timeZone: 'Lisbon' }],
  },
  unscheduleIn: { kind: [database, 'note'], 'options.key': [database, note, { key: 'a'.repeat(256) }] },
  findSchedules: { 'options.kind': [database, {}], 'options.key': [database, { kind: note, key: null }] },
  countMessages: { 'options.kind': [database, { kind: 'note' }], 'options.group': [database, { group: null }] },
  ...each('startConsumer consumeUntilIdle startWeb startForTest', { config: [], options: [config, null] }),
  startSource: { config: [{ kinds: [note] }], name: [config], 'options.signal': [config, 'a', { signal: 1 }] },
  deskHandler: { 'options.config': [{}], 'options.prefix': [{ config, prefix: 'ops' }] },
  deskPlugin: { app: [{}], 'options.config': [{ addHook: vi.fn() }, {}] },
  ...each('runConsumer runSource runWeb runKafkaRelay runDoctor start clean migrate planMigrations', COMMAND),
  ...each('stop logs balance', { env: [null] }),
  verify: {
    ...COMMAND,
    'options.tables': [env, config, { tables: 'invoices' }],
    'options.repair': [env, config, { repair: 'false' }],
  },
  republish: { ...COMMAND, 'options.table': [env, config, {}] },
  ...each('importQueue previewImport', { ...COMMAND, 'options.as': [env, config, { queue: 'a', kind: 'a', as: 'a' }] }),
  deskUser: { env: [null], args: [env] },
  init: { folder: [] },
  sentIn: { 'client, the first argument,': [note] },
  tryKind: {
    kind: ['note', {}],
    options: [note, {}, 2],
    'options.scheduledAt': [note, {}, { scheduledAt: 'now' }],
    'options.waits': [note, {}, { waits: { a: [{ state: 'done' }] } }],
  },
  untilWaiting: { system: [], messageId: [database, 'a'], step: [database, crypto.randomUUID()] },
  waitFor: {
    messages: ['a'],
    'messages[0]': [[note]],
    'options.timeout': [[]],
    'options.onDead': [[], { timeout: '1d', onDead: 'skip' }],
  },
  sleepFor: { duration: [5_000] },
};
const TAKE_ANYTHING = [
  'close',
  'Ended',
  'ConfigurationError',
  'InvalidMessageError',
  'InvalidSignatureError',
  'TransientError',
];

test('every public function is covered here', () => {
  const functions = Object.keys(exported).filter((name) => typeof exported[name] === 'function');
  expect(functions.sort()).toEqual([...Object.keys(WRONG), ...TAKE_ANYTHING, 'RetryLater', 'Unavailable'].sort());
});

test.each(Object.entries(WRONG))('%s names its wrong argument', async (name, calls) => {
  for (const [wrong, given] of Object.entries(calls))
    await expect(call(name, ...given)).rejects.toThrow(`${wrong} must be`);
});

test('an error shows the type of a value, but not a secret', async () => {
  await expect(call('stripe', 'whsec_a')).rejects.toThrow(
    /^stripe: options must be an object like { secret }, but it is a string$/,
  );
  await expect(call('tryKind', Promise.resolve(note))).rejects.toThrow('a promise. Await it first');
  expect(() => new main.RetryLater(undefined as never)).toThrow('the delay "undefined" is not');
});

test.each([
  ['findMessages', [database, { state: 'failed' }], '"failed"'],
  ['findMessages', [database, { state: ['dead'] }], 'an array'],
  ['outcome', [database, crypto.randomUUID(), { wait: '10' }], '"10"'],
  ['outcome', [database, 'ana@example.com'], 'not a UUID. For a key, pass { kind, key }'],
  ['cancelIn', [database, { kind: note, id: 'a' }], 'not a UUID'],
  ['cancelIn', [database, { kind: note }], 'an object with neither key nor id'],
  ['cancelIn', [database, { kind: note, id: 'a', key: 'a' }], 'an object with both key and id'],
  ['untilWaiting', [database, 'a'], 'not a UUID'],
  ['previewImport', [env, config, { queue: 'a', kind: 'a', as: 'died' }], '"died"'],
])('%s names the mistake in a value of the right type (%#)', async (name, given, mistake) => {
  await expect(call(name, ...given)).rejects.toThrow(`, but it is ${mistake}`);
});

test.each([
  [[undefined, {}], 'kind must be a kind or its name'],
  [[note, {}, 'key'], 'options must be an object'],
  [[note, {}, { jobId: 'a' }], 'jobId is not an option. Use key'],
])('send in a handler names its wrong argument (%#)', async (given, fault) => {
  const kind = main.defineKind({ ...base, handle: (_, { send }) => send(...(given as [string, object])) });
  expect((await testing.tryKind(kind, {})).error?.message).toContain(fault);
});

test('Unavailable needs the name of a service', () => {
  expect(() => new main.Unavailable('')).toThrow('Unavailable: service must be a non-empty string, but it is empty');
});

test('an unknown option causes one warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  for (const attempts of [2, 3])
    expect(await call('tryKind', note, {}, { attempts })).toMatchObject({ state: 'stored' });
  await expect(call('sendMany', note, [{ data: {}, key: 'a', opts: { jobId: 'a', attempts: 3 } }])).rejects.toThrow(
    'is closed',
  );
  expect(warn.mock.calls.flat()).toEqual([
    'tryKind: attempts is not an option, so it is ignored. Did you mean attempt?',
    expect.stringContaining('opts is not an option, so it is ignored. Set key and delay directly'),
  ]);
});

test('the message about a BullMQ or pg-boss option names our equivalent', async () => {
  const configWith = (options: object) => main.defineConfig({ kinds: [main.defineKind({ ...base, ...options })] });
  expect(() => configWith({ schedule: { cron: '0 3 * * *', tz: 'UTC' } })).toThrow(/tz .* Use timeZone$/m);
  expect(() => configWith({ lane: { limiter: {} } })).toThrow('Use total.rate');
  expect(configWith({ retryLimit: 1, jobId: 'a' }).warnings).toEqual([
    'kind "note": retryLimit is not an option, so it is ignored. Use retries.attempts',
    'kind "note": jobId is not an option, so it is ignored. Use key when you send a message',
  ]);
  await expect(call('sendIn', database, note, {}, { priority: 1 })).rejects.toThrow('Use priority of the kind');
});

test('sendIn refuses an array that cannot fit before it validates an entry', async () => {
  const check = vi.fn(() => expect.fail('validated'));
  const send = (count: number, data: object) =>
    main.sendIn(database, main.defineKind({ ...base, check }), Array<object>(count).fill(data));
  await expect(send(1_000_000, {})).rejects.toThrow('data has 1000000 entries, but the limit is 721600');
  // With its envelope, this entry has 512 bytes.
  const entry = { a: 'a'.repeat(403) };
  await expect(send(2 ** 17 + 500, entry)).rejects.toThrow('at most 64 MiB');
  await expect(send(2 ** 17, entry)).rejects.toThrow('validated');
});
