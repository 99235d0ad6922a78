import { connect } from 'amqplib';
import { expect, onTestFinished, test } from 'vitest';
import { createReceivedReader } from '../balance/received.ts';
import { silent } from '../dead-letters/letters.fixture.ts';
import { createWebPool } from '../../../db/destination/pool.ts';
import { createEndput } from '../../../test/harness/databases.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { createVhost, eachBroker } from '../../../test/harness/vhosts.ts';
import { deadLettersOf } from '../../../plugins/desk/kind.ts';
import { defineConfig } from '../../../index.ts';
import { sourcesOfDesk } from './sources.ts';

const broker = eachBroker()[0]?.broker ?? expect.unreachable('there is no broker');

test('each queue that a pattern has accepted or names exactly has its backlog and its hazards in the balance', async () => {
  const [vhost, database] = await Promise.all([createVhost(broker), createEndput()]);
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  const connection = await connect(vhost.url);
  onTestFinished(async () => {
    await Promise.all([connection.close(), pool.end()]);
    await Promise.all([vhost.delete(), database.drop()]);
  });
  const channel = await connection.createConfirmChannel();
  const to = (queue: string) => ({ deadLetterExchange: '', deadLetterRoutingKey: queue });
  for (const name of ['full', 'read', 'delay', 'skipped', 'other']) {
    await channel.assertQueue(name, to(name === 'other' ? 'other.dead' : `${name}.dlq`));
    await channel.consume(name, () => undefined);
  }
  for (const name of ['full.dlq', 'read.dlq', 'other.dead', 'self_error', 'unfed.dlq']) await channel.assertQueue(name);
  for (const name of ['delay', 'skipped']) await channel.assertQueue(`${name}.dlq`, { ...to(name), messageTtl: 1_000 });
  await channel.assertQueue('stopped', to('other.dead'));
  await channel.consume('read.dlq', () => undefined);
  channel.sendToQueue('full.dlq', Buffer.from('a'));

  const { kinds } = defineConfig({
    kinds: [deadLettersOf('all', { patterns: ['*.dlq', 'delay.dlq', 'read.dlq', 'self_error', 'stopped'] })],
  });
  async function read(managementUrl: string) {
    const env = { RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: managementUrl };
    return createReceivedReader({ pool, env, logger: silent }, sourcesOfDesk(kinds))();
  }
  await eventually(async () =>
    expect(await read(broker.managementUrl)).toMatchObject([
      { source: 'queue:delay.dlq', queues: [{ state: 'unsupported', hazards: [{ verdict: 'refuse' }] }] },
      { source: 'queue:full.dlq', queues: [{ name: 'full.dlq', state: 'readable', backlog: 1, hazards: [] }] },
      { source: 'queue:read.dlq', queues: [{ state: 'readable', hazards: [{ verdict: 'wait' }] }] },
      { source: 'queue:self_error', queues: [{ state: 'readable', hazards: [] }] },
      { source: 'queue:unfed.dlq', queues: [{ state: 'readable', hazards: [] }] },
    ]),
  );
  expect(await read(`${broker.managementUrl}/off`)).toMatchObject([
    { queues: [{ name: '(all)', state: 'unreachable', hazards: [{ topic: 'management' }] }] },
  ]);
});
