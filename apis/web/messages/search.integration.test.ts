import { randomUUID } from 'node:crypto';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { insertAllWaiting } from '../../../db/destination/messages/accept.ts';
import { change } from '../../../db/destination/messages/change.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { receive } from '../../../db/destination/messages/receive.ts';
import { type Place, searchMessages } from '../../../db/destination/messages/search.ts';
import { settle } from '../../../db/destination/messages/settle.ts';
import { beginCycle } from '../../../db/destination/messages/transitions.ts';
import { receivedMessageOf } from '../../../messages/incoming.ts';
import { contentOf } from '../../../messages/content.ts';
import { defineKind } from '../../../messages/define-kind.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { type Message, newMessage, type Outcome } from '../../../messages/message.ts';
import { envelopeOf, HTTP_SOURCE, idOfKey, idOfRequest } from '../../../messages/outgoing.ts';
import { copyOf } from '../../../messages/source-table.ts';
import { rowMessageId } from '../../../tables/read/outgoing.ts';
import { registerLetter } from '../dead-letters/letter.ts';
import { silent } from '../dead-letters/letters.fixture.ts';
import { createDesk } from '../access/desk.fixture.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { type MessageDetails, registerMessageDetails } from './details.ts';
import { type FoundPage, registerSearch } from './search.ts';

const data = Type.Object({ subject: Type.String() });
const handle = () => undefined;
const mail = defineKind({ name: 'mail', data, title: ({ subject }) => subject, handle });
const ping = defineKind({ name: 'ping', data, handle });
const kinds = kindsOf(mail, ping, copyOf()('invoices'));

const stored: Outcome = { state: 'stored', kind: mail, row: {} };
const errorOf = (message: string) => ({ kind: 'transient', message, stack: 'Error\n    at handle' }) as const;
const retry = (why: string): Outcome => ({ state: 'waiting', delay: 60_000, error: errorOf(why) });
const death = (why: string, title: string): Outcome => ({
  ...{ state: 'dead', reason: 'attempts_exhausted' },
  ...{ error: errorOf(why), title },
});

function messageOf(subject: string, { key = subject, kind = 'mail' } = {}): Message {
  const id = idOfKey({ system: 'app', kind, key });
  const body = Buffer.from(JSON.stringify(envelopeOf({ id, source: 'app', data: { subject } })));
  const message = newMessage({ messageId: id, kind, source: 'app', traceparent: undefined, body: () => body });
  contentOf(message, kinds);
  return message;
}

/** A desk whose attempt log has forgotten everything. The test takes the part of the consumer. */
async function setUp() {
  const desk = await createDesk({}, (app, given) => {
    const services = {
      ...{ ...given, kinds, lanes: lanesOf(kinds), logger: silent, sourceApis: [], maxAttempts: 5 },
      ...{ attemptLog: { attemptsOf: () => Promise.resolve([]) }, attemptLogTtl: 0 },
    };
    registerSearch(app, services);
    registerMessageDetails(app, services, []);
    registerLetter(app, services);
  });
  const { token } = await desk.logIn('viewer');
  const get = async <T>(url: string) => (await desk.get(url, token)).json<T>();
  return {
    ...desk,
    get,
    find: async (q: string, more = '') => {
      const { messages } = await get<FoundPage>(`/v0/messages?q=${encodeURIComponent(q)}${more}`);
      return messages.map(({ matched, state, title }) => `${matched} ${state} ${title}`);
    },
    attempt: async (first: Message, outcome: Outcome) => {
      const message = (await readMessages(desk.pool, [first.messageId])).get(first.messageId) ?? first;
      await settle(desk.pool, [{ message, outcome, endedAt: new Date(), durationMs: 2.5 }]);
    },
  };
}

test('a message is found by its ID, its key or its title, in any state', async () => {
  const { app, pool, endput, attempt, find } = await setUp();
  const welcome = messageOf('Welcome, Ana', { key: 'user 7' });
  await attempt(welcome, stored);
  await attempt(messageOf('Ana has 100% more'), retry('busy'));
  await attempt(messageOf('Goodbye, Ana'), death('no', 'Goodbye, Ana'));
  await attempt(messageOf('Ana', { kind: 'ping', key: 'user 7' }), stored);
  const placement = { lane: 'mail', group: 'tenant 1' };
  await insertAllWaiting(pool, [{ ...messageOf('Reminder'), placement }]);
  const hook = { kind: mail, source: 'stripe', key: 'evt_1', bytes: Buffer.alloc(0), metadata: {} };
  await receive(pool, [receivedMessageOf({ ...hook, payload: { data: { subject: 'Paid' } } })]);
  await endput(
    `insert into messages (message_id, kind, source, state, owner, row_key)
     values ($1, 'mail', $2, 'stored', 'carla', null), ($3, 'invoices', 'shop', 'stored', null, '{"id":"42","line":"2"}'),
            ($4, 'invoices', 'shop', 'deleted', null, '{"id":"A-1"}')`,
    [idOfRequest('mail', 'carla', { key: 'once' }), HTTP_SOURCE, rowMessageId('n', ['42', '2']), randomUUID()],
  );

  expect(await find(welcome.messageId.toUpperCase())).toEqual(['id stored Welcome, Ana']);
  expect((await find('user 7')).sort()).toEqual(['key stored Welcome, Ana', 'key stored null']);
  expect(await find('user 7', '&kind=ping')).toEqual(['key stored null']);
  expect(await find('evt_1')).toEqual(['key waiting Paid']);
  expect(await find('once')).toEqual(['key stored null']);
  expect(await find('42 2')).toEqual(['key stored invoices 42 2']);
  expect(await find('invoices A-1')).toEqual(['key deleted invoices A-1']);
  expect(await find('tenant 1')).toEqual(['group waiting Reminder']);
  expect(await find('ana')).toEqual([
    'title dead Goodbye, Ana',
    'title waiting Ana has 100% more',
    'title stored Welcome, Ana',
  ]);
  expect(await find('ana WELC')).toEqual(['title stored Welcome, Ana']);
  expect(await find('ana', '&state=dead')).toEqual(['title dead Goodbye, Ana']);
  expect(await find('%')).toEqual(['title waiting Ana has 100% more']);

  const anonymous = async (q: string) => (await app.inject({ url: '/v0/messages', query: { q } })).json<FoundPage>();
  for (const key of ['user 7', 'evt_1', 'tenant 1'])
    expect(await anonymous(key)).toEqual({ messages: [], next: null, searched: 1, keys_searched: false });
  expect((await anonymous('invoices 42 2')).messages).toHaveLength(1);
});

test('a search reads small kinds and dead letters first, and continues where it ran out of time or room', async () => {
  const { pool, endput } = await setUp();
  await endput(
    `insert into messages (message_id, kind, source, state, died_at, title)
     select lpad(n::text, 32, '0')::uuid, case when n = 1 then 'ping' when n between 3 and 5500 then 'medium' else 'mail' end, 'app',
            case when n = 2 then 'dead' else 'stored' end, case when n = 2 then now() end,
            case when n <= 3 or n between 6001 and 6005 then 'old' end
       from generate_series(1, 56000) n`,
  );
  const searchFields = () => Promise.reject(new Error('jobs have no stored fields'));
  const search = {
    words: ['old'],
    readsData: true,
    group: undefined,
    row: { values: [], kinds: [] },
    except: [],
    searchFields,
  };
  const pages = [];
  let from: Place | undefined;
  do {
    const { found, next, share } = await searchMessages(pool, kinds, search, { from, limit: 3, time: 0 });
    pages.push([...found.keys()].map((id) => Number(id.slice(-12))));
    expect(share === 1).toBe(next === undefined);
    from = next;
  } while (from);
  expect(pages.slice(0, 5)).toEqual([[2, 1], [], [], [3], []]);
  expect(pages.slice(5).filter(({ length }) => length > 0)).toEqual([
    [6005, 6004, 6003],
    [6002, 6001],
  ]);
});

test('failed attempts outlast the attempt log and a redrive, and a success deletes them', async () => {
  const { pool, endput, attempt, get } = await setUp();
  const message = messageOf('Welcome');
  const read = () => get<MessageDetails>(`/v0/messages/${message.messageId}`);
  await attempt(message, retry('first\nline'));
  expect(await read()).toMatchObject({ state: 'waiting', stack: 'Error\n    at handle' });
  await attempt(message, death('second', 'Welcome'));
  await change(pool, beginCycle, [message]);
  await attempt(message, death('x'.repeat(1000), 'Welcome'));
  const kept = { record: 'kept', duration_ms: 2.5, consumer: expect.stringContaining(':') as string };
  expect(await get(`/v0/dead-letters/${message.messageId}`)).toMatchObject({
    log: 'complete',
    timeline: [
      { ...kept, cycle: 0, attempt: 1, outcome: 'retrying', error: { message: 'first\nline' } },
      { ...kept, cycle: 0, attempt: 2, outcome: 'dead', error: { message: 'second' } },
      { ...kept, cycle: 1, attempt: 1, outcome: 'dead', error: { message: 'x'.repeat(1000) } },
    ],
  });

  await change(pool, beginCycle, [message]);
  for (let n = 0; n < 25; n += 1) await attempt(message, retry('y'.repeat(1000)));
  const { history, timeline } = await read();
  expect([history, timeline.length, timeline[0]?.record]).toEqual(['expired', 25, 'expired']);
  expect(timeline.slice(-18).filter(({ record }) => record !== 'kept')).toEqual([]);

  await attempt(message, stored);
  await endput('delete from message_bodies');
  expect(await endput('select failures, error_stack from messages')).toEqual([{ failures: null, error_stack: null }]);
  expect(await read()).toMatchObject({ state: 'stored', title: 'Welcome' });
});
