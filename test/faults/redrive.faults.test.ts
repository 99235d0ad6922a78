import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { editOf } from '../../apis/web/dead-letters/edit.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { startEdit, startOperation, type Command } from '../../db/destination/dead-letters/commands.ts';
import { readOperation, readWorstError, type Operation } from '../../db/destination/dead-letters/operations.ts';
import { createCountingPool } from '../../db/destination/pool.ts';
import type { Pool } from '../../db/pool.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { order as orderKind } from '../../plugins/orders/kind.ts';
import { TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { eventually } from '../harness/eventually.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { drain, messagesIn, withChannel } from '../harness/vhosts.ts';
import { printedBy } from './checker/program.fixture.ts';
import { SETTLED_ONCE, whereabouts } from './checker/system.fixture.ts';

/** The defaults are for `make test-all`. Use REDRIVE_MESSAGES=10000 REDRIVE_KILLS=20 for a thorough run. */
const MESSAGES = Number(process.env.REDRIVE_MESSAGES ?? 2_000);
const KILLS = Number(process.env.REDRIVE_KILLS ?? 4);

async function setUp(env: Record<string, string> = {}) {
  const system = await createSharedSystem({ sources: 1, env });
  const pool = createCountingPool(system.urls.endput, { name: 'test', logger: pino({ level: 'silent' }) });
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') process.stderr.write(`${system.logs()}\n`);
    await pool.end();
    await system.stop();
  });
  const publish = (messages: readonly { body: unknown; type: string; messageId?: string }[]) =>
    withChannel(system.urls.rabbitmq, async (channel) => {
      for (const { body, ...properties } of messages) {
        channel.sendToQueue('primary_queue', Buffer.from(JSON.stringify(body)), { persistent: true, ...properties });
      }
      await channel.waitForConfirms();
    });
  const depthOf = (queue: string) => messagesIn(system.urls.rabbitmq, queue);
  /** Counts messages by state, reason and cycle. */
  const standings = () =>
    system.endput<{ state: string; reason: string | null; cycle: number; n: number }>(
      'select state, reason, cycle, count(*)::int as n from messages group by 1, 2, 3 order by 1, 2, 3',
    );
  /** Publishes orders that fail at their only attempt and succeed after a redrive. */
  const letDie = async (count: number): Promise<string[]> => {
    const strict = await system.startConsumer({ MAX_ATTEMPTS: '1' });
    const ids = Array.from({ length: count }, (): string => randomUUID());
    await publish(
      ids.map((messageId, n) => ({
        body: message(messageId, n + 1, '2.50', system.systemName(0), 2),
        type: 'order',
        messageId,
      })),
    );
    await eventually(async () =>
      expect(await standings()).toEqual([{ state: 'dead', reason: 'attempts_exhausted', cycle: 0, n: count }]),
    );
    await strict.stop();
    await eventually(async () => expect(await depthOf('dlq_queue')).toBe(count));
    return ids;
  };
  /** Runs an operation with storefronts that are killed `KILLS` times at random moments. */
  const killStorefrontsDuring = async ({ id, total }: Operation): Promise<void> => {
    let storefront = await system.startStorefront();
    for (let kills = 0; kills < KILLS; kills += 1) {
      const before = (await readOperation(pool, id))?.taken ?? 0;
      const at = before + Math.floor((Math.random() * (total - before)) / (KILLS - kills));
      await eventually(
        async () => expect((await readOperation(pool, id))?.taken).toBeGreaterThanOrEqual(at),
        undefined,
        1,
      );
      await storefront.kill();
      // It is enough to wait for the expiry once.
      if (kills > 0) await pool.query('update ingestion.locks set expires_at = now()');
      storefront = await system.startStorefront();
    }
  };
  return { system, pool, publish, depthOf, standings, letDie, killStorefrontsDuring };
}

async function order(pool: Pool, more: Partial<Command> = {}): Promise<Operation> {
  const operation = await startOperation(pool, {
    act: 'redrive',
    selection: { scope: null, filter: {} },
    actor: 'ada',
    comment: null,
    rate: null,
    maxDeadShare: null,
    ...more,
  });
  if (operation === undefined) throw new Error('nothing fits');
  return operation;
}

const until = (pool: Pool, { id }: Operation, wanted: Partial<Operation>) =>
  eventually(async () => expect(await readOperation(pool, id)).toMatchObject(wanted));

const INVALID = { price: '-1', count: 12 };
const message = (id: string, n: number, price: string, source: string, processingTimes = 1) => ({
  schema_version: 1,
  message_id: id,
  processing: { processing_times: processingTimes },
  origin: { system: source, database_resource: 'db', schema_resource: 'public', table_resource: 'orders' },
  order: { id: n, product: `thing ${n}`, price, created_at: '2026-01-01T00:00:00.000000Z', security_check: true },
});

test('dead letters are edited and stored or redriven and die again, and old copies of them have no effect', async () => {
  const { system, pool, publish, depthOf, standings } = await setUp({ RETRY_DELAYS: '1ms' });
  const source = system.systemName(0);
  const [api, first] = await Promise.all([system.startSource(0), system.startConsumer(), system.startStorefront()]);
  await call(api, 'POST', '/v0/insert-data', { positive_inserts: 20, negative_inserts: 20 });
  await call(api, 'POST', '/v0/process/run?wait=true');
  const invalid = Array.from({ length: INVALID.count }, (): string => randomUUID());
  const originals = invalid.map((messageId, n) => ({
    body: message(messageId, n + 1, INVALID.price, source),
    type: 'order',
    messageId,
  }));
  await publish(originals);
  await eventually(async () =>
    expect(await standings()).toEqual([
      { state: 'dead', reason: 'attempts_exhausted', cycle: 0, n: 20 },
      { state: 'dead', reason: 'invalid_message', cycle: 0, n: INVALID.count },
      { state: 'stored', reason: null, cycle: 0, n: 20 },
    ]),
  );

  // The canary stops after its first message.
  const exhausted = { selection: { scope: null, filter: { reason: 'attempts_exhausted' } } } as const;
  const canary = await order(pool, { ...exhausted, maxDeadShare: 0 });
  await until(pool, canary, { state: 'stopped', taken: 1, deadAgain: 1 });
  expect(await readWorstError(pool, canary.id)).toContain('simulated failure');

  const redrive = await order(pool, exhausted);
  await until(pool, redrive, { state: 'done', taken: 20, deadAgain: 20 });
  const letters = await readMessages(pool, invalid);
  for (const [n, messageId] of invalid.slice(0, -1).entries()) {
    const letter = letters.get(messageId);
    if (letter === undefined) throw new Error(`endput does not have ${messageId}`);
    const edited = editOf(letter, message(messageId, n + 1, '2.50', source), kindsOf(orderKind));
    const edit = await startEdit(pool, { messageId, cycle: 0, ...edited, actor: 'ada', comment: null });
    if ('refused' in edit) throw new Error(edit.refused);
  }
  const selection = { scope: null, messageIds: invalid.slice(-1) };
  const discard = await order(pool, { act: 'discard', selection, comment: 'test data' });
  await until(pool, discard, { state: 'done', taken: 1 });
  const settled = [
    { state: 'dead', reason: 'attempts_exhausted', cycle: 1, n: 19 },
    { state: 'dead', reason: 'attempts_exhausted', cycle: 2, n: 1 },
    { state: 'discarded', reason: 'invalid_message', cycle: 0, n: 1 },
    { state: 'stored', reason: null, cycle: 0, n: 20 },
    { state: 'stored', reason: null, cycle: 1, n: INVALID.count - 1 },
  ];
  await eventually(async () => expect(await standings()).toEqual(settled));

  // Publishes old copies: the invalid orders, and a ticket for every previous attempt.
  const known = await system.endput<{ id: string; cycle: number; attempt: number }>(
    'select message_id as id, cycle, attempt from messages',
  );
  const positions = known.flatMap(({ id, cycle, attempt }) =>
    Array.from({ length: cycle + 1 }, (_, old) =>
      Array.from({ length: old === cycle ? attempt + 1 : 6 }, (__, done) => ({ id, cycle: old, attempt: done })),
    ).flat(),
  );
  const tickets = positions.map((position) => ({ body: [position], type: TICKET_TYPE }));
  await publish([...originals, { body: originals.map(({ body }) => body), type: 'order' }, ...tickets]);
  // Deliveries are judged in order, so the warning about this ticket comes last. A consumer that stops finishes what it has judged.
  await publish([{ body: [{ id: randomUUID(), cycle: 0, attempt: 0 }], type: TICKET_TYPE }]);
  await eventually(() => expect(system.logs()).toContain('ignoring tickets for messages'));
  await first.stop();
  expect(await depthOf('primary_queue')).toBe(0);
  await until(pool, await order(pool, { act: 'rebuild' }), { state: 'done', taken: 20 });
  expect(await depthOf('dlq_queue')).toBe(20);
  // If the log was slow, records are still in the queue `attempt_log`, which only a consumer empties.
  await system.startConsumer();
  // The manually published orders are in no source. The log has the attempts of all cycles.
  const urls = { ...system.urls, sources: system.urls.sources.slice(0, 1) };
  const where = whereabouts({ urls, systemName: system.systemName });
  await eventually(async () => {
    const { deviations, attempts } = await printedBy([...where, ...SETTLED_ONCE]);
    expect(Object.keys(deviations), JSON.stringify(deviations.under_way)).toEqual(['no_source']);
    expect(attempts).toMatchObject({ '10': 19, '15': 1 });
  });
  expect(await standings()).toEqual(settled);
  expect(await system.endput('select count(*)::int as n from orders')).toEqual([{ n: 20 + INVALID.count - 1 }]);
});

test('a redrive loses nothing and stores nothing twice, even if storefronts are killed', async () => {
  const { system, pool, depthOf, standings, letDie, killStorefrontsDuring } = await setUp({ RETRY_DELAYS: '1ms' });
  await letDie(MESSAGES);
  await system.startConsumer();
  // Slow enough to be killed at different steps.
  const redrive = await order(pool, { rate: Math.ceil(MESSAGES / 5) });
  await killStorefrontsDuring(redrive);
  await until(pool, redrive, { state: 'done', total: MESSAGES, taken: MESSAGES, stored: MESSAGES });
  expect(await standings()).toEqual([{ state: 'stored', reason: null, cycle: 1, n: MESSAGES }]);
  expect(
    await system.endput(
      'select m.attempt, count(*)::int as n from orders join messages m using (message_id) where system = $1 group by 1',
      [system.systemName(0)],
    ),
  ).toEqual([{ attempt: 2, n: MESSAGES }]);
  // Copies of redriven messages had no effect.
  await eventually(async () => expect(await depthOf('primary_queue')).toBe(0));
  const rebuild = await order(pool, { act: 'rebuild' });
  await until(pool, rebuild, { state: 'done' });
  expect(await depthOf('dlq_queue')).toBe(0);
});

test('a rebuild restores every dead letter in dlq_queue even if storefronts are killed, and another one removes copies', async () => {
  const { system, pool, letDie, killStorefrontsDuring } = await setUp();
  const ids = await letDie(MESSAGES);
  const rebuild = await order(pool, { act: 'rebuild', rate: Math.ceil(MESSAGES / 5) });
  await killStorefrontsDuring(rebuild);
  await until(pool, rebuild, { state: 'done', taken: MESSAGES });
  const idsInQueue = async () =>
    (await drain(system.urls.rabbitmq, 'dlq_queue')).map(({ properties }) => String(properties.messageId)).sort();
  // Dead letters that a storefront published just before it was killed are duplicated.
  expect([...new Set(await idsInQueue())]).toEqual(ids.toSorted());

  await until(pool, await order(pool, { act: 'rebuild' }), { state: 'done', taken: MESSAGES });
  expect(await idsInQueue()).toEqual(ids.toSorted());
});
