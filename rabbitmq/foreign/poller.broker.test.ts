import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { createVhost, eachBroker } from '../../test/harness/vhosts.ts';
import { openConnection } from '../connection.ts';
import { BATCH_BYTES } from '../subscription.ts';
import { type InletOptions, queueInlet } from './reader.ts';
import { HOLDS_NOTHING } from './tally.ts';

const BASIC_GET = (60 << 16) + 70;

const numbered = (count: number) => Array.from({ length: count }, (_, n) => Buffer.from(String(n)));

for (const { title, broker } of eachBroker())
  describe.skipIf(broker === undefined)(`${title}, a poller that reads ahead`, () => {
    /** Fills a queue, and reads it until a poll takes its last message or finds none. */
    async function open(bodies: readonly Buffer[], options: Partial<InletOptions> = {}) {
      if (!broker) throw new Error('skipped above');
      const vhost = await createVhost(broker);
      const connect = () => openConnection(vhost.url, { name: 'test', heartbeat: 60, prefix: '', isForeign: true });
      const [connection, other] = await Promise.all([connect(), connect()]);
      onTestFinished(async () => {
        await Promise.all([connection.close(), other.close()]);
        await vhost.delete();
      });
      const channel = await other.model.createConfirmChannel();
      await channel.assertQueue('q');
      for (const body of bodies) channel.sendToQueue('q', body);
      await channel.waitForConfirms();

      // Polls share a round trip if no byte has arrived between them.
      const polls = new Map<number, number>();
      const wire = connection.model.connection as unknown as { sendMethod: (...args: unknown[]) => boolean };
      const send = wire.sendMethod.bind(wire);
      vi.spyOn(wire, 'sendMethod').mockImplementation((...args) => {
        const at = connection.bytesReceived();
        if (args[1] === BASIC_GET) polls.set(at, (polls.get(at) ?? 0) + 1);
        return send(...args);
      });

      const stop = new AbortController();
      const tally = { stored: 0, held: HOLDS_NOTHING };
      let inVain = 0;
      const onEmpty = (wasInVain: boolean) => {
        inVain += Number(wasInVain);
        stop.abort();
      };
      const way = { batchSize: 100, batchWait: 0, polls: true, readsAhead: true, counts: {}, tally, onEmpty };
      const batches = queueInlet(connection, 'q', { ...way, ...options }).read(stop);
      async function first() {
        const { value } = await batches.next();
        if (!value) throw new Error('the queue has delivered nothing');
        return value;
      }
      async function rest(): Promise<Buffer[][]> {
        const read: Buffer[][] = [];
        for await (const batch of batches) {
          read.push(batch.messages().map(({ content }) => content));
          await batch.confirm();
        }
        return read;
      }
      const ready = async () => (await channel.checkQueue('q')).messageCount;
      return { channel, stop, tally, first, rest, ready, roundTrips: () => [...polls.values()], inVain: () => inVain };
    }

    test('takes all messages in their order, and never finds the queue empty', async () => {
      const queue = await open(numbered(1_000));
      expect((await queue.rest()).flat()).toEqual(numbered(1_000));
      expect([queue.inVain(), await queue.ready(), queue.tally.stored]).toEqual([0, 0, 1_000]);
    });

    test('sends up to ten polls in one round trip', async () => {
      const queue = await open(numbered(1_000));
      await queue.rest();
      expect(Math.max(...queue.roundTrips())).toBe(10);
      expect(queue.roundTrips().length).toBeLessThan(150);
    });

    test('takes the messages of a short queue one by one', async () => {
      const queue = await open(numbered(19));
      await queue.rest();
      expect(queue.roundTrips()).toEqual(numbered(19).map(() => 1));
    });

    test('fetches one batch ahead, counts it as held, and yields it after a stop', async () => {
      const queue = await open(numbered(1_000));
      const batch = await queue.first();
      await eventually(async () => expect([await queue.ready(), queue.tally.held()]).toEqual([800, 200]));
      queue.stop.abort();
      await batch.confirm();
      expect(queue.tally.held()).toBe(100);
      expect(await queue.rest()).toEqual([numbered(200).slice(100)]);
      expect(await queue.ready()).toBe(800);
    });

    test.each([
      ['the queue has a delivery limit', { deliveryLimit: 20 }],
      ['the caller has not asked for more', { readsAhead: false }],
    ])('holds one batch and sends one poll at a time if %s', async (_, options) => {
      const queue = await open(numbered(300), options);
      await queue.first();
      expect([queue.tally.held(), await queue.ready()]).toEqual([100, 200]);
      expect(queue.roundTrips()).toEqual(numbered(100).map(() => 1));
    });

    test('takes redeliveries one at a time after a narrow start', async () => {
      const queue = await open(numbered(300), { startsNarrow: true });
      for (let n = 0; n < 3; n += 1) await queue.channel.get('q');
      queue.channel.nackAll();
      await eventually(async () => expect(await queue.ready()).toBe(300));
      expect((await queue.rest()).map(({ length }) => length)).toEqual([1, 1, 1, 100, 100, 97]);
    });

    test('bounds a batch by bytes if large messages follow small ones', async () => {
      const large = Array.from({ length: 20 }, (_, byte) => Buffer.alloc(BATCH_BYTES / 8, byte));
      const bodies = [...numbered(1), ...large, ...numbered(200)];
      const batches = await (await open(bodies)).rest();
      expect(batches.map((batch) => batch.filter(({ length }) => length > 10).length).slice(0, 3)).toEqual([8, 8, 4]);
      expect(batches.flat().map((body, n) => bodies[n]?.equals(body))).toEqual(bodies.map(() => true));
    });

    test('reports a purge, after at most ten polls in vain', async () => {
      const queue = await open(numbered(1_000));
      const batch = await queue.first();
      await eventually(async () => expect(await queue.ready()).toBe(800));
      await queue.channel.purgeQueue('q');
      await batch.confirm();
      await queue.rest();
      expect(queue.inVain()).toBe(10);
    });

    test("rejects with the broker's error if the queue is deleted", async () => {
      const queue = await open(numbered(1_000));
      const batch = await queue.first();
      await queue.channel.deleteQueue('q');
      await expect(batch.confirm().then(queue.rest)).rejects.toMatchObject({ code: 404 });
    });
  });
