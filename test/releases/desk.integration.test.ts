import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { messagesIn } from '../harness/vhosts.ts';
import type { RunningDesk } from './desk-system.ts';
import { createDesk, type Desk } from './desk.ts';
import { restoreBroker } from './other-stores.ts';
import { releasesWith } from './released-files.ts';
import { keepPairing, keepWatermarks, readDump } from './restore.ts';

// `dump-desk.ts` shows what the dumps contain. The tests of a release share one restored system.
describe.each(releasesWith('desk.sql'))('in a restored desk of release %s', (release) => {
  let desk: Desk;
  let running: RunningDesk;

  beforeAll(async () => {
    const dump = readDump(release);
    desk = await createDesk(dump.virtualHostOf('desk-rabbitmq'));
    await queryOnce(desk.url, dump.sql('desk'));
    await keepPairing(desk.url);
    // The definitions include the marker exchange, so this virtual host succeeds the one that the letters came from.
    await restoreBroker(desk.vhost, dump.queues('desk-rabbitmq'));
    await keepWatermarks(desk.url);
    running = await desk.start();
  });
  afterAll(() => desk.remove());

  test('a dead-letter queue is still taken, although its service is not running', async () => {
    // Without a consumer, this message expires at once.
    await desk.publish('mail', 'expired', { expiration: '0' });
    await desk.untilLetter('expired', 'dead');
  });

  test('a letter that was sent before the upgrade is recognized when it dies again', async () => {
    desk.channel.reject((await desk.channel.get('billing')) || expect.unreachable('billing is empty'), false);
    await desk.untilLetter('queued', 'dead');
  });

  test('a watched letter that does not die again is stored', async () => {
    await desk.untilLetter('watched', 'stored');
  });

  test('the letters are in the states that they had', async () => {
    for (const state of ['dead', 'retrying', 'stored', 'discarded']) await desk.untilLetter(state, state);
    await desk.untilLetter('returned', 'discarded');
  });

  test('an edited letter still has its original body in its history', async () => {
    const { body } = await running.ask(`/v0/dead-letters/${await desk.untilLetter('edited', 'dead')}`);
    const edit = { action: 'edited', body_before: expect.stringContaining('{"name":"edited"}') as string };
    expect(body).toMatchObject({ history: expect.arrayContaining([expect.objectContaining(edit)]) as unknown });
  });

  describe('once the service runs', () => {
    let billing: Awaited<ReturnType<Desk['serve']>>;
    beforeAll(async () => {
      billing = await desk.serve('billing', () => 'ack');
    });
    const untilDelivered = (name: string) => eventually(() => expect(billing.counts()).toHaveProperty(name));

    test('a waiting retry arrives', async () => {
      const id = await desk.untilLetter('retrying', 'retrying');
      expect(await running.ask(`/v0/messages/${id}/run`, {})).toMatchObject({ status: 200 });
      await untilDelivered('retrying');
    });

    test.each([
      ['a dead letter', 'dead', 'dead'],
      ['an edited letter with its new body', 'edited', 'corrected'],
    ])('a redrive delivers %s', async (_, letter, name) => {
      await running.operate('redrive', await desk.untilLetter(letter, 'dead'));
      await untilDelivered(name);
    });

    test('the books balance, and the service has got each letter once', async () => {
      for (const name of ['retrying', 'dead', 'edited']) await desk.untilLetter(name, 'stored');
      await eventually(async () =>
        expect((await running.ask('/v0/balance')).body).toMatchObject({ quiet: true, balanced: true }),
      );
      expect(billing.counts()).toEqual({ retrying: 1, dead: 1, corrected: 1 });
      for (const queue of ['billing', 'mail']) expect(await messagesIn(desk.vhost.url, queue)).toBe(0);
    });
  });
});
