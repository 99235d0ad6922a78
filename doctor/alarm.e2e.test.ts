import { expect, onTestFinished, test } from 'vitest';
import { privateRabbitmq } from '../test/harness/private-services.ts';
import { installedBroker } from '../test/harness/vhosts.ts';
import { complaints } from './complaints.fixture.ts';

test('a broker that blocks publishers because of its memory is reported, until the alarm ends', async () => {
  const broker = await privateRabbitmq(installedBroker().serverDir);
  onTestFinished(() => broker.remove());
  const env = { RABBITMQ_URL: broker.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl };
  await broker.control('set_vm_memory_high_watermark', '0.0000001');
  expect(await complaints(env, 'RabbitMQ')).toMatchObject([
    {
      check: 'alarms',
      status: 'problem',
      message: expect.stringMatching(/blocks publishing: low on memory: free memory/) as string,
    },
  ]);
  await broker.control('set_vm_memory_high_watermark', '0.4');
  expect(await complaints(env, 'RabbitMQ')).toEqual([]);
});
