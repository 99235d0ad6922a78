import { randomUUID } from 'node:crypto';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { findMessages, showMessage } from '../../../cli/api-client/messages.ts';
import { runAction } from '../../../cli/api-client/terminal.fixture.ts';
import { settle } from '../../../db/destination/messages/settle.ts';
import { reportRunning } from '../../../db/destination/running.ts';
import { readRunningJobs } from '../../../db/destination/scheduler/jobs.ts';
import { defineKind } from '../../../messages/define-kind.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { newMessage, type Outcome } from '../../../messages/message.ts';
import { createDesk } from '../access/desk.fixture.ts';
import { registerCommands } from '../dead-letters/commands.ts';
import { registerDeadLetters } from '../dead-letters/dead-letters.ts';
import { silent } from '../dead-letters/letters.fixture.ts';
import { type MessageDetails, registerMessageDetails } from './details.ts';
import { type FoundPage, registerSearch } from './search.ts';

const beforeHiding = defineKind({
  name: 'charge',
  data: Type.Object({}),
  keep: { data: '1h', result: '1h' },
  handle: () => undefined,
});
const kinds = kindsOf({ ...beforeHiding, hide: ['email'] });

const stored = { state: 'stored', kind: beforeHiding, row: {} } as const;
const retry: Outcome = { state: 'waiting', delay: 3_600_000, error: { kind: 'transient', message: 'busy' } };
const death = (message = 'no'): Outcome => ({
  state: 'dead',
  reason: 'attempts_exhausted',
  error: { kind: 'transient', message },
  title: 'Payment',
});

function messageOf(json: string) {
  const messageId = randomUUID();
  const body = Buffer.from(`{"message_id":"${messageId}","origin":{"system":"webshop"},"data":${json}}`);
  return newMessage({ messageId, kind: 'charge', source: 'webshop', traceparent: undefined, body: () => body });
}

async function setUp() {
  const desk = await createDesk({}, (app, given) => {
    const services = {
      ...{
        ...given,
        deskPool: given.pool,
        kinds,
        lanes: lanesOf(kinds),
        logger: silent,
        sourceApis: [],
        maxAttempts: 5,
      },
      ...{
        attemptLog: { attemptsOf: () => Promise.resolve([]) },
        attemptLogTtl: 0,
        queues: { readyIn: () => Promise.resolve(0) },
      },
    };
    registerSearch(app, services);
    registerMessageDetails(app, services, []);
    registerDeadLetters(app, services);
    registerCommands(app, services);
  });
  const { token } = await desk.logIn('operator');
  const add = async (json: string, outcome: Outcome) => {
    const message = messageOf(json);
    await settle(desk.pool, [{ message, outcome, endedAt: new Date(), durationMs: 1 }]);
    return message.messageId;
  };
  return { ...desk, token, add, get: async <T>(url: string) => (await desk.get(url, token)).json<T>() };
}
const idsOf = (rows: { message_id: string }[]) => rows.map(({ message_id: id }) => id);

test('a message shows its state, its actions, and to a viewer its data and result', async () => {
  const { app, pool, endput, token, add, get } = await setUp();
  const show = (id: string) => get<MessageDetails>(`/v0/messages/${id}?content=true`);
  const done = await add('{"email":"ana@example.com","n":12345678901234567890}', {
    ...stored,
    keepsData: true,
    keptResult: { json: '"to ana@example.com"' },
  });
  const data = '{"email":"[hidden]","n":12345678901234567890}';
  expect(await show(done)).toMatchObject({
    job: { state: 'stored' },
    actions: [],
    data: { text: data },
    result: { text: '"to [hidden]"' },
  });
  expect((await app.inject(`/v0/messages/${done}?content=true`)).statusCode).toBe(401);
  const large = await add('1', { ...stored, keptResult: { notKept: 'too_large' } });
  expect(await show(large)).toMatchObject({ data: { missing: 'not_kept' }, result: { missing: 'too_large' } });
  await endput(`update messages set changed_at = now() - interval '2h' where message_id = $1`, [large]);
  expect(await show(large)).toMatchObject({ data: { missing: 'expired' } });
  const retrying = await add('[1]', retry);
  expect(await show(retrying)).toMatchObject({
    actions: ['cancel', 'run'],
    data: { text: '[1]' },
    result: { missing: 'not_yet' },
  });
  expect(await show(await add('2', death()))).toMatchObject({ actions: ['redrive', 'discard'], data: { text: '2' } });

  const message = messageOf('3');
  const { messageId } = message;
  await reportRunning(pool, randomUUID(), [messageId], [{ message, elapsed: 0 }]);
  await endput(`update ingestion.running set until = 'infinity'`);
  expect(await show(messageId)).toMatchObject({ kind: 'charge', job: { state: 'running', attempt: 1 }, actions: [] });
  expect(await readRunningJobs(pool, { kinds: ['charge'], limit: 9, after: undefined })).toMatchObject([{ messageId }]);
  const list = (query: string) => get<FoundPage>(`/v0/messages?kind=charge&limit=1&job_state=${query}`);
  expect(idsOf((await list('running')).messages)).toEqual([messageId]);
  const { messages, next } = await list('stored');
  expect(idsOf(messages)).toEqual([done]);
  expect(await list(`stored&after=${next}`)).toMatchObject({ messages: [{ message_id: large }], next: null });

  app.server.keepAliveTimeout = 0;
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const printed = async (env = {}) =>
    (await runAction(url, (terminal) => showMessage(terminal, done), false, env)).text;
  expect(await printed({ INGESTION_TOKEN: token })).toContain(`DATA\n${data}\n\nRESULT\n"to [hidden]"`);
  expect(await printed()).not.toContain('DATA');
  const { text } = await runAction(url, (terminal) => findMessages(terminal, [], { state: 'retrying', limit: 9 }));
  expect(text.trim().split('\n').slice(1)).toEqual([expect.stringMatching(`${retrying}.*retrying +busy`)]);
});

test('searches find values in errors and data, but nothing that the reader cannot see', async () => {
  const { app, endput, token, add, get } = await setUp();
  const json = String.raw`{"customer":"cus_1013","email":"ana@example.com","names":["M\u00DCller","Ærø","\ud83c\udf75","a\/b \"it's\" c\\d"]}`;
  const letter = await add(json, death('ÉCHEC for [hidden]'));
  const escaped = await add(String.raw`["\u0063us_2000"]`, death());
  const large = await add(`["${'x'.repeat(9_000)} cus_3000"]`, death());
  const search = async (q: string) => {
    const query = `q=${encodeURIComponent(q)}&limit=2`;
    const { messages, next } = await get<FoundPage>(`/v0/messages?${query}`);
    expect(next).toBeNull();
    expect(await get(`/v0/dead-letters?${query}`)).toMatchObject({
      dead_letters: idsOf(messages).map((id) => ({ message_id: id })),
      next,
    });
    expect(await get(`/v0/dead-letters/groups?${query}`)).toMatchObject({ groups: messages.map(() => ({ count: 1 })) });
    return messages.map(({ matched, message_id: id }) => `${matched} ${id}`);
  };
  expect(await search('cus_3000')).toEqual([`data ${large}`]);
  await endput('delete from messages where message_id = $1', [large]);
  for (const q of ['CUS_1013', '"cus_1013"', 'müller', 'ærØ', '🍵', `a/b "it's" c\\d`])
    expect(await search(q), q).toEqual([`data ${letter}`]);
  expect(await search(letter.slice(-8).toUpperCase())).toEqual([`id ${letter}`]);
  expect(await search('échec')).toEqual([`error ${letter}`]);
  expect(await search('cus_2000')).toEqual([`data ${escaped}`]);
  for (const q of ['ana@example.com', 'ana@', 'webshop', 'customer', 'cus%1013', 'u00dc', '"cus_101"', '"paym"'])
    expect(await search(q), q).toEqual([]);
  for (const path of ['messages', 'dead-letters', 'dead-letters/groups']) {
    expect((await app.inject(`/v0/${path}?q=cus_1013`)).body).not.toContain(letter);
    expect((await app.inject(`/v0/${path}?q=paym`)).body).toContain(letter);
  }

  const [waiting, kept, unkept] = [
    await add(json, retry),
    await add(json, { ...stored, keepsData: true }),
    await add(json, { ...stored, keepsData: true }),
  ];
  await endput('delete from ingestion.kept_data where message_id = $1', [unkept]);
  expect(idsOf((await get<FoundPage>('/v0/messages?q=cus_1013')).messages)).toEqual([letter, waiting, kept]);
  expect(idsOf((await get<FoundPage>('/v0/messages?q=cus_1013&job_state=stored')).messages)).toEqual([kept]);

  // The letter is now beyond the first chunk.
  await endput(
    `insert into messages (message_id, kind, source, state, died_at) select gen_random_uuid(), 'charge', 'app', 'dead', now() from generate_series(1, 2000)`,
  );
  const headers = { authorization: `Bearer ${token}` };
  const redrive = async (filter: object) =>
    (await app.inject({ method: 'POST', url: '/v0/dead-letters/redrive', headers, body: { selection: { filter } } }))
      .statusCode;
  for (const filter of [{ title: 'cus_1013' }, { q: 'ana@' }, { q: ' ' }, { q: 'cus_1013', kind: 'other' }])
    expect(await redrive(filter)).toBe(400);
  expect(await redrive({ q: 'cus_1013' })).toBe(202);
  expect(await endput('select filter, message_ids from operations')).toEqual([
    { filter: { q: '…' }, message_ids: [letter] },
  ]);
});
