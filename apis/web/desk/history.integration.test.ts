import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startService } from '../../../desk/service.fixture.ts';
import { deadLettersOf } from '../../../index.ts';
import { systemFor } from '../../../plugins/queues/hazards.fixture.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { installedBroker } from '../../../test/harness/vhosts.ts';
import { openFeed } from '../feed/client.fixture.ts';

const REJECTED = 'a consumer of queue billing rejected it';

async function start(delays: string[], env: object = {}) {
  const retries = delays.length > 0 && { retries: { attempts: delays.length + 1, delays } };
  const kinds = [deadLettersOf('billing.dlq', { watch: '0s', ...retries })];
  async function prepare(channel: ConfirmChannel) {
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    return env;
  }
  const system = await systemFor(installedBroker(), { kinds, prepare, hasOwnQueues: false });
  return {
    ...system,
    send: (name: string) =>
      system.channel.sendToQueue('billing', Buffer.from(JSON.stringify({ name })), { messageId: name }),
    async show(resource: 'messages' | 'dead-letters') {
      const [letter] = await system.letters('');
      return system.get(`/v0/${resource}/${String(letter?.message_id)}`);
    },
  };
}

describe('the history of a letter', () => {
  test('has each death and each send, although the attempt log stays empty', async () => {
    const system = await start(['50ms']);
    await startService(system.channel, 'billing', (_, nth) => (nth < 3 ? 'reject' : 'ack'));
    system.send('a');
    await system.untilLetters('', [{ state: 'dead', cycle: 1 }]);
    await system.redrive('');
    await system.untilLetters('', [{ state: 'stored' }]);
    expect(await system.show('dead-letters')).toMatchObject({
      log: 'complete',
      deaths_and_sends: [
        { event: 'died', delivery: 1, detail: REJECTED },
        { event: 'sent', delivery: 2 },
        { event: 'died', delivery: 2, detail: REJECTED },
        { event: 'sent' },
        { event: 'not_seen_again' },
      ],
      sends: [
        { origin: 'retry', state: 'died_again', queue: 'billing', dead_letter_queue: 'billing.dlq' },
        { origin: 'redrive', state: 'not_seen_again' },
      ],
    });
    expect(await system.show('messages')).toMatchObject({
      title: 'billing a',
      position: { cycle: 2, attempt: 1 },
      timeline: [{ outcome: 'retrying' }, { outcome: 'dead' }, { cycle: 2, attempt: 1, outcome: 'succeeded' }],
    });
    expect((await system.pool.query('select from ingestion_log.attempts')).rows).toEqual([]);
  });

  test('ends with the time of a retry that is not due yet', async () => {
    const system = await start(['1h']);
    system.send('a');
    await system.reject('billing');
    await system.untilLetters('', [{ state: 'waiting' }]);
    const { next_attempt_at: at, ...message } = await system.show('messages');
    expect(message).toMatchObject({ actions: ['cancel', 'run'], job: { state: 'retrying' } });
    expect(await system.show('dead-letters')).toMatchObject({
      deaths_and_sends: [{ event: 'died' }, { event: 'due', delivery: 2, at }],
    });
  });

  test.each(['retry', 'redrive'])('says why a %s waits for its queue', async (origin) => {
    const system = await start(origin === 'retry' ? ['1h'] : []);
    system.send('a');
    await system.reject('billing');
    await system.untilLetters('', [{ state: origin === 'retry' ? 'waiting' : 'dead' }]);
    if (origin === 'retry') await system.post('/v0/messages/retry', { kind: 'billing.dlq' });
    else await system.redrive('');
    await eventually(async () =>
      expect(await system.show('messages')).toMatchObject({
        actions: ['cancel'],
        sends: [{ origin, state: 'due', why: expect.stringContaining('no consumer') as string }],
      }),
    );
  });
});

describe('the live feed', () => {
  async function retryTwoLetters(env: object) {
    const system = await start(['50ms', '50ms'], env);
    const feed = await openFeed(system);
    onTestFinished(feed.close);
    await feed.until((frames) => frames.length > 0);
    await startService(system.channel, 'billing', (name, nth) => (name === 'flaky' && nth === 2 ? 'ack' : 'reject'));
    for (const name of ['flaky', 'hopeless']) system.send(name);
    const deltas = () => feed.frames.flatMap((frame) => (frame.type === 'delta' && frame.attempts) || []);
    await eventually(() => expect(deltas().reduce((sum, { sampled }) => sum + sampled.of, 0)).toBe(3));
    return deltas()
      .flatMap(({ list }) => list)
      .sort((a, b) => a.outcome.localeCompare(b.outcome));
  }

  test('shows the outcome of each retry', async () => {
    expect(await retryTwoLetters({})).toMatchObject([
      { outcome: 'dead', title: 'billing hopeless', attempt: 3, max_attempts: 3, error: { message: REJECTED } },
      { outcome: 'retrying', title: 'billing hopeless', attempt: 2, next_attempt_at: expect.any(String) as string },
      { outcome: 'succeeded', title: 'billing flaky', attempt: 2, error: null },
    ]);
  });

  test('shows no titles and errors of letters if reading them needs a login', async () => {
    expect(await retryTwoLetters({ DESK_READING: 'login' })).toMatchObject([
      { outcome: 'succeeded', title: 'billing.dlq', error: null },
    ]);
  });
});
