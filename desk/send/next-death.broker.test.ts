import { afterAll, beforeAll, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { startService } from '../service.fixture.ts';
import { startSystem } from '../system.fixture.ts';

let system: Awaited<ReturnType<typeof startSystem>>;

beforeAll(async () => {
  system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    kinds: [deadLettersOf('letters', { patterns: ['*_error'], watch: '0s' })],
    async prepare(channel) {
      for (const queue of ['billing', 'billing_error', 'invoices', 'invoices_error', 'archive'])
        await channel.assertQueue(queue);
      return undefined;
    },
  });
});
afterAll(() => system.stop());

/** Parks a letter of `billing` as MassTransit does, and resolves with its ID. */
async function park(name: string, queue = 'billing') {
  const headers = { 'MT-Fault-Message': name, 'MT-Fault-InputAddress': `rabbitmq://broker/${queue}` };
  system.channel.sendToQueue(`${queue}_error`, Buffer.from(JSON.stringify({ name })), { headers, messageId: name });
  return eventually(async () => {
    const letter = (await system.letters('')).find(({ error_message: error }) => error?.includes(name));
    expect(letter).toBeDefined();
    return String(letter?.message_id);
  });
}

async function sendCanary(id: string, to: string) {
  await startService(system.channel, to, () => 'ack');
  await system.post('/v0/dead-letters/redrive', { selection: { message_ids: [id] }, to, canary: {} });
}
const untilSend = (id: string, send: object) =>
  eventually(async () => expect(await system.get(`/v0/dead-letters/${id}`)).toMatchObject({ sends: [send] }));

test('a canary for another queue is watched in the error queue of that one', async () => {
  // This letter shows that we read the error queue.
  await park('other', 'invoices');
  const id = await park('watched');
  await sendCanary(id, 'invoices');
  await untilSend(id, { queue: 'invoices', dead_letter_queue: 'invoices_error', state: 'not_seen_again' });
});

test('a canary is refused if we have not taken the error queue of its target, although a pattern matches it', async () => {
  const id = await park('refused');
  await sendCanary(id, 'archive');
  await untilSend(id, { state: 'not_sent', why: expect.stringContaining('would park it in archive_error') as string });
});
