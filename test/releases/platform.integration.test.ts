import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { messagesIn } from '../harness/vhosts.ts';
import type { RunningDesk } from './desk-system.ts';
import { restoreBroker } from './other-stores.ts';
import { createPlatform, type DumpedLetter, type Platform, readFacts, SERVICES } from './platform.ts';
import { releasesWith } from './released-files.ts';
import { keepWatermarks, readDump } from './restore.ts';

/** These letters go on as soon as a desk or a service runs. */
const UNDER_WAY = ['sending', 'queued', 'canary-1', 'canary-2', 'watching', 'due'];

// `dump-platform.ts` shows what the dumps contain. The tests of a release share one restored system.
describe.each(releasesWith('platform.sql'))('in a restored desk of release %s for two virtual hosts', (release) => {
  const dump = readDump(release);
  const letters = dump.lines('platform-letters') as DumpedLetter[];
  let platform: Platform;
  let desk: RunningDesk;
  /** Each entry has the virtual host, the queue and the ID of a delivery. */
  const delivered: string[] = [];
  const bodies = new Map<string, Buffer>();

  const idsOf = (...names: string[]) => letters.filter(({ name }) => names.includes(name)).map(({ id }) => id);
  const inEachHost = (...deliveries: string[]) =>
    [...platform.hosts.keys()].flatMap((host) => deliveries.map((delivery) => `${host} ${delivery}`)).sort();
  async function untilStored(ids: readonly string[]) {
    for (const id of ids)
      await eventually(async () => expect(await readFacts(desk, id)).toMatchObject({ state: 'stored' }));
  }

  beforeAll(async () => {
    platform = await createPlatform(release);
    await queryOnce(platform.url, dump.sql('platform'));
    for (const [name, { vhost, channel }] of platform.hosts) {
      await restoreBroker(vhost, dump.queues(`platform-${name}`));
      for (const queue of SERVICES.filter((one) => one !== 'retired'))
        await channel.consume(queue, (delivery) => {
          if (!delivery) return;
          const id = String(delivery.properties.messageId);
          delivered.push(`${name} ${queue} ${id}`);
          bodies.set(id, delivery.content);
          channel.ack(delivery);
        });
    }
    await keepWatermarks(platform.url);
    desk = await platform.start({ watch: '0s' });
  });
  afterAll(() => platform.remove());

  test('each letter at rest has the state, body, history and sends that it had', async () => {
    for (const { host, name, id, facts } of letters.filter((letter) => !UNDER_WAY.includes(letter.name)))
      expect(await readFacts(desk, id), `${name} in ${host}`).toEqual(facts);
  });

  test('the open sends finish, and only the one that the crash has interrupted is repeated', async () => {
    await untilStored(idsOf(...UNDER_WAY));
    expect(delivered.splice(0).sort()).toEqual(
      inEachHost('busy live', 'busy queued', 'refunds sending', 'slow canary-1', 'slow canary-2', 'stopped due'),
    );
  });

  test('a waiting retry arrives in its own virtual host', async () => {
    for (const id of idsOf('retrying'))
      expect(await desk.ask(`/v0/messages/${id}/run`, {})).toMatchObject({ status: 200 });
    await untilStored(idsOf('retrying'));
    expect(delivered.splice(0).sort()).toEqual(inEachHost('billing retrying'));
  });

  test('a redrive follows edits and chosen queues, and keeps binary bodies', async () => {
    const ids = idsOf('dead', 'edited', 'redirected', 'binary', 'parked', 'taken-back');
    await desk.operate('redrive', ids);
    await untilStored(ids);
    expect(delivered.splice(0).sort()).toEqual(
      inEachHost('billing dead', 'mail edited', 'refunds redirected', 'mail binary', 'mail parked', 'mail taken-back'),
    );
    expect(bodies.get('edited')?.toString()).toBe('{"name":"corrected"}');
    expect(bodies.get('binary')).toEqual(Buffer.from([0, 1, 128, 254, 255]));
  });

  test('the books balance, and no message is left in a dead-letter queue', async () => {
    await eventually(async () => expect((await desk.ask('/v0/balance')).body).toMatchObject({ balanced: true }));
    for (const { vhost } of platform.hosts.values())
      for (const queue of SERVICES) expect(await messagesIn(vhost.url, `${queue}.dlq`)).toBe(0);
  });
});
