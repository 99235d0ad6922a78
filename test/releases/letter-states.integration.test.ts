// Migration 0116 on the states of letters that the dumps lack. All letters are in one database, which is migrated once.
import { randomBytes, randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { causeKey } from '../../messages/cause.ts';
import {
  at,
  BROKEN_RULES,
  collectLetters,
  createFormerDesk,
  deadOf,
  envelopeOf,
  failureOf,
  KIND,
  PROPERTIES,
  STORED,
  WAITING,
} from './former-letters.ts';

const desk = await createFormerDesk();
afterAll(desk.remove);

const ORPHAN = { sends: [{ state: 'watching' }] };
const { given, addAll } = collectLetters(desk);
beforeAll(async () => {
  await addAll();
  for (const message_id of [retrying.id, sentToUs.id]) await desk.insert('arrivals', { lane: KIND, message_id });
  await desk.insert('line', { message_id: redriven.id, lane: KIND, group_key: 'billing' });
  await desk.insert('groups', { lane: KIND, key: 'billing', held_since: at(3), held_for: 'queue billing' });
  await desk.insert('unrecorded', { message_id: retrying.id, cycle: 2, attempt: 1, ended_at: at(12), due_at: at(30) });
  await desk.insert('watermarks', {
    kind: KIND,
    queue: 'r%C3%BCck',
    up_at: at(8),
    read_until: at(7),
    delivered: 5,
    fetched: 6,
  });
  await desk.query('delete from ingestion.messages where message_id = $1', [await desk.add(ORPHAN)]);
  await desk.insert('configs', {
    id: randomUUID(),
    summary: '{"kinds":[{"name":"dead-letters","checksHazards":true}]}',
  });
  await prepareDestination(desk.url, new Map(), pino({ level: 'silent' }));
});

const REDRIVEN = { message: { ...WAITING, cycle: 1 }, acts: [{}] };
const SENT = {
  ...REDRIVEN,
  message: { ...REDRIVEN.message, attempt: 1 },
  sent: { cycle: 1 },
  saved: { queue: 'billing' },
};
const RETRY = { delay: 50 };

const redriven = given(REDRIVEN);
const retrying = given({
  message: {
    ...{
      ...WAITING,
      cycle: 2,
      attempt: 1,
      priority: -2,
      error_kind: 'transient',
      error_message: 'second, in full',
      error_stack: 'at bill',
    },
    failures: `cut off]${failureOf(1, 'first', RETRY)}${failureOf(2, 'second...', RETRY)}`,
  },
  body: envelopeOf('{}', { retry: { cycle: 2 } }),
  sent: { cycle: 1, repeated: [1, 1] },
});
const sentToUs = given({ message: { ...WAITING, died_in: null, died_of: null, group_key: '' } });

test('the migrated database breaks no rule of the new tables', async () => {
  expect(await desk.query(BROKEN_RULES)).toEqual([]);
});

test('no group of letters is left in the scheduler', async () => {
  expect(await desk.query('select from ingestion.groups where lane = $1', [KIND])).toEqual([]);
});

test('a send whose letter is gone is dropped', async () => {
  const text = 'select from ingestion.letter_sends left join ingestion.messages using (message_id) where kind is null';
  expect(await desk.query(text)).toEqual([]);
});

test('a stored config still says which kinds hold dead letters', async () => {
  expect(await desk.query(`select summary::json from ingestion.configs where summary like '%dead-letters%'`)).toEqual([
    { summary: { kinds: [{ name: 'dead-letters', sendsBack: true }] } },
  ]);
});

test('a watermark moves to its queue', async () => {
  expect(await desk.query(`select * from ingestion.queues where name = 'r%C3%BCck'`)).toMatchObject([
    { kind: KIND, up_at: at(8), read_until: at(7), delivered: '5', fetched: '6' },
  ]);
});

describe('the content', () => {
  const [host, large] = [randomUUID(), randomBytes(9 * 1024 * 1024)];
  const binary = given({
    body: envelopeOf(Buffer.of(0, 255), { virtualHost: host, death: { cc: ['a'], isFromBroker: true } }),
  });
  const [empty, big] = [given({ body: envelopeOf('') }), given({ body: envelopeOf(large) })];

  test('has the bytes, the route and the virtual host of the envelope', async () => {
    const content = await binary.content();
    expect(content).toMatchObject({
      body: Buffer.of(0, 255),
      properties: PROPERTIES,
      virtual_host: host,
      read_from: KIND,
      returns_to: 'billing',
    });
    expect(JSON.parse(String(content?.route))).toEqual({
      exchange: 'dlx',
      routingKey: 'billing',
      death: { queue: 'billing', basis: 'named', routingKey: 'invoice', cc: ['a'] },
    });
  });

  test('can be empty', async () => {
    expect((await empty.content())?.body).toEqual(Buffer.alloc(0));
  });

  test('can be larger than a batch', async () => {
    expect(large.equals((await big.content())?.body as Buffer)).toBe(true);
  });
});

describe('a waiting letter', () => {
  test('that an operator has redriven is due, and keeps the death from before', async () => {
    const { operation } = (await redriven.row()) ?? {};
    expect(await redriven.sends()).toMatchObject([
      { origin: 'redrive', state: 'due', operation, queue: 'billing', due_at: at(30) },
    ]);
    expect(await redriven.deaths()).toMatchObject([{ cycle: 0, error: 'no tariff', died_at: at(1) }]);
  });

  test('that is still due makes its finished redrive run again, so that an operator can pause it', async () => {
    const text = 'select state, finished_at from ingestion.operations where $1 = any (message_ids)';
    expect(await desk.query(text, [redriven.id])).toEqual([{ state: 'running', finished_at: null }]);
    expect(await desk.query(text, [watched.id])).toMatchObject([{ state: 'done' }]);
  });

  test('whose retry is still to come is due at that time', async () => {
    expect((await retrying.sends()).at(-1)).toMatchObject({ cycle: 2, origin: 'retry', state: 'due', due_at: at(30) });
  });

  test('keeps each death before a retry, and the whole error of the last one', async () => {
    expect(await retrying.deaths()).toMatchObject([
      { cycle: 0, error: 'first', read_at: at(11) },
      { cycle: 1, error: 'second, in full', stack: 'at bill', read_at: at(12) },
    ]);
  });

  test('keeps the count of its repeated sends', async () => {
    expect(await retrying.sends()).toMatchObject([
      { cycle: 1, origin: 'retry', state: 'died_again', repeats: 2 },
      { repeats: 0 },
    ]);
  });

  const interrupted = given({ ...REDRIVEN, sent: { cycle: 1 } });
  test('whose send was started without a record is published again as a repeat', async () => {
    expect(await interrupted.sends()).toMatchObject([{ state: 'sending', queue: 'billing' }]);
  });

  const unrecorded = given({ ...SENT, sends: [{ state: 'sending' }] });
  test('whose confirmation only its attempt shows is not published again', async () => {
    expect(await unrecorded.sends()).toMatchObject([{ state: 'queued', started_at: at(3), sent_at: at(20) }]);
  });

  const watched = given(SENT);
  test('that was sent without a record is watched until its timer would have fired', async () => {
    expect(await watched.sends()).toMatchObject([{ state: 'watching', watch_until: at(30), dead_letter_queue: KIND }]);
    expect(await watched.row()).toMatchObject({ cycle: 1, attempt: 0, error_message: null });
  });

  const followed = given({
    ...SENT,
    acts: [{ operation: { max_dead_share: 0 } }],
    saved: { queue: 'billing', following: { dropsAt: +at(40) + 0.25 } },
  });
  test('that release 1.7.0 was following is a queued canary that can expire', async () => {
    expect(await followed.sends()).toMatchObject([{ state: 'queued', expires_at: at(40), canary_detour: 0 }]);
  });

  const retried = given({
    message: { ...WAITING, cycle: 1, attempt: 2, failures: failureOf(1, 'first', RETRY) },
    sent: { cycle: 1 },
    sends: [{ origin: 'retry', state: 'queued', sent_at: at(4), seems_republished: true }],
  });
  test('whose retry is out keeps its send, and has its error again', async () => {
    expect(await retried.sends()).toMatchObject([{ state: 'queued', sent_at: at(4), seems_republished: true }]);
    expect(await retried.row()).toMatchObject({
      cycle: 1,
      attempt: 1,
      error_kind: 'transient',
      error_message: 'first',
    });
  });
});

describe('a letter that was given back after a crash had interrupted its retry', () => {
  const returned = given({
    message: { state: 'discarded', freed_at: at(9), cycle: 1, attempt: 1 },
    sent: { cycle: 1 },
    sends: [
      { origin: 'retry', state: 'sending' },
      { origin: 'return', state: 'given_back', retry_due_at: at(30), ended_at: at(9) },
    ],
  });

  test('has only its return, with the time of that retry', async () => {
    expect(await returned.sends()).toMatchObject([{ origin: 'return', state: 'given_back', due_at: at(30) }]);
  });
});

describe('the queue of a redrive --to', () => {
  const body = envelopeOf('{}', { sendTo: 'refunds', redirect: { cycle: 1, before: 'mail' } });
  const [unsent, sent] = [given({ ...REDRIVEN, body }), given({ ...SENT, body })];

  test('is not chosen for the letter before it is sent', async () => {
    expect(await unsent.content()).toMatchObject({ chosen_queue: 'mail' });
    expect(await unsent.sends()).toMatchObject([{ state: 'due', queue: 'refunds' }]);
  });

  test('stays chosen once the letter is sent', async () => {
    expect(await sent.content()).toMatchObject({ chosen_queue: 'refunds' });
  });
});

describe('a letter of release 1.6.0 or earlier', () => {
  const UNLOCATED = { died_in: null, died_of: null };
  const headers = {
    'x-death': [
      { queue: 'delay', reason: 'rejected' },
      { queue: 'billing', reason: 'expired' },
    ],
  };
  test.each([
    ['RabbitMQ has recorded', 'billing', 'expired', given({ message: UNLOCATED, body: envelopeOf('', { headers }) })],
    ['its service has reported', 'billing', 'reported', given({ message: UNLOCATED })],
    [
      'nothing explains',
      KIND,
      'unknown',
      given({
        message: { ...UNLOCATED, ...deadOf('its headers do not say why it died') },
        body: envelopeOf('', { death: { queue: undefined } }),
      }),
    ],
  ])('whose death %s has died in %s, with the reason %s', async (_, died_in, died_of, letter) => {
    expect(await letter.row()).toMatchObject({ died_in, died_of });
  });

  const stored = given({ ...SENT, message: { ...STORED, ...UNLOCATED, cycle: 1, attempt: 2 }, body: null });
  test('that is stored without its body keeps what we need to recognize it', async () => {
    expect(await stored.row()).toMatchObject({ died_in: 'billing' });
    expect(await stored.content()).toMatchObject({ body: null, properties: null, route: null, read_from: KIND });
    expect(await stored.sends()).toMatchObject([
      { cycle: 1, state: 'not_seen_again', route: Buffer.from('{"routingKey":"invoice"}') },
    ]);
  });

  const ERASED = { ...UNLOCATED, state: 'discarded', reason: 'erased', error_message: 'erased by ann' };
  const erased = given({ message: { ...ERASED, erased_cycle: 0 }, body: null });
  test('that was erased before any send is still a letter', async () => {
    expect(await erased.row()).toMatchObject({ died_in: KIND, died_of: 'unknown' });
    expect(await erased.content()).toBeUndefined();
  });

  const abandoned = given({ ...SENT, message: { ...ERASED, cycle: 1, attempt: 1, erased_cycle: 1 }, body: null });
  test('that was erased during its watch keeps its hashes, but no death', async () => {
    expect(await abandoned.content()).toMatchObject({ body: null });
    expect(await abandoned.sends()).toMatchObject([{ state: 'abandoned', queue: 'billing', route: null }]);
    expect(await abandoned.deaths()).toEqual([]);
  });
});

describe('an error of release 1.7.0 or earlier', () => {
  const SUFFIX = ' (not retried: its service has already given up)';
  const cause_key = causeKey('attempts_exhausted', 'transient', 'no tariff');

  const suffixed = given({ message: deadOf(`no tariff${SUFFIX}`) });
  test('loses the reason for having had no retry to its own column', async () => {
    expect(await suffixed.row()).toMatchObject({ error_message: 'no tariff', cause_key, not_retried: 'given_up' });
  });

  const REFUSAL = 'it was not sent back: no queue';
  const refused = given({
    message: {
      ...deadOf(REFUSAL),
      died_at: at(9),
      cycle: 1,
      attempt: 1,
      failures: failureOf(1, REFUSAL, { duration: 3 }),
    },
    acts: [{ act: { error_message: `no tariff${SUFFIX}` } }],
  });
  test('that a refusal has replaced is restored, and the refusal becomes a send', async () => {
    expect(await refused.row()).toMatchObject({ error_message: 'no tariff', cause_key, died_at: at(1) });
    expect(await refused.sends()).toMatchObject([{ cycle: 1, origin: 'redrive', state: 'not_sent', why: 'no queue' }]);
    expect(await refused.deaths()).toMatchObject([{ cycle: 0, error: 'no tariff' }]);
  });

  const message = deadOf(`sold out${SUFFIX}`);
  const running = { state: 'running', finished_at: null, filter: { cause_key: message.cause_key } };
  const selected = given({ message, acts: [{ operation: running, act: null }] });
  test('stays in its cause while an operation selects that', async () => {
    expect(await selected.row()).toMatchObject({ error_message: 'sold out', cause_key: message.cause_key });
  });
});

describe('the deaths of a letter', () => {
  const unknown = given({
    ...SENT,
    message: { cycle: 1, attempt: 1 },
    sends: [{ state: 'unknown', why: 'down', ended_at: at(9) }],
  });
  test('do not include a send of unknown fate', async () => {
    expect(await unknown.deaths()).toMatchObject([{ cycle: 0 }]);
  });

  const twice = given({
    ...REDRIVEN,
    message: { ...deadOf('again'), cycle: 1, attempt: 2, died_at: at(9) },
    sent: { cycle: 1 },
  });
  test('include the one after a redrive', async () => {
    expect(await twice.deaths()).toMatchObject([
      { cycle: 0, error: 'no tariff', died_at: at(1) },
      { cycle: 1, error: 'again', died_at: at(9) },
    ]);
  });

  const headers = { 'x-death': [{ queue: 'billing', reason: 'rejected' }] };
  const recovered = given({
    message: { ...STORED, cycle: 2, attempt: 3 },
    body: envelopeOf('', { headers, retry: { cycle: 2 } }),
    sent: { cycle: 2 },
  });
  test('are only the one in its headers if a retry has succeeded', async () => {
    expect(await recovered.deaths()).toMatchObject([{ cycle: 1, error: 'a consumer of queue billing rejected it' }]);
  });
});

describe('an edit', () => {
  const [old, edited] = [envelopeOf('old'), envelopeOf('new', { sendTo: 'refunds' })];
  const [before, after] = [Buffer.from('old'), Buffer.from('new')];
  const EDIT = { act: 'edit', body: edited };

  const applied = given({ ...REDRIVEN, body: edited, acts: [{ operation: EDIT, act: { body_before: old } }] });
  test('keeps the content from before and after it', async () => {
    expect(await applied.edits()).toMatchObject([{ body: before, edited_body: after, edited_queue: 'refunds' }]);
  });

  const pending = given({
    body: old,
    acts: [{ operation: { ...EDIT, state: 'running', finished_at: null, taken: 0 }, act: null }],
  });
  test('whose operation has not run yet is applied', async () => {
    expect(await pending.content()).toMatchObject({ body: after, chosen_queue: 'refunds' });
    expect(await pending.edits()).toMatchObject([{ body: before, edited_body: after }]);
  });

  const canceled = given({ body: old, acts: [{ operation: { ...EDIT, state: 'cancelled', taken: 0 }, act: null }] });
  test('that was canceled is not applied', async () => {
    expect(await canceled.content()).toMatchObject({ body: before });
    expect(await canceled.edits()).toEqual([]);
  });
});

describe('a message stays a job, and keeps its body,', () => {
  test.each([
    ['if it was sent to a kind of letters', sentToUs],
    ['if its envelope is damaged', given({ body: envelopeOf('', { bytes: 'not Base64!' }) })],
    [
      'if it only quotes a letter',
      given({ message: { died_in: null }, body: Buffer.from(`{"data":${String(envelopeOf(''))}}`) }),
    ],
  ])('%s', async (_, message) => {
    expect(await message.row()).toMatchObject({ died_in: null });
    expect(await message.oldBody()).toBeInstanceOf(Buffer);
    expect(await message.content()).toBeUndefined();
  });

  test('and its entry in the scheduler', async () => {
    expect(await desk.query('select from ingestion.arrivals where message_id = $1', [sentToUs.id])).toHaveLength(1);
  });
});
