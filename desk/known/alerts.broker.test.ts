// Tests the notifications that a team gets when its service rejects refunds. The letters wait an hour for their retry.
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readRetryFacts } from '../../apis/web/status/failures.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { type KnownDesk, startKnownDesk } from './known.fixture.ts';

const queue = 'billing.invoices';

let desk: KnownDesk;
beforeAll(async () => {
  desk = await startKnownDesk({ every: '10s' });
  await desk.channel.assertExchange('shop', 'topic');
  await desk.channel.bindQueue(queue, 'shop', 'order.*');
});
afterAll(() => desk.stop());

function publishRefunds(count: number) {
  for (let n = 0; n < count; n += 1) {
    const id = randomUUID();
    desk.channel.publish('shop', 'order.refunded', Buffer.from(JSON.stringify({ id })), { messageId: id });
  }
}

/** The notifier only learns of a new binding with its next survey of the broker. */
const untilNotifierHasBindings = () =>
  eventually(async () => {
    const url = `${desk.notifierUrl}/v0/dead-letters/explanation?state=retrying&queue=${queue}`;
    const response = await fetch(url, { headers: { authorization: `Bearer ${desk.operator.token}` } });
    expect(await response.text()).toContain('"bindings"');
  });

const untilHeard = (type: string, trouble: object) =>
  eventually(() =>
    expect(desk.heard.filter((one) => one.type === type)).toMatchObject([
      { team: 'billing', data: { troubles: [trouble] } },
    ]),
  );

test('letters that pile up are reported before their first retry, with the key that the bindings single out', async () => {
  publishRefunds(20);
  await untilNotifierHasBindings();
  publishRefunds(81);
  await untilHeard('service_failing.open', { queue, count: 101, awaits_retry: true, common_fields: ['key'] });
  const overviewOf = async (team: string) => (await desk.callerWith('viewer', [team])).get('/v0/overview');
  expect((await overviewOf('billing')).text).toContain('has rejected 101 messages, which wait for a retry');
  expect((await overviewOf('zebra')).text).not.toContain('service_failing');

  await desk.operator.post('/v0/retries/stop', { queues: [queue] });
  await untilHeard('dead_letters.open', { count: 101, common_fields: ['key'] });
  await untilHeard('service_failing.over', { queue, left: { dead: 101, retrying: 0 } });
});

test('known letters that pile up say nothing about their service', async () => {
  const delayed = async () => (await readRetryFacts(desk.pool, desk.config.kinds)).delayed.map((one) => one.queue);
  await desk.fail('zebras', 100);
  await desk.fail('zebras', 1, { to: 'ada@test.example' });
  expect(await delayed()).toContain('zebras');
  await desk.add({ queue: 'zebras', where: ['body.to~@test.'] });
  expect(await delayed()).not.toContain('zebras');
});
