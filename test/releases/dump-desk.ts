import { expect, onTestFinished } from 'vitest';
import { giveLettersBack } from '../../desk/give-back/give-back.ts';
import { eventually } from '../harness/eventually.ts';
import { messagesIn } from '../harness/vhosts.ts';
import { dumpDatabase } from './databases.ts';
import { createDesk, type Desk } from './desk.ts';
import { readDefinitions, takeMessages } from './other-stores.ts';

async function declareQueues({ channel }: Desk): Promise<void> {
  for (const exchange of ['events', 'dlx']) await channel.assertExchange(exchange, 'direct');
  // While its service is stopped, `mail` looks like a delay queue. A desk then only reads `mail.dlq` if it has taken it before.
  for (const [queue, options] of Object.entries({ billing: {}, mail: { messageTtl: 7 * 24 * 3_600_000 } })) {
    await channel.assertQueue(queue, { deadLetterExchange: 'dlx', ...options });
    await channel.bindQueue(queue, 'events', queue);
    await channel.assertQueue(`${queue}.dlq`);
    await channel.bindQueue(`${queue}.dlq`, 'dlx', queue);
  }
}

/** Leaves a letter in each state in the desk of `desk.ts`. Returns the dump of its database, and its broker's definitions and messages. */
export async function dumpDesk(): Promise<{ destination: string; broker: object[] }> {
  const desk = await createDesk();
  onTestFinished(desk.remove);
  const { publish, untilLetter } = desk;
  await declareQueues(desk);
  const succeedsAt: Record<string, number> = { stored: 2, watched: 4 };
  const billing = await desk.serve('billing', (name, nth) => (nth === succeedsAt[name] ? 'ack' : 'reject'));
  const mail = await desk.serve('mail', () => 'reject');
  let running = await desk.start();

  /** Lets a message use up its attempts, without waiting for the last delay. */
  async function kill(service: 'billing' | 'mail', name: string): Promise<string> {
    await publish(service, name);
    const id = await untilLastRetry(name);
    expect(await running.ask(`/v0/messages/${id}/run`, {})).toMatchObject({ status: 200 });
    return untilLetter(name, 'dead');
  }
  async function untilLastRetry(name: string): Promise<string> {
    await eventually(async () => expect(await desk.lettersOf(name), name).toMatchObject([{ cycle: 2 }]));
    return untilLetter(name, 'retrying');
  }

  // Giving back affects every dead and retrying letter, so it comes first.
  await kill('mail', 'returned');
  await running.stop();
  const confirm = () => Promise.resolve(true);
  expect(await giveLettersBack(desk.env, { databaseUrl: desk.url, confirm })).toMatchObject({ left: [] });
  // The desk would read the letter again.
  expect(await desk.channel.purgeQueue('mail.dlq')).toEqual({ messageCount: 1 });
  running = await desk.start();

  await publish('billing', 'stored');
  await publish('billing', 'retrying');
  await untilLastRetry('retrying');
  await kill('billing', 'dead');
  await running.operate('discard', await kill('billing', 'discarded'));
  await untilLetter('discarded', 'discarded');
  // The service rejects the new body, too.
  const edited = await kill('billing', 'edited');
  const edit = { changes: { text: '{"name":"corrected"}' }, cycle: (await desk.lettersOf('edited'))[0]?.cycle };
  expect(await running.ask(`/v0/dead-letters/${edited}/edit`, edit)).toMatchObject({ status: 202 });
  await eventually(() => expect(billing.counts()).toMatchObject({ corrected: 1 }));
  await untilLetter('edited', 'dead');
  const [watched, queued] = [await kill('billing', 'watched'), await kill('billing', 'queued')];
  await untilLetter('stored', 'stored');

  // Both letters are still being watched when the desk stops. The service has acknowledged one, and the other is in its queue.
  await running.operate('redrive', watched);
  await eventually(() => expect(billing.counts()).toMatchObject({ watched: 4 }));
  await Promise.all([billing.stop(), mail.stop()]);
  // A redrive needs a consumer. This one acknowledges nothing, so the letter returns to its queue.
  const stalled = await desk.connection.createChannel();
  const held: unknown[] = [];
  await stalled.consume('billing', (delivery) => held.push(delivery));
  await running.operate('redrive', queued);
  await eventually(() => expect(held).toHaveLength(1));
  await running.stop();
  await stalled.close();
  await eventually(async () => expect(await messagesIn(desk.vhost.url, 'billing')).toBe(1));
  for (const name of ['watched', 'queued']) await untilLetter(name, 'waiting');

  const broker = [(await readDefinitions(desk.vhost)) as object, ...(await takeMessages(desk.vhost))];
  return { destination: await dumpDatabase(desk.url), broker };
}
