import { randomUUID } from 'node:crypto';
import {
  cancelIn,
  createPublisher,
  defineKind,
  outcome,
  sendIn,
  sleepFor,
  Type,
  waitFor,
  type WaitResult,
} from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { openConsumers } from '../../consumer/consumers.fixture.ts';
import { eraseMessages } from '../../db/destination/erasure/erase.ts';
import { countReceived, insertWaiting } from '../../db/destination/messages/accept.ts';
import { readFollowUps, readParent } from '../../db/destination/messages/follow-ups.ts';
import { findByKey } from '../../db/destination/messages/keys.ts';
import { readReceivedBalance } from '../../db/destination/totals.ts';
import { inTransaction } from '../../db/pool.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { envelopeOf, idOfKey } from '../../messages/outgoing.ts';
import { createApplicationPool } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';

const wait = '25s';
const data = Type.Object({ key: Type.String(), text: Type.String(), delay: Type.Optional(Type.String()) });
interface Mail {
  key: string;
  text: string;
  delay?: string;
}
const optionsOf = ({ key, delay }: Mail) => ({ key, ...(delay && { delay }) });
const keep = { result: '1d' };

async function open() {
  const system = await openConsumers();
  const pool = createApplicationPool({ connectionString: system.urls.endput });
  const released = createPublisher(system.urls.rabbitmq, { system: 'follow-up' });
  onTestFinished(() => released.close().then(() => pool.end()));
  const runs: string[] = [];
  const mail = defineKind({
    ...{ name: 'mail', data, keep },
    handle({ key, text }) {
      runs.push(key);
      return text;
    },
  });
  const relay = defineKind({ name: 'relay', data, keep, handle: (one, { send }) => send(mail, one, optionsOf(one)) });
  const parent = defineKind({
    ...{ name: 'parent', data, keep },
    steps: {
      split: (one, { send }) => waitFor([send(mail, one, one.key ? { key: one.key } : {})], { timeout: '1d' }),
      read: (_, { results }) => (results.split as WaitResult).outcomes[0]?.result,
    },
  });
  const consumer = await system.start([mail, relay, parent]);
  const resultOf = async (id: string) => (await outcome(pool, id, { wait })).result;

  /** Stores a follow-up under the other ID of its key. */
  const storeUnderAlias = (one: Mail) =>
    inTransaction(pool, async (client) => {
      const source = 'follow-up';
      const messageId = idOfKey({ system: source, kind: 'mail', key: one.key });
      const body = () => Buffer.from(JSON.stringify(envelopeOf({ id: messageId, source, data: one })));
      const placement = { lane: 'primary', group: '', at: one.delay ? new Date(Date.now() + 86_400_000) : undefined };
      await insertWaiting(client, [{ messageId, kind: 'mail', source, traceparent: undefined, body, placement }]);
      await client.query('insert into ingestion.follow_ups values ($1, $2, 0, 1, 0)', [messageId, randomUUID()]);
      await client.query(countReceived(`values ('follow-up', 1, 0, 0, null::jsonb)`));
      return messageId;
    });
  const senders = {
    sendIn: (one: Mail) => sendIn(pool, mail, one, optionsOf(one)),
    handler: async (one: Mail) => String(await resultOf(await sendIn(pool, relay, one))),
    publish: (one: Mail) => system.publisher.send(mail, one, optionsOf(one)),
    intake: (one: Mail) => system.publisher.send(mail, one, { delay: '1ms', ...optionsOf(one) }),
  };
  type Sender = typeof storeUnderAlias;
  /** Runs a check for each pair of senders, with a separate key. Resolves with the keys. */
  const forPairs = (check: (key: string, first: Sender, second: Sender) => Promise<void>) =>
    Promise.all(
      Object.entries({ ...senders, storeUnderAlias }).flatMap(([a, first]) =>
        Object.entries(senders).map(([b, second]) => check(`${a} ${b}`, first, second).then(() => `${a} ${b}`)),
      ),
    );
  async function expectRuns(keys: string[]) {
    await consumer.stop();
    expect(runs.toSorted()).toEqual(keys.toSorted());
    for (const { received, stored, discarded } of await readReceivedBalance(pool, []))
      expect(stored + discarded).toBe(received);
  }
  const until = (key: string, expected: object) =>
    eventually(async () => expect(await outcome(pool, { kind: mail, key }), key).toMatchObject(expected));
  return {
    ...system,
    ...senders,
    pool,
    released,
    mail,
    parent,
    resultOf,
    storeUnderAlias,
    forPairs,
    expectRuns,
    until,
  };
}

test('a key runs once across all senders, and its job is found by the key and by each returned ID', async () => {
  const { pool, mail, resultOf, forPairs, expectRuns } = await open();
  const keys = await forPairs(async (key, first, second) => {
    const id = await first({ key, text: 'first' });
    expect(await outcome(pool, { kind: mail, key }, { wait }), key).toMatchObject({ id, result: 'first' });
    expect(await resultOf(await second({ key, text: 'second' })), key).toBe('first');
    expect(await findByKey(pool, kindsOf(mail), key)).toEqual([id]);
    expect(await cancelIn(pool, { kind: mail, key })).toBe('too_late');
  });
  await expectRuns(keys);
});

test.each(['cancelIn', 'a publisher'])('%s cancels the job of any sender, and frees its key for all', async (way) => {
  const { pool, mail, publisher, forPairs, expectRuns, until } = await open();
  const keys = await forPairs(async (key, first, second) => {
    const id = await first({ key, text: 'first', delay: '1d' });
    await until(key, { state: 'scheduled' });
    if (way === 'cancelIn') expect(await cancelIn(pool, { kind: mail, key }), key).toBe('accepted');
    else expect(await publisher.cancel(mail, { key }), key).toBe('canceled');
    // A publisher's clock has only milliseconds, and its send has to be later than the cancel.
    const canceledAt = Date.now();
    await eventually(() => expect(Date.now()).toBeGreaterThan(canceledAt));
    await second({ key, text: 'second' });
    await until(key, { id, result: 'second' });
  });
  await expectRuns(keys);
});

test('the system follow-up reaches old and new follow-ups, and another system keeps its own keys', async () => {
  const { pool, urls, mail, released, expectRuns, until, handler, storeUnderAlias } = await open();
  for (const [key, send] of Object.entries({ old: storeUnderAlias, new: handler })) {
    const id = await send({ key, text: 'first', delay: '1d' });
    expect(await released.cancel(mail, { key })).toBe('canceled');
    await handler({ key, text: 'ignored' });
    expect(await outcome(pool, { kind: mail, key, system: 'follow-up' })).toMatchObject({ id, state: 'discarded' });
    await released.send(mail, { key, text: 'second' }, { key, delay: '1d' });
    expect(await released.runNow(mail, { key })).toBe('due');
    await until(key, { id, result: 'second' });
  }
  const crm = createPublisher(urls.rabbitmq, { system: 'crm' });
  await crm.send(mail, { key: 'new', text: 'crm' }, { key: 'new' }).finally(() => crm.close());
  expect(await outcome(pool, { kind: mail, key: 'new', system: 'crm' }, { wait })).toMatchObject({ result: 'crm' });
  await expectRuns(['old', 'new', 'new']);
});

test('a follow-up under the other ID of its key can be awaited, and replaced in the transaction that cancels it', async () => {
  const { pool, mail, parent, resultOf, expectRuns, until, storeUnderAlias } = await open();
  await storeUnderAlias({ key: 'b', text: 'first' });
  expect(await resultOf(await sendIn(pool, parent, { key: 'b', text: 'second' }))).toBe('first');

  const id = await storeUnderAlias({ key: 'c', text: 'first', delay: '1d' });
  await inTransaction(pool, async (client) => {
    await cancelIn(client, { kind: mail, key: 'c' });
    await sendIn(client, mail, { key: 'c', text: 'second' }, { key: 'c' });
  });
  await until('c', { id, result: 'second' });
  await expectRuns(['b', 'c']);
});

test.each(['sendIn', 'a publisher', 'a handler'])(
  'a job that %s sends with a canceled key is not related to the parent and the children of the canceled one',
  async (way) => {
    const { start, urls, publisher } = await openConsumers();
    const pool = createApplicationPool({ connectionString: urls.endput });
    onTestFinished(() => pool.end());
    const mail = defineKind({ name: 'mail', data, handle: () => undefined });
    const hold = defineKind({
      ...{ name: 'hold', data },
      steps: { notify: (one, { send }) => send(mail, one), rest: () => sleepFor('1d') },
    });
    const book = defineKind({ name: 'book', data, handle: (one, { send }) => send(hold, one, { key: one.key }) });
    await start([book, hold, mail]);
    const seat = { kind: hold, key: 'seat' };
    const next = { key: 'seat', text: 'second' };
    const untilMails = (count: number) =>
      eventually(async () =>
        expect((await pool.query(`select from ingestion.jobs where kind = 'mail'`)).rowCount).toBe(count),
      );
    const childrenOf = async (id: string) => (await readFollowUps(pool, id)).map(({ messageId }) => messageId);
    async function reachedFrom(id: string) {
      const { messages } = await eraseMessages(pool, {
        messageIds: [id],
        orphans: [],
        backlogged: [],
        withFollowUps: true,
      });
      return new Set(messages.map(({ messageId }) => messageId));
    }

    const first = await sendIn(pool, book, { key: 'seat', text: 'first' });
    await untilMails(1);
    // A step that is still running would make the cancel too late.
    await eventually(async () =>
      expect(Number((await outcome(pool, seat)).dueAt)).toBeGreaterThan(Date.now() + 3_600_000),
    );
    const { id } = await outcome(pool, seat);
    const [oldMail] = await childrenOf(id);
    expect(await cancelIn(pool, seat)).toBe('accepted');
    const canceledAt = Date.now();
    await eventually(() => expect(Date.now()).toBeGreaterThan(canceledAt));
    const second = way === 'a handler' ? await sendIn(pool, book, next) : undefined;
    if (way === 'sendIn') await sendIn(pool, hold, next, { key: 'seat' });
    if (way === 'a publisher') await publisher.send(hold, next, { key: 'seat' });
    await untilMails(2);

    expect((await readParent(pool, id))?.messageId).toBe(second);
    const [newMail, ...others] = await childrenOf(id);
    expect(others).toEqual([]);
    expect(await reachedFrom(first)).toEqual(new Set([first, oldMail]));
    expect(await reachedFrom(id)).toEqual(new Set([id, oldMail, newMail]));
    if (second) expect(await reachedFrom(second)).toEqual(new Set([second, id, newMail]));
  },
);

test('a parent that is sent again after its deletion gets new children, even for the same data', async () => {
  const { pool, parent, publisher, resultOf } = await open();
  for (const text of ['apple', 'leek', 'leek']) {
    const ids = [
      await sendIn(pool, parent, { key: '', text }, { key: 'sent' }),
      await publisher.send(parent, { key: '', text }, { key: 'published' }),
    ];
    expect(await Promise.all(ids.map(resultOf))).toEqual([text, text]);
    for (const table of ['message_bodies', 'messages'])
      await pool.query(`delete from ingestion.${table} where message_id = any ($1)`, [ids]);
  }
  expect((await pool.query('table ingestion.messages')).rows).toHaveLength(6);
});

test('a retry gives a follow-up the same ID, although a published parent has no row at first', async () => {
  const { start, publisher, untilStates } = await openConsumers();
  const ids: string[] = [];
  const mail = defineKind({ name: 'mail', data, handle: () => undefined });
  const parent = defineKind({
    ...{ name: 'parent', data },
    handle(one, { send }) {
      if (ids.push(send(mail, one)) === 1) throw new Error('it fails');
    },
  });
  await start([parent, mail]);
  await publisher.send(parent, { key: '', text: '' });
  await untilStates({ stored: 2 });
  expect(ids).toEqual([ids[0], ids[0]]);
});
