import type { ConfirmChannel } from 'amqplib';
import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { rawPropertiesOf, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { systemFor } from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, editing another program's letter`, () => {
    async function start(options: DeadLettersOptions = {}) {
      async function prepare(channel: ConfirmChannel) {
        for (const queue of ['billing', 'mail'])
          await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
        return undefined;
      }
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s', ...options })];
      const system = await systemFor(broker, { kinds, prepare });
      /** Lets a message die in `billing`. */
      async function kill(name: string, body: Buffer | string, properties: object = {}) {
        system.channel.sendToQueue('billing', Buffer.from(body), { correlationId: name, ...properties });
        await system.reject('billing');
        await system.untilLetters(`billing ${name}`, [{ state: 'dead' }]);
        const path = `/v0/dead-letters/${String((await system.letters(`billing ${name}`))[0]?.message_id)}`;
        return { path, edit: (changes: object, cycle = 0) => system.post(`${path}/edit`, { changes, cycle }) };
      }
      return { ...system, kill };
    }

    test('the service gets the correction, the next death is recognized, and the history has the original', async () => {
      const system = await start({ returnTo: () => 'billing' });
      const headers = { tenant: 'a', old: 'x', level: { '!': 'long', value: 1 }, nested: { a: 1 } };
      const { path, edit } = await system.kill('a', '{"amount": "ten"}', { headers });
      expect(await system.get(`${path}/draft`)).toMatchObject({
        text: '{"amount": "ten"}',
        headers: { tenant: 'a', old: 'x', level: '1' },
        queues: expect.not.arrayContaining(['billing.dlq', 'primary_queue']) as unknown,
      });

      const text = '{"amount": 10.0, "id": 12345678901234567890}';
      expect(await edit({ text, headers: { tenant: 'ü', old: null, level: '1152921504606846979' } })).toMatchObject({
        kind: 'edit',
      });
      const corrected = await system.reject('billing');
      expect(corrected.content.toString()).toBe(text);
      expect(corrected.properties.headers).toMatchObject({ tenant: 'ü', nested: { a: 1 } });
      expect(corrected.properties.headers).not.toHaveProperty('old');
      const level = new Map(splitProperties(rawPropertiesOf(corrected)).headers).get('level');
      expect(level).toEqual(Buffer.from('6c1000000000000003', 'hex'));
      await system.untilLetters('', [{ state: 'dead', cycle: 1 }]);

      expect(await edit({ text: '{"amount": 11}', queue: 'mail' }, 1)).toMatchObject({ kind: 'edit' });
      expect((await system.reject('mail')).content.toString()).toBe('{"amount": 11}');
      await system.untilLetters('', [{ state: 'dead', cycle: 2 }]);
      const original = expect.stringMatching(/"tenant": "a"[^]*\{"amount": "ten"\}$/) as string;
      expect((await system.get(path)).history).toMatchObject([
        { action: 'edited', actor: 'operator', body_before: original },
        { action: 'edited' },
      ]);
      expect(JSON.stringify(await system.get('/v0/audit'))).toContain('"action":"edit"');
    });

    test('a draft offers no queue and no header that the edit would refuse', async () => {
      const system = await start();
      const { channel } = system;
      await channel.assertQueue('service');
      await channel.consume('service', () => undefined);
      await channel.assertQueue('delay', {
        messageTtl: 1_000,
        deadLetterExchange: '',
        deadLetterRoutingKey: 'service',
      });
      await channel.assertQueue('log', { arguments: { 'x-queue-type': 'stream' } });
      const typed = {
        at: { '!': 'timestamp', value: 5 },
        price: { '!': 'decimal', value: { places: 2, digits: 150 } },
      };
      const { path, edit } = await system.kill('a', '{}', { headers: { ...typed, isNew: true } });
      const draft = await eventually(async () => {
        const found = await system.get(`${path}/draft`);
        expect(found.queues).toContain('mail');
        for (const queue of ['delay', 'log']) expect(found.queues).not.toContain(queue);
        return found;
      });
      expect(Object.keys(draft.headers as object).filter((name) => !name.startsWith('x-'))).toEqual(['isNew']);
      await edit({ headers: draft.headers });
      expect((await system.take('billing')).properties.headers).toMatchObject(typed);
    });

    test('an edit that would do harm is refused with the reason', async () => {
      const system = await start();
      const plain = await system.kill('plain', '{}', { headers: { level: 1, nested: { a: 1 } } });
      const envelope = JSON.stringify({ message_id: plain.path.split('/').at(-1) });
      for (const [changes, why] of [
        [{ text: '{' }, 'was JSON'],
        [{ text: envelope }, 'our envelope'],
        [{ headers: { level: '300' } }, 'fits its type'],
        [{ headers: { level: '1.5' } }, 'fits its type'],
        [{ headers: { nested: 'a' } }, 'only be removed'],
        [{ headers: { CC: 'mail' } }, 'a redrive changes it'],
        [{ headers: { typo: null } }, 'no header typo'],
        [{ queue: 'nowhere' }, 'does not exist'],
        [{ queue: 'billing.dlq' }, 'holds dead letters'],
        [{ queue: 'primary_queue' }, 'one of our own'],
      ] as const)
        expect((await plain.edit(changes)).message).toContain(why);

      for (const [name, body, properties, why] of [
        ['binary', Buffer.of(8, 1), {}, 'it is binary'],
        ['packed', Buffer.from('{}'), { contentEncoding: 'zstd' }, 'encoded as zstd'],
        ['signed', '{}', { headers: { 'X-Signature': 'a' } }, 'X-Signature'],
      ] as const) {
        const { edit } = await system.kill(name, body, properties);
        expect((await edit({ text: '{"a":1}' })).message).toContain(why);
        await edit({ queue: 'mail' });
        expect((await system.take('mail')).content).toEqual(Buffer.from(body));
      }
    });

    test('an edit settles the encoding of a wrapped body, and the headers inside keep their values and types', async () => {
      const system = await start();
      const Headers = { level: { Type: 6, Value: 1 }, ErrorType: { Type: 13, Value: 'soft' } };
      const wrapper = { Queue: 'billing', Exception: 'Declined', Message: 'ORD12345', BasicProperties: { Headers } };
      system.channel.sendToQueue('billing.dlq', Buffer.from(JSON.stringify(wrapper)));
      await system.untilLetters('', [{ state: 'dead' }]);
      const path = `/v0/dead-letters/${String((await system.letters(''))[0]?.message_id)}`;
      const edit = (changes: object) => system.post(`${path}/edit`, { changes, cycle: 0 });
      expect((await system.get(`${path}/draft`)).headers).toEqual({ level: '1', ErrorType: 'soft' });
      expect((await edit({ headers: { level: null } })).message).toContain('inside a wrapper');

      await edit({ text: JSON.stringify({ ...wrapper, MessageEncoding: 'text' }), headers: { level: '2' } });
      const { content, properties } = await system.take('billing');
      expect(content.toString()).toBe('ORD12345');
      expect(properties.headers).toMatchObject({ level: 2, ErrorType: 'soft' });
    });

    test('hidden values are kept, and never shown', async () => {
      const system = await start({ hide: ['card'] });
      const body = '{"card":"4111-secret","id":12345678901234567890,"n":1}';
      const { path, edit } = await system.kill('a', body, { headers: { card: '4222-secret' } });
      const draft = await system.get(`${path}/draft`);
      await edit({ text: String(draft.text).replace('"n":1', '"n":2') });
      const sent = await system.take('billing');
      expect(sent.content.toString()).toBe(body.replace('"n":1', '"n":2'));
      expect(sent.properties.headers).toMatchObject({ card: '4222-secret' });
      expect(JSON.stringify([draft, await system.get(path)])).not.toContain('secret');
    });
  });
}
