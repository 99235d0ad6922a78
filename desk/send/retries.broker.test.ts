import type { ConfirmChannel, ConsumeMessage } from 'amqplib';
import { describe, expect, test } from 'vitest';
import type { MessageDetails } from '../../apis/web/messages/details.ts';
import { deadLettersOf, importQueue } from '../../index.ts';
import { WHY_NOT_RETRIED } from '../../messages/letter-facts.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { idsOf, readyIn, systemFor, withoutManagement } from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';
import { startService, type Verdict } from '../service.fixture.ts';

const DEAD_LETTERING = { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' };
const RETRIES = { attempts: 4, delays: ['50ms'] };
const containing = (text: string) => expect.stringContaining(text) as string;
const diedIn = (queue: string, reason: string, secondsAgo = 0) => {
  const time = { '!': 'timestamp', value: Math.floor(Date.now() / 1_000) - secondsAgo };
  return { 'x-death': [{ count: 1, reason, queue, exchange: '', 'routing-keys': [queue], time }] };
};
const send = (channel: ConfirmChannel, queue: string, name: string, properties: object = { messageId: name }) =>
  channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name })), properties);

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, retries for a service`, () => {
    async function start(options: DeadLettersOptions = {}, env: object = {}) {
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s', retries: RETRIES, ...options })];
      async function prepare(channel: ConfirmChannel) {
        for (const queue of ['billing', 'mail']) await channel.assertQueue(queue, DEAD_LETTERING);
        return env;
      }
      const system = await systemFor(broker, { kinds, prepare });
      const states = async () => {
        const text = 'select state, count(*)::int from ingestion.messages group by 1';
        return Object.fromEntries((await system.pool.query({ text, rowMode: 'array' })).rows) as object;
      };
      const problems = async () => (await system.get('/v0/overview')).problems;
      return {
        ...system,
        states,
        problems,
        until: (expected: object) => eventually(async () => expect(await states()).toEqual(expected)),
        untilProblem: (problem: object) =>
          eventually(async () => expect(await problems()).toContainEqual(expect.objectContaining(problem))),
        details: async (title: string) =>
          (await system.get(
            `/v0/messages/${String((await system.letters(title))[0]?.message_id)}`,
          )) as unknown as MessageDetails,
      };
    }

    test('go out if the dead-letter exchange routes by the queue of the first death', async () => {
      const { channel, until } = await start();
      await channel.assertExchange('sorter', 'headers');
      await channel.bindQueue('billing.dlq', 'sorter', '', { 'x-match': 'all-with-x', 'x-first-death-queue': 'work' });
      await channel.assertQueue('work', { deadLetterExchange: 'sorter' });
      const service = await startService(channel, 'work', (_, nth) => (nth === 3 ? 'ack' : 'reject'));
      send(channel, 'work', 'flaky');
      await eventually(() => expect(service.counts()).toEqual({ flaky: 3 }));
      await until({ stored: 1 });
    });

    test('go out after a repeated rejection, although the first one was long ago', async () => {
      const { channel } = await start();
      const service = await startService(channel, 'billing', (_, nth) => (nth === 2 ? 'ack' : 'reject'));
      send(channel, 'billing', 'moved', { messageId: 'moved', headers: diedIn('billing', 'rejected', 8_000) });
      await eventually(() => expect(service.counts()).toEqual({ moved: 2 }));
    });

    test.each([
      ['with', {}],
      ['without', withoutManagement(broker)],
    ])('are bounded, and on record, %s the management API', async (_, env) => {
      const system = await start({ hide: ['name'] }, env);
      const { channel } = system;
      const judge = (name: string, nth: number) => (name === 'flaky' && nth === 3 ? 'ack' : 'reject');
      const services = [await startService(channel, 'billing', judge), await startService(channel, 'mail', judge)];
      for (const name of ['hopeless', 'flaky']) send(channel, 'billing', name, { messageId: name.slice(0, 2) });
      for (let n = 0; n < 3; n += 1) send(channel, 'mail', 'twin', {});
      await system.until({ dead: 4, stored: 1 });
      await eventually(() => expect(services[0]?.counts()).toEqual({ hopeless: 4, flaky: 3 }));
      expect(services[1]?.counts()).toEqual({ twin: 12 });
      await eventually(async () => {
        const { timeline, history, max_attempts: most } = await system.details('billing ho');
        expect([history, most]).toEqual(['complete', 4]);
        // A death can overtake the record of its send.
        const sends = timeline.filter(({ step }) => step);
        expect(sends).toMatchObject(sends.map(({ cycle }) => ({ delivery: cycle + 1, error: null })));
        expect(timeline.filter(({ error }) => error)).toMatchObject([
          ...[1, 2, 3].map((delivery) => ({ delivery, record: 'recorded', outcome: 'retrying' })),
          { delivery: 4, outcome: 'dead', error: { message: 'a consumer of queue billing rejected it' } },
        ]);
      });
      await eventually(async () => {
        const { sources } = await system.get('/v0/balance');
        expect(sources).toMatchObject([{ received: { messages: 5, waiting: 0, unaccounted: 0 } }]);
        expect(JSON.stringify(sources)).not.toContain('repeated');
      });
    });

    test('are bounded if the service publishes a message again, and keeps only its ID, its body or our header', async () => {
      const system = await start();
      const copies: Record<string, (body: string, delivery: ConsumeMessage) => Verdict> = {
        id: (body) => ({ body, properties: { messageId: 'id' } }),
        body: () => ({}),
        both: () => ({ properties: { messageId: 'both' } }),
        header: (body, { properties }) => ({ body, properties: { headers: properties.headers } }),
      };
      const service = await startService(
        system.channel,
        'billing',
        (name, nth, delivery) => copies[name]?.(JSON.stringify({ name, nth }), delivery) ?? 'ack',
      );
      for (const name of Object.keys(copies)) send(system.channel, 'billing', name, {});
      await system.until({ dead: 4, stored: 9 });
      expect(service.counts()).toEqual({ id: 4, body: 4, both: 4, header: 4 });
    });

    test('go to only one of two copies of a message with an ID', async () => {
      const system = await start({ retries: { attempts: 2, delays: ['1h'] } });
      const die = (secondsAgo: number) =>
        send(system.channel, 'billing.dlq', 'a', {
          messageId: 'a',
          headers: diedIn('billing', 'rejected', secondsAgo),
        });
      for (const secondsAgo of [30, 20]) die(secondsAgo);
      await system.until({ waiting: 1, dead: 1 });
      die(10);
      await system.until({ waiting: 1, dead: 2 });
    });

    test('skip the letters that cannot get better, and say why', async () => {
      const system = await start({ errorHeader: 'error' });
      const { channel } = system;
      const service = await startService(channel, 'billing', () => 'ack');
      const letters = {
        'it has expired': diedIn('billing', 'expired'),
        'push other messages out': diedIn('billing', 'maxlen'),
        'crash its service': diedIn('billing', 'delivery_limit'),
        'over an hour': diedIn('billing', 'rejected', 4_000),
        'already given up': { ...diedIn('billing', 'rejected'), 'x-exception-message': 'no such account' },
        'has already given': { error: 'no such account' },
        'not recorded a rejection': {},
      };
      for (const [why, headers] of Object.entries(letters))
        send(channel, 'billing.dlq', why, { messageId: why, headers });
      await channel.assertQueue('old.dlq');
      send(channel, 'old.dlq', 'imported', { messageId: 'was imported', headers: diedIn('billing', 'rejected') });
      await channel.waitForConfirms();
      await importQueue(system.env, system.config, { queue: 'old.dlq', kind: 'billing.dlq', as: 'dead' });
      await system.until({ dead: 8 });
      const reasons: Record<string, string> = WHY_NOT_RETRIED;
      for (const { title: name, error_message: error, not_retried: code } of await system.letters('')) {
        expect(reasons[String(code)]).toContain(name.replace(/^\S+ /, ''));
        expect(error).not.toContain('not retried');
      }
      expect(service.counts()).toEqual({});
    });

    test('keep the counters of the service, and wait while it is down', async () => {
      const system = await start();
      const { channel } = system;
      send(channel, 'billing.dlq', 'a', {
        messageId: 'a',
        headers: { ...diedIn('billing', 'rejected'), 'x-retry-count': 3 },
      });
      send(channel, 'billing.dlq', 'b', { messageId: 'b', headers: diedIn('later', 'rejected') });
      await system.untilProblem({ code: 'retries_waiting', name: 'billing', detail: containing('has no consumer') });
      await system.untilProblem({ code: 'retries_waiting', name: 'later', detail: containing('does not exist') });
      expect(await readyIn(channel, 'billing')).toBe(0);
      await system.untilLetters('', [
        { cycle: 1, state: 'waiting' },
        { cycle: 1, state: 'waiting' },
      ]);
      await channel.assertQueue('later', DEAD_LETTERING);
      const counters: unknown[] = [];
      for (const queue of ['billing', 'later'])
        await startService(
          channel,
          queue,
          (_, __, { properties }) => (counters.push(properties.headers?.['x-retry-count']), 'ack'),
        );
      await system.until({ stored: 2 });
      expect(counters.toSorted()).toEqual([3, undefined]);
    });

    test('end if RabbitMQ had named the queue and that is gone, and an operator can choose the next one', async () => {
      const system = await start();
      const { channel } = system;
      const declare = async () => (await channel.assertQueue('', { ...DEAD_LETTERING, exclusive: true })).queue;
      const [gone, next] = [await declare(), await declare()];
      await channel.deleteQueue(gone);
      const service = await startService(channel, next, () => 'ack');
      send(channel, 'billing.dlq', 'a', { messageId: 'a', headers: diedIn(gone, 'rejected') });
      await system.untilLetters('', [{ state: 'dead', send: 'not_sent', why: containing('redrive --to') }]);
      expect(await system.post('/v0/dead-letters/redrive', { selection: { filter: {} }, to: next })).toHaveProperty(
        'id',
      );
      await eventually(() => expect(service.counts()).toEqual({ a: 1 }));
    });

    test('slow down for a service that rejects everything, and for no other', async () => {
      const system = await start();
      const { channel } = system;
      let isDown = true;
      const billing = await startService(channel, 'billing', () => (isDown ? 'reject' : 'ack'));
      const mail = await startService(channel, 'mail', (_, nth) => (nth < 3 ? 'reject' : 'ack'));
      for (const name of idsOf('b', 400)) send(channel, 'billing', name);
      await system.untilProblem({ code: 'service_failing', name: 'billing' });
      expect(JSON.stringify(await system.get('/v0/overview'))).not.toContain('"failing"');
      send(channel, 'mail', 'm');
      // Without a watch, a letter is briefly stored before its next death.
      await eventually(() => expect(mail.counts()).toEqual({ m: 3 }));
      await system.until({ waiting: 400, stored: 1 });
      // Without the brake, all of them would be dead by now.
      expect(Object.values(billing.counts()).filter((count) => count === 1).length).toBeGreaterThan(100);
      isDown = false;
      await system.until({ stored: 401 });
      await eventually(async () => expect(await system.problems()).toEqual([]));
    });

    async function startWaiting() {
      const system = await start({ retries: { attempts: 2, backoff: { first: '1h', max: '1h' } } });
      const service = await startService(system.channel, 'billing', () => 'reject');
      for (const name of ['first', 'second']) send(system.channel, 'billing', name);
      await system.until({ waiting: 2 });
      const runAll = () => system.post('/v0/messages/retry', { kind: 'billing.dlq' });
      return { ...system, service, runAll, first: String((await system.letters(''))[0]?.message_id) };
    }

    test('do not happen once their letter is canceled', async () => {
      const system = await startWaiting();
      await system.post(`/v0/messages/${system.first}/cancel`, {});
      await system.runAll();
      await system.until({ dead: 1, discarded: 1 });
      expect(system.service.counts()).toEqual({ first: 1, second: 2 });
    });

    test('do not happen once their letter is erased', async () => {
      const system = await startWaiting();
      await system.post('/v0/erasures', { selection: { message_ids: [system.first] }, reason: 'asked' });
      await system.until({ waiting: 1, discarded: 1 });
      await system.runAll();
      await system.until({ dead: 1, discarded: 1 });
      expect(system.service.counts()).toEqual({ first: 1, second: 2 });
    });

    test('do not start again after a redrive', async () => {
      const system = await startWaiting();
      await system.runAll();
      await system.until({ dead: 2 });
      await system.redrive('billing first');
      await system.untilLetters('billing first', [{ state: 'dead', cycle: 2 }]);
      expect(system.service.counts()).toEqual({ first: 3, second: 2 });
    });

    test('show a send that may have been repeated', async () => {
      const system = await start({ retries: { attempts: 2, delays: ['1h'] } });
      await startService(system.channel, 'billing', (_, nth) => (nth === 1 ? 'reject' : 'ack'));
      send(system.channel, 'billing', 'a');
      await system.until({ waiting: 1 });
      // This is what a consumer leaves that is killed right after its claim.
      await system.pool.query(
        `update ingestion.letter_sends set state = 'sending', due_at = now(), started_at = now()`,
      );
      await system.until({ stored: 1 });
      expect((await system.details('')).timeline.at(-1)).toMatchObject({ repeated: true });
      await eventually(async () =>
        expect(await system.get('/v0/balance')).toMatchObject({ sources: [{ received: { repeated: 1 } }] }),
      );
    });

    test('report a queue whose messages keep coming back under new identities', async () => {
      const system = await start();
      await startService(system.channel, 'billing', (name, nth) =>
        nth > 12 ? 'ack' : { body: JSON.stringify({ name, nth }) },
      );
      send(system.channel, 'billing', 'a', {});
      await system.until({ stored: 12 });
      expect(await system.problems()).toEqual([]);
      // As if this had gone on for longer.
      await system.pool.query(`
        update ingestion.letter_sends s set started_at = r.at, delivered_at = r.at
          from (select message_id, now() - (row_number() over () - 7) * interval '11 s' as at from ingestion.letter_sends) r
         where r.message_id = s.message_id;
        update ingestion.messages m set first_seen_at = s.started_at from ingestion.letter_sends s where s.message_id = m.message_id`);
      await system.untilProblem({ code: 'retries_endless', name: 'billing' });
    });

    async function rejectIntoTwoQueues(env: object) {
      const kinds = ['billing.dlq', 'long.dlq'].map((name) =>
        deadLettersOf(name, { retries: { attempts: 4, delays: ['2s'] } }),
      );
      const system = await systemFor(broker, {
        kinds,
        async prepare(channel) {
          await channel.assertQueue('billing', { deadLetterExchange: 'dlx' });
          await channel.bindQueue('billing', 'events', 'to.billing');
          for (const queue of ['billing.dlq', 'long.dlq']) await channel.bindQueue(queue, 'dlx', 'to.billing');
          return env;
        },
      });
      const { channel } = system;
      const service = await startService(channel, 'billing', () => 'reject');
      channel.publish('events', 'to.billing', Buffer.from('{"name":"a"}'));
      return { system, service };
    }

    test('come from only one of two dead-letter queues that get the same deaths, and the other keeps its letters', async () => {
      const { system, service } = await rejectIntoTwoQueues({});
      await system.untilLetters('', [{ state: 'dead', cycle: 3 }]);
      expect(service.counts()).toEqual({ a: 4 });
      expect((await system.channel.checkQueue('long.dlq')).messageCount).toBe(4);
      await eventually(async () =>
        expect(JSON.stringify(await system.get('/v0/overview'))).toContain('we read only billing.dlq'),
      );
    });

    test('are refused if two dead-letter queues would both retry, which only the letters show', async () => {
      const { system, service } = await rejectIntoTwoQueues(withoutManagement(broker));
      const names = /queue billing dead-letters to (billing.dlq, long.dlq|long.dlq, billing.dlq)/;
      await system.untilLetters(
        '',
        [0, 1].map(() => ({ state: 'dead', why: expect.stringMatching(names) as string })),
      );
      expect(service.counts()).toEqual({ a: 1 });
    });
  });
}
