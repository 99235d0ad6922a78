import type { ConfirmChannel } from 'amqplib';
import { describe, expect, test } from 'vitest';
import { type ChangeOptions, changeLetters } from '../../cli/api-client/changes.ts';
import { showLetter } from '../../cli/api-client/letters.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import type { Terminal } from '../../cli/api-client/terminal.ts';
import { deadLettersOf, defineKind, Type } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { OPERATOR } from '../../test/harness/secret.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { readyIn, systemFor, withoutManagement } from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';
import { giveLettersBack } from '../give-back/give-back.ts';
import { startService } from '../service.fixture.ts';

const DEAD_LETTERING = { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' };

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, redriving letters to a chosen queue`, () => {
    /** The letters with these names die in `billing`. The queue `invoices` shares its dead-letter queue. */
    async function start(names: string[], options: DeadLettersOptions = {}, settings?: object) {
      async function prepare(channel: ConfirmChannel) {
        for (const queue of ['billing', 'invoices']) await channel.assertQueue(queue, DEAD_LETTERING);
        return settings;
      }
      const kinds = [
        deadLettersOf('billing.dlq', { watch: '0s', ...options }),
        deadLettersOf('long.dlq'),
        defineKind({ name: 'fee', data: Type.Object({ n: Type.Number() }), handle: () => undefined }),
      ];
      const system = await systemFor(broker, { kinds, prepare });
      for (const name of names) {
        const body = `{"name":"${name}","account":12345678901234567890,"tenant":"acme-corp"}`;
        system.channel.sendToQueue('billing', Buffer.from(body), { messageId: name });
        await system.reject('billing');
      }
      const untilAll = (expected: object) =>
        system.untilLetters(
          'billing',
          names.map(() => expected),
        );
      await untilAll({ state: 'dead' });
      const ids = (await system.letters('billing')).map(({ message_id: id }) => id);
      const run = (action: (terminal: Terminal) => Promise<number>) =>
        runAction(system.url, action, false, { DESK_OPERATOR_PASSWORD: OPERATOR.password });
      return {
        ...{ ...system, untilAll, ids, run },
        command: (more: ChangeOptions) => run((terminal) => changeLetters(terminal, 'redrive', [], more)),
        request: (more: object) => system.post('/v0/dead-letters/redrive', { selection: { filter: {} }, ...more }),
        bodies: async () =>
          (await system.pool.query<object>('select chosen_queue, returns_to, properties, body from ingestion.letters'))
            .rows,
      };
    }

    test('the new queue of a renamed service gets each letter once, and everything says where they went', async () => {
      const system = await start(['a', 'b', 'c']);
      await system.channel.deleteQueue('billing');
      const service = await startService(system.channel, 'invoices', () => 'ack');
      const preview = await system.command({ to: 'invoices', dryRun: true });
      expect(preview.text).toMatch(/SENT TO\n.*\ninvoices +3 +1\n/);

      const { code, text } = await system.command({ to: 'invoices', all: true, rate: 100, wait: true });
      expect([code, text]).toEqual([0, expect.stringMatching(/to queue +invoices/)]);
      expect(service.counts()).toEqual({ a: 1, b: 1, c: 1 });
      expect(await system.get('/v0/operations')).toMatchObject({ operations: [{ to: 'invoices', filter: {} }] });
      expect(JSON.stringify(await system.get('/v0/audit'))).toContain('"to":"invoices"');
      const shown = await system.run((terminal) => showLetter(terminal, system.ids[0], {}));
      expect(shown.text).toMatch(/redriven +invoices +operator/);
    });

    test('--again repeats the choice, or takes a new one', async () => {
      const system = await start(['a']);
      const invoices = await startService(system.channel, 'invoices', () => 'ack');
      const billing = await startService(system.channel, 'billing', () => 'ack');
      await system.command({ to: 'invoices', all: true, wait: true });
      await system.command({ again: true, all: true, wait: true });
      expect([invoices.counts(), billing.counts()]).toEqual([{ a: 2 }, {}]);
      await system.command({ again: true, to: 'billing', all: true, wait: true });
      expect([invoices.counts(), billing.counts()]).toEqual([{ a: 2 }, { a: 1 }]);
    });

    test('a canary stops, and only the letter that died in the new queue then belongs to it', async () => {
      const system = await start(['a', 'b', 'c']);
      const invoices = await startService(system.channel, 'invoices', (_, nth) => (nth > 1 ? 'ack' : 'reject'));
      const billing = await startService(system.channel, 'billing', () => 'ack');
      const path = `/v0/operations/${String((await system.request({ to: 'invoices', canary: {} })).id)}`;
      await eventually(async () => expect(await system.get(path)).toMatchObject({ state: 'stopped' }));
      await system.post(`${path}/cancel`, {});

      await system.command({ all: true, wait: true });
      expect([invoices.counts(), billing.counts()].map(Object.values)).toEqual([[2], [1, 1]]);
    });

    test('a canary is refused if the chosen queue would drop a rejected letter', async () => {
      const system = await start(['a']);
      await system.channel.assertQueue('careless');
      await system.request({ to: 'careless', canary: {} });
      await system.untilAll({ send: 'not_sent', why: expect.stringContaining('a canary could not fail') as string });
      expect(await readyIn(system.channel, 'careless')).toBe(0);
    });

    test('letters wait for the chosen queue, and forget it if their redrive is canceled', async () => {
      const system = await start(['a', 'b']);
      const before = await system.bodies();
      await system.channel.assertQueue('unserved', { ...DEAD_LETTERING, messageTtl: 600_000 });
      const path = `/v0/operations/${String((await system.request({ to: 'unserved' })).id)}`;
      await eventually(async () => expect(await system.get(path)).toMatchObject({ waits_for_queue: 'unserved' }));
      await system.untilAll({ state: 'waiting', send: 'due' });
      await system.post(`${path}/cancel`, {});
      await system.untilAll({ state: 'dead', send: 'not_sent' });
      expect(await system.bodies()).toEqual(expect.arrayContaining(before));

      const billing = await startService(system.channel, 'billing', () => 'ack');
      await system.command({ all: true, wait: true });
      expect([billing.counts(), await readyIn(system.channel, 'unserved')]).toEqual([{ a: 1, b: 1 }, 0]);
    });

    test('a letter that is given back while it waits forgets the chosen queue', async () => {
      const system = await start(['a']);
      const before = await system.bodies();
      await system.consumer.stop();
      await system.request({ to: 'invoices' });
      await system.untilAll({ state: 'waiting' });
      const databaseUrl = system.env.DESTINATION_DATABASE_URL;
      await giveLettersBack(system.env, { databaseUrl, confirm: () => Promise.resolve(true) });
      await system.untilAll({ state: 'discarded' });
      expect(await system.bodies()).toEqual(before);
    });

    test.each([
      ['with', undefined],
      ['without', withoutManagement(broker)],
    ])('%s the management API, a wrong queue changes nothing, and a right one works', async (_, settings) => {
      const system = await start(['a'], {}, settings);
      for (const [to, why] of [
        ['nowhere', 'does not exist'],
        ['primary_queue', 'is one of our own'],
        ['billing.dlq', 'holds dead letters'],
        ['long.dlq', 'holds dead letters'],
        ['ü'.repeat(200), 'at most 255 bytes'],
      ] as const)
        for (const dry_run of [true, false])
          expect(await system.request({ to, dry_run })).toMatchObject({
            code: 'QUEUE_REFUSED',
            message: expect.stringContaining(why) as string,
          });
      expect(await system.get('/v0/operations')).toMatchObject({ operations: [] });

      await system.channel.assertQueue('new', DEAD_LETTERING);
      const service = await startService(system.channel, 'new', () => 'ack');
      await system.command({ to: 'new', all: true, wait: true });
      expect(service.counts()).toEqual({ a: 1 });
    });

    test('a selection that includes our own dead letters is refused', async () => {
      const system = await start(['a']);
      system.channel.sendToQueue('primary_queue', Buffer.from('{}'), { type: 'fee' });
      await eventually(async () => expect(await system.request({ dry_run: true })).toMatchObject({ count: 2 }));
      await expect(system.command({ to: 'invoices', all: true })).rejects.toThrow('the selection includes fee');
      expect(await system.get('/v0/operations')).toMatchObject({ operations: [] });
    });

    test("a letter and its dry run hide a value that is part of the chosen queue's name", async () => {
      const system = await start(['a'], { hide: ['tenant'] });
      const to = 'acme-corp';
      await system.channel.assertQueue(to, DEAD_LETTERING);
      const { targets, hazards } = await system.request({ to, dry_run: true });
      const [delivery] = await Promise.all([system.take(to), system.command({ to, all: true, wait: true })]);
      expect(delivery.content.toString()).toContain('"tenant":"acme-corp"');
      const letter = await system.get(`/v0/dead-letters/${String(system.ids[0])}`);
      expect(JSON.stringify([targets, hazards, letter])).not.toContain(to);
    });
  });
}
