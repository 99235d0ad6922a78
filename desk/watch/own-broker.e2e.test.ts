// These tests restart their broker or change its settings, so they have their own.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readOperation } from '../../db/destination/dead-letters/operations.ts';
import { fill, startSlowService } from '../../plugins/queues/hazards.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { privateRabbitmq } from '../../test/harness/private-services.ts';
import { useRealTimeouts } from '../../test/harness/timeouts.ts';
import { installedBroker, type RunningBroker } from '../../test/harness/vhosts.ts';
import { containing, rejection, startWatchedSystem } from './watcher.fixture.ts';

let server: Awaited<ReturnType<typeof privateRabbitmq>>;
let broker: RunningBroker;

beforeAll(async () => {
  server = await privateRabbitmq(installedBroker().serverDir);
  broker = { ...installedBroker(), url: server.url, managementUrl: server.managementUrl };
});
afterAll(() => server.remove());

/** Sends the persistent letter `a` and the transient letter `b` to a service that holds both. */
async function sendToBusyService() {
  const system = await startWatchedSystem(broker, { watch: '1h' });
  await fill(system.channel, 'billing.dlq', ['a'], { ...rejection(), persistent: true });
  await fill(system.channel, 'billing.dlq', ['b'], rejection());
  await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }]);
  await system.channel.consume('billing', () => undefined);
  await system.redrive('');
  await system.untilSends('watching', 2);
  await system.untilTotalDelivered(2);
  return system;
}

test('an orderly restart leaves only the fate of a transient letter unknown', async () => {
  const system = await sendToBusyService();
  await server.stop();
  await server.start();
  await system.untilLetters('', [{ send: 'watching' }, { send: 'unknown', why: containing('not persistent') }]);
  await system.pool.query(`update ingestion.letter_sends set watch_until = now() where state = 'watching'`);
  await system.untilLetters('', [{ state: 'stored' }, { state: 'dead' }]);
});

test('a crash leaves the fate of all letters unknown that the service may have held', async () => {
  const system = await sendToBusyService();
  useRealTimeouts();
  await server.kill();
  await server.start();
  const unknown = { send: 'unknown', why: containing('may have been down') };
  await system.untilLetters('', [unknown, unknown]);
});

test('a canary does not pass on statistics that are older than its send', async () => {
  // A queue reads this setting when it starts.
  await server.control('eval', 'application:set_env(rabbit, collect_statistics_interval, 3600000).');
  const system = await startWatchedSystem(broker, { watch: '0s' });
  await system.addDead('a', 'b');
  const service = await startSlowService(system.channel, 'billing');
  const id = await system.redrive('', 0);
  await system.untilSends('delivered', 1);
  // With the default interval, statistics are never this old.
  await system.untilWatchedFor(22_000);
  expect(await system.countSends('delivered')).toBe(1);
  for (const message of service.received) system.channel.reject(message, false);
  await eventually(async () => expect(await readOperation(system.pool, id)).toMatchObject({ state: 'stopped' }));
  expect(service.received).toHaveLength(1);
});
