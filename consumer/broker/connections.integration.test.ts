import { defineKind, Type } from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { messagesIn } from '../../test/harness/vhosts.ts';
import { openConsumers } from '../consumers.fixture.ts';

/** Jobs whose names contain "slow" run until `finish` is called. Then those that begin with "failing" fail their first attempts. */
async function setUp(concurrency = 10) {
  const system = await openConsumers();
  const proxy = await startTcpProxy(Number(new URL(system.urls.rabbitmq).port));
  onTestFinished(() => proxy.close());
  const started: string[] = [];
  let finish = (): void => undefined;
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const handle = async ({ name }: { name: string }, { attempt }: { attempt: number }) => {
    started.push(`${name} ${attempt}`);
    if (name === 'slow retry' && attempt === 1) throw new Error('at once');
    if (name.includes('slow')) await finished;
    if (name.startsWith('failing') && attempt === 1) throw new Error('in the end');
  };
  const data = Type.Object({ name: Type.String() });
  return {
    ...system,
    proxy,
    started,
    finish,
    kinds: [
      defineKind({ name: 'job', data, handle, lane: { concurrency } }),
      defineKind({ name: 'step', data, handle, group: () => 'all', ordered: true }),
    ],
    throughProxy: { RABBITMQ_URL: through(proxy, system.urls.rabbitmq) },
    send: (name: string, kind = 'job') => system.publisher.send(kind, { name }, { key: name }),
    untilStarted: (attempt: string) => eventually(() => expect(started).toContain(attempt)),
    untilClaimed: () =>
      eventually(async () => expect(await system.query(`select from claims where attempts <> '{}'`)).toHaveLength(1)),
  };
}

test('handlers outlive dropped connections within the concurrency of their lane, and nothing becomes suspect', async () => {
  const { start, kinds, throughProxy, proxy, send, started, finish, untilStates, urls } = await setUp(2);
  const consumer = await start(kinds, throughProxy);
  for (const name of ['slow', 'failing slow', 'behind']) await send(name);
  for (const name of ['slow step', 'next step']) await send(name, 'step');
  await eventually(() => expect(started).toHaveLength(3));
  for (const drops of [1, 2, 3]) {
    proxy.reset();
    await eventually(() => expect(consumer.timesLogged('"consuming"')).toBe(drops + 1));
    await eventually(async () => expect(await messagesIn(urls.rabbitmq, 'primary_queue')).toBe(0));
  }
  expect(started).toHaveLength(3);
  finish();
  await untilStates({ stored: 5 });
  expect(started.sort()).toEqual([
    'behind 1',
    'failing slow 1',
    'failing slow 2',
    'next step 1',
    'slow 1',
    'slow step 1',
  ]);
  expect(consumer.timesLogged('to the quarantine')).toBe(0);
});

test('attempts are settled while the broker is unreachable, and retried once it is back', async () => {
  const { start, kinds, throughProxy, proxy, send, started, finish, untilStates } = await setUp();
  const consumer = await start(kinds, throughProxy);
  for (const name of ['slow', 'failing slow']) await send(name);
  await eventually(() => expect(started).toHaveLength(2));
  proxy.reset();
  proxy.cut();
  await eventually(() => expect(consumer.notReady()).toContain('closed'));
  finish();
  await untilStates({ stored: 1, waiting: 1 });
  proxy.restore();
  await untilStates({ stored: 2 });
  expect(started).toEqual(['slow 1', 'failing slow 1', 'failing slow 2']);
});

test('another consumer leaves a redelivery to the attempt that is running, and continues after it', async () => {
  const system = await setUp();
  const { start, kinds, proxy, send, started } = system;
  await start(kinds, system.throughProxy);
  await send('failing slow');
  await system.untilClaimed();
  await start(kinds);
  await proxy.close();
  await send('behind');
  await system.untilStarted('behind 1');
  system.finish();
  await system.untilStates({ stored: 2 });
  expect(started).toEqual(['failing slow 1', 'behind 1', 'failing slow 2']);
});

test('a running attempt is not started again by a duplicate, or by a sweeper with a shorter timeout', async () => {
  const system = await setUp();
  const { start, kinds, send, started, query } = system;
  await start(kinds);
  await send('slow retry');
  await system.untilStarted('slow retry 2');
  await send('slow');
  await eventually(async () => expect(await query('select unnest(attempts) from claims')).toHaveLength(2));
  await start(kinds);
  // One for each consumer.
  for (const name of ['slow', 'slow']) await send(name);
  const sweeper = await start(kinds, { LANES: 'step', HANDLER_TIMEOUT: '1s', SWEEP_INTERVAL: '100ms' });
  // The second message has lost its ticket, and dies for lack of a body once it is swept.
  await query(`update messages set due_at = now() - interval '5 min';
               insert into messages (message_id, kind, source, state, due_at)
               values (gen_random_uuid(), 'job', 'test', 'waiting', now() - interval '5 min')`);
  await system.untilStates({ waiting: 1, dead: 1 });
  await eventually(async () => expect(await sweeper.metrics()).toContain('swept_retries_total 1\n'));
  system.finish();
  await system.untilStates({ stored: 2, dead: 1 });
  expect(started).toEqual(['slow retry 1', 'slow retry 2', 'slow 1']);
});
