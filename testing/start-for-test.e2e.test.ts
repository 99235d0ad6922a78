import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  defineConfig,
  defineKind,
  InvalidMessageError,
  outcome,
  RetryLater,
  scheduleIn,
  sendIn,
  sleepFor,
  Type,
  waitFor,
} from 'order-ingestion';
import { startForTest, untilWaiting } from 'order-ingestion/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connects } from '../local/services/process.ts';
import { runTasks } from '../test/harness/tasks.ts';

const data = Type.Object({ email: Type.String() });
const mail = defineKind({
  name: 'mail',
  data: Type.Object({ to: Type.String({ pattern: '@' }) }),
  keep: { result: '1d' },
  handle: ({ to }) => ({ to, at: new Date(0) }),
});
const account = defineKind({
  ...{ name: 'account', data, ordered: true },
  group: ({ email }) => email,
  handle: ({ email }, { send }) => {
    send(mail, { to: email });
    send(mail, { to: email }, { delay: '3d' });
  },
});

const trial = defineKind({
  name: 'trial',
  data,
  steps: {
    confirm: ({ email }) => waitFor([{ kind: mail, key: email }], { timeout: '3d' }),
    rest: async (_, { results }) => {
      await Promise.resolve();
      return (results.confirm as { timedOut: boolean }).timedOut ? void sleepFor('1h') : sleepFor('1h');
    },
  },
});

const tick = vi.fn();
const digest = defineKind({
  name: 'digest',
  data: Type.Object({}),
  schedule: { cron: '* * * * * *' },
  handle: (_, { scheduledAt }) => void tick(scheduledAt),
});

test.each([true, false])(
  'with broker: %s, a private system runs handlers and leaves nothing behind',
  async (broker) => {
    tick.mockClear();
    const charge = vi.fn<(amount: number) => void>().mockImplementationOnce(() => {
      throw new Error('the bank is busy');
    });
    const deposit = defineKind({
      name: 'deposit',
      data: Type.Object({ amount: Type.Integer() }),
      retries: broker ? { delays: ['1h'] } : { backoff: { first: '1h', max: '1d' } },
      http: { path: '/deposits', role: 'anyone', answer: 'Thank you' },
      handle: ({ amount }, { services }) => {
        if (amount < 0) throw new InvalidMessageError('the amount is negative');
        if (amount === 0) throw new RetryLater('1h', 'the bank is closed');
        (services as { charge: typeof charge }).charge(amount);
        return amount;
      },
      store: async (amount, { client }) => {
        await client.query('update account set balance = balance + $1', [amount]);
      },
    });
    vi.stubEnv('DESTINATION_DATABASE_URL', 'not a URL');
    onTestFinished(() => void vi.unstubAllEnvs());
    const config = defineConfig({
      broker,
      kinds: [deposit, account, mail, digest, trial],
      settings: { QUEUE_MEMBERS: 3 },
      services: () => expect.fail('these would use the real servers'),
    });
    await expect(startForTest(config)).rejects.toThrow('options.services is missing');
    const services = vi.fn(() => ({ charge }));
    const system = await startForTest(config, {
      web: true,
      settings: { DESK_READING: 'anyone' },
      services,
      prepare: ({ query }) => query('create table account (balance integer); insert into account values (0)'),
    });
    onTestFinished(() => system.stop());
    expect(services.mock.calls).toMatchObject([[{ env: system.env }]]);
    const slowly = { timeout: 60_000 };

    for (const [name, method] of Object.entries(system))
      if (typeof method === 'function' && name !== 'stop')
        await expect((method as (wrong: number) => unknown)(7)).rejects.toThrow(
          new RegExp(`^system.${name}: \\w+ must be`),
        );

    const sent = await system.transaction((client) => sendIn(client, mail, { to: 'a@example.com' }));
    const { result } = await system.transaction((client) => outcome(client, { kind: mail, id: sent }, { wait: '1m' }));
    expect(result).toEqual({ to: 'a@example.com', at: '1970-01-01T00:00:00.000Z' });
    expect(await system.outcome(sent, slowly)).toEqual({ state: 'stored', attempts: 1 });

    const stored = await system.outcome(await system.send(deposit, { amount: 10 }), slowly);
    expect(stored).toEqual({ state: 'stored', attempts: 2 });
    expect(charge).toHaveBeenCalledTimes(2);
    expect(await system.query('select balance from account')).toEqual([{ balance: 10 }]);

    expect(await system.outcome(await system.send('deposit', { amount: -1 }), slowly)).toMatchObject({
      ...{ state: 'dead', reason: 'invalid_message' },
      error: { message: expect.stringContaining('the amount is negative') as string },
    });

    const invalid = await system.send('account', { email: 7 });
    // The broker's consumer gives an unreadable message another ID.
    if (!broker) expect(await system.outcome(invalid, slowly)).toMatchObject({ reason: 'invalid_message' });
    expect(system.env.RABBITMQ_URL !== '').toBe(broker);

    const waiting = await system.send(deposit, { amount: 0 });
    await vi.waitFor(
      () => expect(system.outcome(waiting, { timeout: 50 })).rejects.toThrow(/waits for attempt 2.*the bank is closed/),
      slowly,
    );

    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"amount":5}' };
    const answer = await fetch(`${system.url ?? ''}/deposits`, request);
    const { message_id: id } = (await answer.json()) as { message_id: string };
    expect(await system.outcome(id, slowly)).toMatchObject({ state: 'stored' });

    const scheduledAt = new Date('2099-01-01');
    await system.outcome(await system.runSchedule(digest, { scheduledAt }), slowly);
    expect(tick.mock.calls).toEqual([[scheduledAt]]);
    await expect(system.runSchedule(mail)).rejects.toThrow('no kind "mail" with a schedule');
    await system.transaction((tx) => scheduleIn(tx, digest, {}, { key: 'a', cron: '* * * * * *' }));
    await system.query(`update ingestion.keyed_schedules set next_at = now(), check_at = now()`);
    await runTasks('schedules');
    await system.outcome(await system.runSchedule(digest, { scheduledAt, key: 'a' }), slowly);
    expect(tick.mock.calls).toEqual([[scheduledAt], [scheduledAt]]);
    await expect(system.runSchedule(digest, { key: 'b' })).rejects.toThrow('no schedule with the key "b"');

    const created = await system.send(account, { email: 'ana@example.com' }, { delay: '1d' });
    await expect(system.outcome(created, slowly)).rejects.toThrow('Call runNow');
    await system.runNow(created, slowly);
    expect(await system.outcome(created, slowly)).toMatchObject({ state: 'stored' });
    const [welcome = '', checkIn = ''] = (await system.followUps(created)).map(({ messageId }) => messageId);
    expect(await system.outcome(welcome, slowly)).toMatchObject({ state: 'stored' });
    const details = async (messageId: string) => (await fetch(`${system.url ?? ''}/v0/messages/${messageId}`)).json();
    expect(await details(welcome)).toMatchObject({ source: 'follow-up', parent: { message_id: created } });
    expect(await details(created)).toMatchObject({
      follow_ups: [
        { message_id: welcome, kind: 'mail', state: 'stored' },
        { message_id: checkIn, state: 'waiting' },
      ],
    });

    // A mail to this address is invalid, so the event that sends it becomes a dead letter.
    const blocker = await system.send(account, { email: 'bob' });
    const blocked = await system.send(account, { email: 'bob' });
    await expect(system.outcome(blocked, slowly)).rejects.toThrow(`behind the dead letter ${blocker}`);

    const confirmed = await system.send(trial, { email: 'ana' });
    expect(await untilWaiting(system, confirmed, 'confirm', slowly)).toMatchObject({
      messages: [{ kind: 'mail', key: 'ana' }],
      dueAt: expect.toSatisfy((at: Date) => Math.round((at.getTime() - Date.now()) / 86_400_000) === 3) as Date,
      onDead: 'block',
    });
    await expect(system.outcome(confirmed, { timeout: 50 })).rejects.toThrow('waits for mail ana (not arrived)');
    await expect(untilWaiting(system, confirmed, 'rest', { timeout: 50 })).rejects.toThrow('step confirm waits');
    await system.send(mail, { to: 'ana@example.com' }, { key: 'ana' });
    await expect(system.outcome(confirmed, slowly)).rejects.toThrow('sleeps in step rest');
    await system.runNow(confirmed);
    expect(await system.outcome(confirmed, slowly)).toMatchObject({ state: 'stored' });

    const late = await system.send(trial, { email: 'bob' });
    await untilWaiting(system, late, 'confirm', slowly);
    await system.runNow(late);
    await expect(untilWaiting(system, late, 'rest', slowly)).rejects.toThrow(/it is dead.*did not return its waitFor/);

    await system.stop();
    expect(existsSync(dirname(system.env.DESK_SECRETS_FOLDER ?? '.'))).toBe(false);
    for (const url of [system.env.DESTINATION_DATABASE_URL, system.env.RABBITMQ_URL].filter(Boolean))
      await expect(connects(Number(new URL(url).port))).rejects.toThrow('ECONNREFUSED');
  },
);

test('a message that debouncing has dropped is replaced', async () => {
  const debounce = { key: () => 'page', wait: '1s' };
  const index = defineKind({ name: 'index', data: Type.Object({}), debounce, handle: () => undefined });
  const system = await startForTest(defineConfig({ broker: false, kinds: [index] }));
  onTestFinished(() => system.stop());
  const ids = await system.transaction((client) => sendIn(client, index, [{}, {}]));
  expect(await Promise.all(ids.map((id) => system.outcome(id, { timeout: 60_000 })))).toEqual([
    { state: 'replaced', attempts: 0 },
    { state: 'stored', attempts: 1 },
  ]);
});

test('storeMany keeps the order of groups, and only the message that fails spends a second attempt', async () => {
  const batches: number[][] = [];
  const entry = defineKind({
    name: 'entry',
    data: Type.Object({ n: Type.Integer() }),
    group: ({ n }) => n % 10,
    ordered: true,
    async storeMany(batch, { client }) {
      const numbers = batch.map(({ result }) => result.n);
      batches.push(numbers);
      await client.query('insert into entries (n) select unnest($1::int[])', [numbers]);
      if (batch.some(({ result, context }) => result.n === 13 && context.attempt === 1)) throw new Error('not yet');
    },
  });
  const system = await startForTest(defineConfig({ broker: false, kinds: [entry] }), {
    prepare: ({ query }) => query('create table entries (id serial, n integer)'),
  });
  onTestFinished(() => system.stop());

  const ids: string[] = [];
  for (let first = 0; first < 40; first += 10)
    ids.push(...(await Promise.all(Array.from({ length: 10 }, (_, n) => system.send(entry, { n: first + n })))));
  for (const [n, id] of ids.entries())
    expect(await system.outcome(id, { timeout: 60_000 })).toEqual({ state: 'stored', attempts: n === 13 ? 2 : 1 });
  const orders = await system.query('select distinct array_agg(n / 10 order by id) as n from entries group by n % 10');
  expect(orders).toEqual([{ n: [0, 1, 2, 3] }]);
  for (const numbers of batches) expect(new Set(numbers.map((n) => n % 10)).size).toBe(numbers.length);
});
