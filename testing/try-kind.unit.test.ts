import { expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import {
  type AttemptContext,
  defineKind,
  InvalidMessageError,
  notYet,
  RetryLater,
  type Send,
  Unavailable,
} from '../index.ts';
import { tryKind } from './index.ts';

const data = z.object({ to: z.email(), subject: z.string().default('Hello') });
const to = 'ana@example.com';
const failing = (error: Error) =>
  defineKind({ name: 'mail', data, retries: { attempts: 2, delays: ['3s'] }, handle: () => Promise.reject(error) });

test('a success has the result of the handler and its log lines', async () => {
  const mail = defineKind({
    ...{ name: 'mail', data },
    handle: ({ subject }, { log }) => {
      log.info({ subject }, 'sent');
      return subject.length;
    },
  });
  const messageId = crypto.randomUUID();
  expect(await tryKind(mail, { to }, { messageId })).toEqual({
    ...{ state: 'stored', result: 5, row: {} },
    logs: [{ level: 'info', msg: 'sent', subject: 'Hello', kind: 'mail', message_id: messageId }],
    followUps: [],
  });
});

test('invalid data, and data that check refuses, are dead at once', async () => {
  const check = () => {
    throw new InvalidMessageError('blocked');
  };
  const mail = defineKind({ name: 'mail', data, check, handle: () => undefined });
  const invalid = await tryKind(mail, { to: 'ana' });
  expect(invalid).toMatchObject({ state: 'dead', reason: 'invalid_message' });
  expect(invalid.error?.message).toMatch(/^data\.to: /);
  expect(await tryKind(mail, { to })).toMatchObject({ state: 'dead', error: { message: 'blocked' } });
});

test('a failure follows the retry policy of the kind', async () => {
  const kind = failing(new Error('busy'));
  expect(await tryKind(kind, { to })).toMatchObject({ state: 'retrying', delay: 3_000, error: { message: 'busy' } });
  expect(await tryKind(kind, { to }, { attempt: 2 })).toMatchObject({ state: 'dead', reason: 'attempts_exhausted' });
  expect(await tryKind(failing(new RetryLater('1m')), { to })).toMatchObject({ delay: 60_000 });
  expect(await tryKind(failing(new Unavailable('smtp')), { to })).toMatchObject({ service: 'smtp' });
});

test.each([
  [undefined, 4, false],
  [undefined, 5, true],
  [1, 1, true],
  [20, 19, false],
  [20, 20, true],
  [20, 21, true],
])(
  'with a limit of %s, isLastAttempt of attempt %i says whether a failure is final',
  async (attempts, attempt, isLast) => {
    const seen: unknown[] = [];
    const kind = defineKind({
      ...{ name: 'mail', data },
      retries: { ...(attempts && { attempts }), backoff: { first: '1s', max: '1h' } },
      handle: (_, { isLastAttempt }) => seen.push(isLastAttempt),
      store: (_, { isLastAttempt }) => Promise.reject(new Error(String(seen.push(isLastAttempt)))),
    });
    const client = { query: () => Promise.resolve({ rows: [] }) };
    const { state, delay } = await tryKind(kind, { to }, { attempt, client });
    expect(seen).toEqual([isLast, isLast]);
    expect([state, delay]).toEqual(isLast ? ['dead', undefined] : ['retrying', attempts ? 3_600_000 : 8_000]);
  },
);

test('each step has its own last attempt', async () => {
  const kind = defineKind({
    ...{ name: 'mail', data, retries: { attempts: 2 } },
    steps: {
      first: (_, { isLastAttempt }) => isLastAttempt,
      second: (_, { isLastAttempt, results }) => [results.first as unknown, isLastAttempt],
    },
  });
  expect((await tryKind(kind, { to }, { attempt: 2 })).result).toEqual([true, false]);
});

test('steps run in order, with queries, and their row is checked', async () => {
  const kind = defineKind({
    ...{ name: 'mail', data, table: 'mails', columns: ['id'] },
    steps: {
      find: async (_, { query }) => (await query('select id from people', []))[0] ?? notYet,
      send: (_, { results }) => results.find as unknown,
    },
  });
  expect(await tryKind(kind, { to }, { query: () => [{ id: 1 }] })).toMatchObject({ state: 'stored', row: { id: 1 } });
  expect(await tryKind(kind, { to }, { query: () => [] })).toMatchObject({ state: 'postponed', step: 'find' });
  expect((await tryKind(kind, { to })).error?.message).toContain('pass the option query');
  const wrong = await tryKind(kind, { to }, { results: { find: { name: 'ana' } } });
  expect(wrong.error?.message).toContain('not a column of mails');
});

test('without a client, the outcome says that store did not run', async () => {
  const kind = defineKind({ name: 'mail', data, store: () => Promise.reject(new Error('it ran')) });
  expect(await tryKind(kind, { to })).toMatchObject({ result: { to }, store: 'did not run: pass the option client' });
});

test('an error that a handler returns is not a success', async () => {
  const kind = defineKind({ name: 'mail', data: z.object({}), handle: () => new RetryLater('3s') });
  const { state, error } = await tryKind(kind, {});
  expect(state).toBe('dead');
  expect(error?.message).toContain('the handler returned an error instead of throwing it');
});

test.each([
  [undefined, 'needs data'],
  [{ to: z.email() }, 'Wrap it in a schema'],
])('a kind without a schema is refused', (data, error) => {
  expect(() => defineKind({ name: 'mail', data: data as never, handle: () => undefined })).toThrow(error);
});

test('a deletion runs onDelete with the key as the handler sees it, and fails like any attempt', async () => {
  const keys: unknown[] = [];
  const data = z.object({ id: z.number(), day: z.string().transform((day) => new Date(day)), name: z.string() });
  const kindWith = (onDelete: (key: z.output<typeof data>) => unknown) =>
    defineKind({ name: 'index', data, handle: () => undefined, onDelete });
  const tryWith = (onDelete: Parameters<typeof kindWith>[0], id: unknown = 5) =>
    tryKind(kindWith(onDelete), { id, day: '2026-01-02' }, { deleted: true });

  // A source that does not know of onDelete yet sends texts.
  for (const id of [5, '5']) expect(await tryWith((key) => keys.push(key), id)).toMatchObject({ state: 'deleted' });
  expect(keys).toEqual(Array(2).fill({ id: 5, day: new Date('2026-01-02') }));
  expect(await tryWith(() => Promise.reject(new Unavailable('search')))).toMatchObject({ state: 'unavailable' });
  const mistaken = await tryWith(({ name }) => name);
  expect(mistaken.state).toBe('retrying');
  expect(mistaken.error?.message).toContain('has read "name", but it only gets the key of the row: id, day');
});

test('the follow-ups are those that a consumer would commit', async () => {
  const mail = defineKind({ name: 'mail', data, handle: () => undefined });
  const signUp = defineKind({
    ...{ name: 'sign-up', data },
    steps: {
      greet: (_, { send }) => {
        send(mail, { to }, { delay: '1h', key: 'hello' });
        send(mail, { to, subject: 'Again' }, { key: 'hello' });
        send('sms', { text: 'Hello' });
      },
      confirm: (_, { send }) => {
        send(mail, { to });
        // @ts-expect-error The data has the type of its kind.
        send(mail, { to: 5 });
      },
    },
  });
  const { state, error, followUps } = await tryKind(signUp, { to });
  expect([state, error?.message]).toEqual(['dead', expect.stringContaining('cannot send a message of kind "mail"')]);
  expect(followUps).toMatchObject([
    { kind: 'mail', data: { to }, key: 'hello', delay: '1h', at: expect.any(Date) as Date },
    { kind: 'sms', data: { text: 'Hello' } },
  ]);
});

test('send only logs an error after its attempt has ended', async () => {
  let late: Send | undefined;
  const mail = defineKind({ name: 'mail', data, handle: (_, { send }) => void (late = send) });
  const { logs } = await tryKind(mail, { to });
  expect(late?.(mail, { to })).toBe('00000000-0000-0000-0000-000000000000');
  expect(logs).toMatchObject([{ level: 'error', kind: 'mail' }]);
});

test('a test can call a handler directly, with the smallest context', async () => {
  const handle = ({ subject }: { subject: string }, { attempt }: AttemptContext) => `${subject} ${attempt}`;
  const mail = defineKind({ name: 'mail', data, handle });
  const [messageId, signal] = [crypto.randomUUID(), new AbortController().signal];
  const context: AttemptContext = { messageId, attempt: 2, results: {}, signal, query: () => Promise.resolve([]) };
  expect(await mail.handle({ message_id: messageId, data: { to, subject: 'Hi' } }, context)).toBe('Hi 2');
});

test('progress is listed, and an invalid fraction is only logged, once', async () => {
  const kind = defineKind({ name: 'mail', data, handle: (_, { progress }) => [0.4, NaN, 40, 1].forEach(progress) });
  expect(await tryKind(kind, { to })).toMatchObject({ state: 'stored', progress: [0.4, 1], logs: [{ level: 'warn' }] });
});

test("a kind's timeout applies, and an invalid one is refused", async () => {
  const run = (timeout: string) =>
    tryKind(defineKind({ name: 'mail', data, timeout, handle: () => new Promise(() => undefined) }), { to });
  expect((await run('5ms')).error?.message).toBe('no result after 5 ms');
  for (const timeout of ['49h', '0s', 'long']) await expect(run(timeout)).rejects.toThrow('kind "mail": timeout');
});

test.each([
  ['begin, send, rollback', true],
  ['begin, begin, send, commit, rollback', true],
  ['savepoint a, send, rollback to a', true],
  ['begin, send, commit', false],
  ['send, begin, rollback, send', false],
  ['begin, send, begin, rollback, commit', false],
  ['begin, send, rollback, throw', false],
])('a store that runs %s warns about a send that outlives its rollback: %s', async (script, warns) => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => emitWarning.mockRestore());
  const kind = defineKind({
    ...{ name: script.replaceAll(/\W+/g, '-'), data, handle: () => 1 },
    async store(_, { client, send }) {
      for (const step of script.split(', ')) {
        if (step === 'throw') throw new Error('failed');
        if (step === 'send') send('other', {});
        else await client.query(step);
      }
    },
  });
  const { followUps } = await tryKind(kind, { to }, { client: { query: () => Promise.resolve({ rows: [] }) } });
  expect(followUps.length > 0).toBe(!script.endsWith('throw'));
  expect(emitWarning.mock.calls).toEqual(warns ? [[expect.stringContaining('the message is still sent')]] : []);
});
