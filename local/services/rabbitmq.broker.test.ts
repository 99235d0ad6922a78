import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { freePorts } from './ports.ts';
import { DATA_FOLDER_VARIABLE, findLeftovers, stopLeftovers } from './process.ts';
import { startRabbitmq } from './servers.ts';

const password = 'a1b2c3d4e5f6';
let folder: string;
let env: NodeJS.ProcessEnv;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'order-ingestion-services-'));
  await chmod(folder, 0o755);
  env = { ...process.env, [DATA_FOLDER_VARIABLE]: folder };
});
afterEach(async () => {
  const left = await findLeftovers(folder);
  await stopLeftovers(folder);
  await rm(folder, { recursive: true, force: true });
  expect(left).toEqual([]);
});

for (const { title, broker } of eachBroker()) {
  test.skipIf(!broker)(`${title} keeps its queues when it is killed, and stops cleanly`, async () => {
    if (!broker) return;
    const start = async () => {
      const [port = 0, managementPort = 0] = await freePorts(2);
      const { serverDir } = broker;
      return startRabbitmq({ folder: join(folder, 'rabbitmq'), serverDir, port, managementPort, password, env });
    };
    const first = await start();
    const connection = await connect(first.url);
    connection.on('error', () => undefined);
    const channel = await connection.createConfirmChannel();
    channel.on('error', () => undefined);
    await channel.assertQueue('kept', { durable: true, arguments: { 'x-queue-type': 'quorum' } });
    channel.sendToQueue('kept', Buffer.from('42'), { persistent: true });
    await channel.waitForConfirms();
    // A message beyond the size limit is refused, because it would delay all others.
    channel.sendToQueue('kept', Buffer.alloc(1_250_001));
    await expect(channel.waitForConfirms()).rejects.toThrow('channel closed');
    await first.stop();
    expect(await findLeftovers(folder)).toEqual([]);

    // On other ports, as if the old ones were in use.
    const second = await start();
    await second.kill();
    expect(await findLeftovers(folder)).toEqual([]);
    const third = await start();
    const again = await connect(third.url);
    const reading = await again.createChannel();
    const message = await eventually(async () => {
      const got = await reading.get('kept');
      if (got === false) throw new Error('the message is not there');
      return got;
    });
    expect(message.content.toString()).toBe('42');
    await again.close();
    await third.kill();
    expect(await findLeftovers(folder)).toEqual([]);
  });
}
