import { once } from 'node:events';
import { pino } from 'pino';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { lanesOf } from '../../messages/lanes.ts';
import { PROBE } from '../../rabbitmq/publisher.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { privateRabbitmq } from '../../test/harness/private-services.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { createKeptSession, openSession, type Reports, type SessionOptions } from './session.ts';

const logger = pino({ level: 'silent' });
let broker: Awaited<ReturnType<typeof privateRabbitmq>>;
beforeAll(async () => {
  broker = await privateRabbitmq(installedBroker().serverDir);
  return () => broker.remove();
});

async function open(current: () => Reports = () => ({ waits: () => undefined, logger })) {
  const rabbitmq = {
    url: broker.url,
    heartbeat: 10,
    prefix: '',
    replication: { members: 1 },
  } as SessionOptions['rabbitmq'];
  const session = await openSession(
    { system: 'shop', usedLanes: ['primary'], lanes: lanesOf(new Map()), rabbitmq },
    current,
  );
  onTestFinished(() => session.connection.close());
  return session;
}

test('an alarm is reported to the run that uses the connection now, until it opens another one', async () => {
  const earlier = { waits: vi.fn(), logger };
  const later = { waits: vi.fn(), logger };
  let run = earlier;
  const { publisher } = await open(() => run);
  run = later;
  earlier.waits.mockClear();

  await broker.control('set_vm_memory_high_watermark', '0.0000001');
  onTestFinished(() => broker.control('set_vm_memory_high_watermark', '0.4'));
  await eventually(() => expect(callManagement(broker.managementUrl, '/health/checks/alarms')).rejects.toThrow('503'));
  // The broker only notifies connections that publish.
  await publisher.publishAll([PROBE], 100).catch(() => undefined);
  await eventually(() =>
    expect(later.waits).toHaveBeenLastCalledWith('alarm', expect.stringContaining('low on memory')),
  );
  expect(earlier.waits).not.toHaveBeenCalled();

  await open(() => run);
  expect(later.waits).toHaveBeenLastCalledWith('alarm', undefined);
});

test('a connection that opens during the shutdown is closed instead of being kept', async () => {
  const kept = createKeptSession();
  const opening = open();
  await kept.close();
  const session = await opening;
  const closed = once(session.connection.model, 'close');
  kept.keep(session);
  expect(kept.take()).toBeUndefined();
  await closed;
});
