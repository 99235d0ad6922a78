import { afterAll, beforeAll, expect, test } from 'vitest';
import { reportOf } from '../apis/web/notifications/report.ts';
import { askBalance } from '../cli/api-client/balance.ts';
import { listCauses, showLetter } from '../cli/api-client/letters.ts';
import { showStatus } from '../cli/api-client/status.ts';
import { runAction } from '../cli/api-client/terminal.fixture.ts';
import { findExample } from '../db/destination/notifications/problems.ts';
import { deadLettersOf } from '../index.ts';
import { eventually } from '../test/harness/eventually.ts';
import { installedBroker } from '../test/harness/vhosts.ts';
import { startService } from './service.fixture.ts';
import { startSystem } from './system.fixture.ts';

let system: Awaited<ReturnType<typeof startSystem>>;
const ranking = () => system.get('/v0/queues').then(({ queues }) => queues);
const RANKING = [
  { queue: 'shard.1', dead: 2, deaths: [{ death: 'rejected', count: 2 }], retries: { succeeded: 1, failed: 2 } },
  // A retry would wait for this queue.
  { queue: 'short', dead: 1, deaths: [{ death: 'maxlen', count: 1 }], dead_letter_queues: ['billing.dlq'] },
  { queue: 'billing.dlq', dead: 1, deaths: [{ death: 'unknown', count: 1 }] },
  { queue: 'shard.2', dead: 1, deaths: [{ death: 'rejected', count: 1 }], retries: { succeeded: 0, failed: 1 } },
];

beforeAll(async () => {
  system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    kinds: [deadLettersOf('billing.dlq', { watch: '1s', retries: { attempts: 2, delays: ['50ms'] } })],
    async prepare(channel) {
      const to = { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' };
      await channel.assertQueue('short', { ...to, maxLength: 1 });
      for (const queue of ['shard.1', 'shard.2']) {
        await channel.assertQueue(queue, to);
        await startService(channel, queue, (name, nth) => (name === 'flaky' && nth === 2 ? 'ack' : 'reject'));
      }
      return undefined;
    },
  });
  const sent = { 'shard.1': ['a', 'b', 'flaky'], 'shard.2': ['c'], short: ['d', 'e'], 'billing.dlq': ['parked'] };
  for (const [queue, names] of Object.entries(sent))
    for (const name of names)
      system.channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name })), { messageId: name });
  await eventually(async () => expect(await ranking()).toMatchObject(RANKING));
});
afterAll(() => system.stop());

const print = async (action: Parameters<typeof runAction>[1]) =>
  (await runAction(system.url, action, false, system.env)).text;

test('commands and notifications speak of queues, and not of kinds, lanes or attempts that were exhausted', async () => {
  const status = await print((terminal) => showStatus(terminal, {}));
  expect(status).toMatch(/^shard\.1 +2 .* 1 of 3 .* rejected 2$/m);
  const causes = await print((terminal) => listCauses(terminal, { limit: 9 }));
  expect(causes).toMatch(/ 3 .* shard\.1, shard\.2 +a consumer of queue shard\.# rejected it/);
  const inQueue = (queue: string) => print((terminal) => listCauses(terminal, { queue, limit: 9 }));
  await expect(inQueue('shrd.1')).rejects.toThrow('no dead letters of queue shrd.1');
  const letter = await print((terminal) => showLetter(terminal, undefined, { queue: 'short' }));
  expect(letter).toMatch(/^message_id +d\nqueue +short\ndead-letter queue +billing\.dlq\n.*^reason +queue full$/ms);
  const retried = await print((terminal) => showLetter(terminal, undefined, { queue: 'shard.2' }));
  expect(retried).toMatch(/^DEATHS AND SENDS\n.*\n.* died +1 .*\n.* sent back +2\n.* died +2 .*rejected it/m);
  const { text: books } = await askBalance(system.env, system.url);
  expect(books).toMatch(/^dead-letter queue .* sent back .*\nbilling\.dlq +6 +0 +1 +5 .*\n\nBalanced: every letter/);

  const [{ cause_key = '' } = {}] = (await system.get('/v0/dead-letters/groups')).groups as { cause_key?: string }[];
  const kinds = ['billing.dlq'];
  const problem = {
    type: 'dead_letters',
    key: 'k',
    kinds,
    cause_key,
    reason: 'attempts_exhausted',
    count: 3,
    by_kind: [],
  };
  const { title, items } = reportOf(
    { type: 'dead_letters', status: 'open', troubles: [problem], more: 0, letters: 3 } as never,
    new Map([['k', { example: await findExample(system.pool, cause_key, kinds) }]]),
    { deskUrl: undefined, isConfigured: () => true, isForeign: () => true },
  );
  const facts = items[0]?.facts.map(({ label, text }) => `${label}: ${text}`) ?? [];
  expect([title, ...facts.slice(1, 3)]).toEqual([
    '3 dead letters',
    'Reason: rejected',
    'By queue: shard.1 2, shard.2 1',
  ]);
  expect([status, causes, books, letter.split('BODY')[0], ...facts].join('\n')).not.toMatch(
    /\b(kinds?|lanes?|stored|attempts_exhausted)\b/i,
  );
});

test('an operation on one queue leaves the others alone', async () => {
  await system.post('/v0/dead-letters/discard', { selection: { filter: { queue: 'shard.1' } }, reason: 'old' });
  await system.untilLetters(
    'shard.',
    ['discarded', 'discarded', 'stored', 'dead'].map((state) => ({ state })),
  );
  expect(await system.get('/v0/operations')).toMatchObject({
    operations: [{ filter: { queue: 'shard.1' }, sends_back: true }],
  });
});
