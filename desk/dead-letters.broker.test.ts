import type { Message } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readOperation } from '../db/destination/dead-letters/operations.ts';
import { importQueue, previewImport } from '../index.ts';
import { rawPropertiesOf, splitProperties } from '../rabbitmq/raw-properties.ts';
import { eventually } from '../test/harness/eventually.ts';
import { createSourceUser, eachBroker, messagesIn, publishByHand } from '../test/harness/vhosts.ts';
import { LETTER_HEADER } from './read/identity.ts';
import { startSystem } from './system.fixture.ts';

const typed = (type: string, value: unknown) => ({ '!': type, value });

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, the dead letters of another program`, () => {
    let system: Awaited<ReturnType<typeof startSystem>>;
    beforeAll(async () => {
      if (broker) system = await startSystem(broker);
    });
    afterAll(() => system.stop());

    test('return to their queue alone, with their bytes, properties and routing key, and can die again after they were stored', async () => {
      const { channel } = system;
      await system.declare('exact', 'brief.dlq', { arguments: { 'x-queue-type': 'quorum' } });
      await channel.assertQueue('bystander');
      const headers = {
        long: typed('long', 9_007_199_254_740_993n),
        small: typed('long', 1),
        float: typed('float', 0.1),
        whole: typed('double', 2),
        time: typed('timestamp', 1_700_000_000),
        price: typed('decimal', { places: 2, digits: 1999 }),
        nested: { bytes: Buffer.of(0, 255), list: [typed('int', 1), null] },
      };
      const body = Buffer.from(Array.from({ length: 300_000 }, (_, n) => n % 256));
      const properties = { headers, expiration: '3600000', correlationId: 'c', priority: 3, timestamp: 5 };
      channel.publish('events', 'to.exact', body, { ...properties, CC: 'bystander' });
      const sent = await system.reject('exact');
      await system.untilLetters('exact', [{ state: 'dead', error_message: 'a consumer of queue exact rejected it' }]);

      const operation = await system.redrive('exact');
      const returned = await system.take('exact');
      expect(returned.content.equals(body)).toBe(true);
      expect(returned.fields.routingKey).toBe('to.exact');
      const comparable = (message: Message) => {
        const split = splitProperties(rawPropertiesOf(message));
        return { ...split, headers: Object.fromEntries(split.headers?.filter(([name]) => name in headers) ?? []) };
      };
      expect(comparable(returned)).toEqual(comparable(sent));
      expect(returned.properties.headers).toMatchObject({ CC: ['bystander'] });
      await system.untilLetters('exact', [{ state: 'stored' }]);
      expect(await messagesIn(system.env.RABBITMQ_URL, 'bystander')).toBe(0);

      channel.reject(returned, false);
      await system.untilLetters('exact', [{ state: 'dead', cycle: 1 }]);
      expect(await readOperation(system.pool, operation)).toMatchObject({ stored: 0, deadAgain: 1 });
      await system.redrive('exact');
      expect((await system.take('exact')).content.equals(body)).toBe(true);
    });

    /** Has the consumer of a queue reject a message, redrives it, and resolves with its delivery. */
    async function roundTrip(queue: string) {
      await system.reject(queue);
      await system.untilLetters(queue, [{ state: 'dead' }]);
      await system.redrive(queue);
      return system.take(queue);
    }
    const EMPTY = Buffer.from('{}');

    test('can be published to the exchange of their delivery, with exactly the permissions of the manual', async () => {
      const { channel } = system;
      await system.declare('billing', 'billing.dlq');
      await system.declare('sibling', 'billing.dlq');
      await channel.bindQueue('sibling', 'events', 'to.billing');
      channel.publish('events', 'to.billing', EMPTY);
      channel.ack(await system.take('sibling'));
      const { fields } = await roundTrip('billing');
      channel.publish(fields.exchange, fields.routingKey, Buffer.from('retry'));
      channel.publish(fields.exchange, 'to.sibling', Buffer.from('event'));
      expect((await system.take('billing')).content.toString()).toBe('retry');
      expect((await system.reject('sibling')).content.toString()).toBe('event');

      await system.untilLetters('sibling', [{ state: 'dead' }]);
      const reason = expect.stringContaining('lacks permissions (write queue sibling)') as string;
      expect(await system.requestRedrive('sibling', { dry_run: true })).toMatchObject({ refusals: [{ reason }] });
      await system.redrive('sibling');
      await system.untilLetters('sibling', [{ state: 'dead', send: 'not_sent', why: reason }]);
    });

    test('survive a wait for a retry although they had expired in their queue', async () => {
      const { channel } = system;
      await channel.assertQueue('slow', { deadLetterExchange: '', deadLetterRoutingKey: 'brief.dlq' });
      await channel.assertQueue('wait', { messageTtl: 0, deadLetterExchange: '', deadLetterRoutingKey: 'slow' });
      channel.sendToQueue('slow', EMPTY, { expiration: '0', headers: { 'x-retry-count': 3, tenant: 7 } });
      await system.untilLetters('slow', [{ state: 'dead' }]);
      const received: Message[] = [];
      await channel.consume('slow', (message) => message && received.push(message), { noAck: true });
      const next = () => eventually(() => received.shift() ?? Promise.reject(new Error('no message')));
      await system.redrive('slow');
      const { content, fields, properties } = await next();
      expect(fields.exchange).toBe('');
      expect(properties.headers).toEqual({
        'x-retry-count': 0,
        tenant: 7,
        [LETTER_HEADER]: expect.any(String) as string,
      });
      channel.sendToQueue('wait', content, properties);
      expect((await next()).properties.headers).toMatchObject({ tenant: 7 });
    });

    test.each(['events', ''])(
      'die again with exactly their old keys, if they came by CC through "%s"',
      async (exchange) => {
        const { channel } = system;
        const queue = `copy.${exchange || 'default'}`;
        const key = exchange ? `to.${queue}` : queue;
        await system.declare(queue, 'brief.dlq');
        await channel.bindQueue('brief.dlq', 'dlx', key);
        await channel.assertQueue('unrelated');
        await channel.bindQueue('unrelated', 'dlx', 'copy.events');
        channel.publish(exchange, 'parcel.17.sent', EMPTY, { CC: key });
        const first = await roundTrip(queue);
        channel.reject(first, false);
        await system.untilLetters(queue, [{ state: 'dead', cycle: 1 }]);
        await system.redrive(queue);
        const { fields } = await system.take(queue);
        expect(fields).toMatchObject({ exchange: first.fields.exchange, routingKey: 'parcel.17.sent' });
        expect(await messagesIn(system.env.RABBITMQ_URL, 'unrelated')).toBe(0);
      },
    );

    test('return to returnTo each time that a listener of Spring AMQP reports them', async () => {
      const { channel } = system;
      await system.declare('listener', 'spring.dlq');
      await channel.assertQueue('to.listener');
      channel.publish('events', 'to.listener', EMPTY);
      for (const [cycle, title] of ['spring.dlq', 'listener', 'listener'].entries()) {
        const { fields, properties } = await system.take('listener');
        expect(fields.routingKey).toBe('to.listener');
        const route = { 'x-original-exchange': fields.exchange, 'x-original-routingKey': fields.routingKey };
        const headers = { ...properties.headers, ...route, 'x-exception-message': 'closed' };
        channel.sendToQueue('spring.dlq', EMPTY, { headers });
        await system.untilLetters(title, [{ state: 'dead', cycle }]);
        await system.redrive(title);
      }
      await system.take('listener');
      await system.untilLetters('listener', [{ state: 'stored' }]);
      expect(await system.hasContentAfter('listener', 29.9)).toBe(true);
      expect(await system.hasContentAfter('listener', 30.1)).toBe(false);
    });

    test('stay dead if their routing key is unknown, and the broker would drop them without it', async () => {
      const { channel } = system;
      await system.declare('keyless', 'brief.dlq');
      await channel.bindQueue('keyless', 'events', 'second.key');
      const headers = { 'NServiceBus.ExceptionInfo.Message': 'failed', 'NServiceBus.FailedQ': 'keyless' };
      channel.sendToQueue('brief.dlq', EMPTY, { headers });
      await system.untilLetters('keyless', [{ state: 'dead' }]);
      await system.redrive('keyless');
      await system.untilLetters('keyless', [{ why: expect.stringContaining('would drop it') as string }]);
      await channel.bindQueue('brief.dlq', 'dlx', 'keyless');
      await system.redrive('keyless');
      await system.reject('keyless');
      await system.untilLetters('keyless', [{ cycle: 2, error_message: 'a consumer of queue keyless rejected it' }]);
    });

    test('can be sent again for seven days, but only on request', async () => {
      await system.declare('twice', 'brief.dlq');
      system.channel.publish('events', 'to.twice', Buffer.from('once more'));
      await roundTrip('twice');
      await system.untilLetters('twice', [{ state: 'stored' }]);
      expect(await system.hasContentAfter('twice', 6.9)).toBe(true);
      expect(await system.requestRedrive('twice', { dry_run: true })).toMatchObject({ count: 0 });
      expect(await system.requestRedrive('twice', { again: true, dry_run: true })).toMatchObject({
        count: 1,
        refusals: [],
      });
      await system.requestRedrive('twice', { again: true });
      expect((await system.take('twice')).content.toString()).toBe('once more');
      await system.untilLetters('twice', [{ state: 'stored', cycle: 2 }]);

      expect(await system.hasContentAfter('twice', 7.1)).toBe(false);
      expect(JSON.stringify(await system.requestRedrive('twice', { again: true }))).toContain('still has its body');
    });

    test('stay stored until it is their turn to be sent again', async () => {
      await system.declare('turns', 'brief.dlq');
      for (const messageId of ['a', 'b']) {
        system.channel.publish('events', 'to.turns', EMPTY, { messageId });
        await system.reject('turns');
      }
      await system.untilLetters('turns', [{ state: 'dead' }, { state: 'dead' }]);
      await system.channel.consume('turns', () => undefined, { noAck: true });
      await system.redrive('turns');
      await system.untilLetters('turns', [{ state: 'stored' }, { state: 'stored' }]);
      await system.channel.deleteQueue('turns');
      const { id } = await system.requestRedrive('turns', { again: true, canary: {} });
      await eventually(async () =>
        expect(await readOperation(system.pool, String(id))).toMatchObject({ state: 'stopped', total: 2, taken: 1 }),
      );
      expect((await system.letters('turns')).map(({ state }) => state).sort()).toEqual(['dead', 'stored']);
    });

    test('do not come back if they die again after their erasure', async () => {
      await system.declare('person', 'brief.dlq');
      system.channel.publish('events', 'to.person', EMPTY);
      const returned = await roundTrip('person');
      const messageIds = (await system.letters('person')).map((letter) => letter.message_id);
      await system.post('/v0/erasures', { selection: { message_ids: messageIds }, reason: 'asked' });
      system.channel.reject(returned, false);
      system.channel.publish('events', 'to.person', EMPTY, { messageId: 'next' });
      await system.reject('person');
      await system.untilLetters('person next', [{ state: 'dead' }]);
      expect(await system.letters('person')).toHaveLength(1);
      const text = `select l.route as read, s.route as sent from ingestion.letters l join ingestion.letter_sends s using (message_id)
                     where message_id = any ($1)`;
      expect((await system.pool.query(text, [messageIds])).rows).toEqual([{ read: null, sent: null }]);
    });

    test('get their retries back and are recognized after them, if they are tasks of Dramatiq', async () => {
      const task = (retries: number, error: string) =>
        `{"queue_name":"actors","actor_name":"mail","args":[1.0],"kwargs":{"retries":7},"options":{"retries":${retries},` +
        `"traceback":"Traceback:\\n${error}\\n","later":{"retries":7}},"message_id":"1"}`;
      await system.declare('actors', 'long.dlq');
      system.channel.publish('events', 'to.actors', Buffer.from(task(12, 'OSError')));
      expect(String((await roundTrip('actors')).content)).toBe(task(0, 'OSError'));
      system.channel.publish('events', 'to.actors', Buffer.from(task(3, 'KeyError')));
      await system.reject('actors');
      await system.untilLetters('actors mail', [{ state: 'dead', cycle: 1, error_message: 'KeyError' }]);
    });

    test('stop a canary if they die again, and that death is recorded', async () => {
      await system.declare('broken', 'long.dlq');
      for (let n = 0; n < 3; n += 1) {
        system.channel.publish('events', 'to.broken', Buffer.from('{}'));
        await system.reject('broken');
      }
      await system.untilLetters('broken', [{}, {}, {}]);
      const operation = await system.redrive('broken', 0);
      const { properties } = await system.reject('broken');
      await eventually(async () =>
        expect(await readOperation(system.pool, operation)).toMatchObject({ state: 'stopped', taken: 1, deadAgain: 1 }),
      );
      expect(await system.letters('broken')).toMatchObject([{ state: 'dead' }, { state: 'dead' }, { state: 'dead' }]);
      const [messageId] = String(properties.headers?.[LETTER_HEADER]).split(':');
      const text = 'select from ingestion.letter_deaths where message_id = $1 and cycle = 1';
      await eventually(async () => expect((await system.pool.query(text, [messageId])).rowCount).toBe(1));
    });

    test('are recognized by their message ID and body if their consumer drops our header', async () => {
      await system.declare('plain', 'brief.dlq');
      system.channel.publish('events', 'to.plain', Buffer.from('text'), { messageId: 'm' });
      await system.reject('plain');
      await system.untilLetters('plain', [{ state: 'dead' }]);
      await system.redrive('plain');
      const { content } = await system.take('plain');
      system.channel.sendToQueue('brief.dlq', content, { messageId: 'm', headers: { error: 'still broken' } });
      await system.untilLetters('plain', [{ state: 'dead', cycle: 1, error_message: 'still broken' }]);
      await system.redrive('plain');
      expect((await system.take('plain')).fields.routingKey).toBe('to.plain');
    });

    test('stay dead, with the reason, if they cannot be sent back', async () => {
      await system.channel.assertQueue('lost.full', { maxLength: 0, overflow: 'reject-publish' });
      for (const queue of ['lost.full', 'lost.missing']) {
        const headers = { 'NServiceBus.ExceptionInfo.Message': 'failed', 'NServiceBus.FailedQ': queue };
        system.channel.sendToQueue('brief.dlq', Buffer.from('{}'), { headers });
      }
      system.channel.sendToQueue('brief.dlq', Buffer.from('{}'), { headers: { 'x-original-queue': 'brief.dlq' } });
      await system.untilLetters('lost', [{ state: 'dead' }, { state: 'dead' }]);
      await system.untilLetters('brief.dlq', [{ state: 'dead' }]);
      expect(await system.requestRedrive('lost', { dry_run: true })).toMatchObject({
        ...{ count: 2, unchecked: 0 },
        refusals: expect.arrayContaining([{ reason: 'queue lost.missing does not exist', count: 1 }]) as unknown,
      });
      await Promise.all([system.redrive('lost'), system.redrive('brief.dlq')]);
      const dead = (why: string) => ({ state: 'dead', why: expect.stringContaining(why) as string });
      await system.untilLetters('lost', [dead('lost.full is too low'), dead('lost.missing does not exist')]);
      await system.untilLetters('brief.dlq', [dead('redrive --to')]);
    });

    test('have the user_id of another user in a header, because the broker would refuse it', async () => {
      if (!broker) throw new Error('skipped above');
      await system.declare('signed', 'brief.dlq', { deadLetterRoutingKey: 'to.signed' });
      const url = await createSourceUser(broker, system.env.RABBITMQ_URL, '.*');
      const userId = new URL(url).username;
      await publishByHand(url, 'signed', '{}', { userId });
      await system.reject('signed');
      await system.untilLetters('signed', [{ state: 'dead' }]);
      await system.redrive('signed');
      const { properties } = await system.take('signed');
      expect(properties).toMatchObject({ userId: undefined, headers: { 'x-original-user-id': userId } });
    });

    test('can be previewed, imported and then processed by a handler', async () => {
      const { channel, env, config } = system;
      await channel.assertQueue('old');
      // The second is a duplicate, and the third only shares its ID.
      for (const n of [1, 1, 2]) {
        const headers = { 'x-exception-message': `invoice ${n} is unknown` };
        channel.sendToQueue('old', Buffer.from(JSON.stringify({ n })), { messageId: 'same', headers });
      }
      await channel.waitForConfirms();
      const options = { queue: 'old', kind: 'fee', as: 'dead' } as const;
      expect(await previewImport(env, config, options)).toMatchObject({
        found: 3,
        causes: [{ cause: 'invoice # is unknown', count: 3 }],
      });
      await eventually(async () => expect(await messagesIn(env.RABBITMQ_URL, 'old')).toBe(3));
      expect(await importQueue(env, config, options)).toMatchObject({ taken: 3, received: 2, duplicates: 1 });
      expect(await messagesIn(env.RABBITMQ_URL, 'old')).toBe(0);
      const audit = await system.pool.query(`select from ingestion.audit where starts_with(action, 'import')`);
      expect(audit.rowCount).toBe(2);
      await system.redrive('fee');
      await system.untilLetters('fee', [{ state: 'stored' }, { state: 'stored' }]);
      expect(system.handled).toEqual(expect.arrayContaining([{ n: 1 }, { n: 2 }]));
    });

    test('are not read by a dry run if that could exceed the delivery limit of their queue', async () => {
      const { channel, env, config } = system;
      await channel.assertQueue('limited', { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 0 } });
      await publishByHand(env.RABBITMQ_URL, 'limited', { n: 1 });
      await eventually(async () => expect(await messagesIn(env.RABBITMQ_URL, 'limited')).toBe(1));
      const options = { queue: 'limited', kind: 'fee', as: 'dead' } as const;
      expect(await previewImport(env, config, options)).toMatchObject({ found: 1, read: 0, hasDeliveryLimit: true });
      expect((await system.take('limited')).fields.redelivered).toBe(false);
    });
  });
}
