import { randomUUID } from 'node:crypto';
import Type from 'typebox';
import { expect, onTestFinished, test, vi } from 'vitest';
import { forgetBodies } from '../../db/destination/messages/bodies.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { retireMessages } from '../../db/destination/messages/retire.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { deliveryOf, ticketOf } from '../../test/harness/deliveries.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createFakeBroker } from '../../test/harness/fake-broker.ts';
import { stored } from '../../test/harness/settlements.ts';
import { readDelivery } from '../broker/deliveries.ts';
import { attemptOf } from '../pipeline/handlers.ts';
import { repeatAfterLateAttempts } from './late-attempts.ts';

const { pool } = await openEndput();

/** An index with one row. A call with the text `slow` takes effect once it is released. */
function openIndex({ hasOnDelete = true, slowCallFails = false } = {}) {
  const [messageId, source] = [randomUUID(), randomUUID()];
  const calls: string[] = [];
  const held: (() => void)[] = [];
  const kind = defineKind({
    name: 'index',
    keep: { stored: '1d' },
    data: Type.Object({ id: Type.Integer(), text: Type.String() }),
    async handle({ text }) {
      if (text === 'slow') await new Promise<void>((resolve) => held.push(resolve));
      calls.push(text);
      if (text === 'slow' && slowCallFails) throw new Error('the response was lost');
    },
    ...(hasOnDelete && { onDelete: () => calls.push('deletion') }),
  });
  const broker = createFakeBroker(pool, { kinds: kindsOf(kind) });
  const versionOf = (version: number, text: string, earlier = 0) => {
    const content = text === 'deletion' ? { deleted: 'keep' } : { data: { id: 1, text } };
    const body = { message_id: messageId, origin: { system: source }, key: { id: '1' }, ...content };
    return deliveryOf(body, { type: 'index', userId: 'us', messageId, headers: { version }, earlier });
  };
  async function consume(...deliveries: typeof broker.queue): Promise<void> {
    broker.queue.push(...deliveries);
    while (broker.queue.length > 0) await broker.consume();
  }
  return { kinds: kindsOf(kind), messageId, source, calls, held, versionOf, consume };
}

test.for([
  { before: [], newer: 'new', slowCallFails: false },
  { before: ['first'], newer: 'deletion', slowCallFails: false },
  { before: ['first'], newer: 'new', slowCallFails: true },
])('the current version runs again after a late call of another consumer: %j', async ({ before, newer, ...how }) => {
  const { calls, held, versionOf, consume } = openIndex(how);
  await consume(...before.map((text) => versionOf(1, text)));
  const slow = consume(versionOf(2, 'slow'));
  await eventually(() => expect(held).toHaveLength(1));
  await consume(versionOf(3, newer));
  held[0]?.();
  await slow;
  expect(calls).toEqual([...before, newer, 'slow', newer]);
});

test('a redelivered older version or ticket repeats the current version, unless the message is retired', async () => {
  const { messageId, source, calls, versionOf, consume } = openIndex();
  await consume(versionOf(2, 'new'));
  await forgetBodies(pool, -60_000, new AbortController().signal);
  await consume(versionOf(1, 'old'), versionOf(2, 'new', 1));
  expect(calls).toEqual(['new']);
  await consume(versionOf(1, 'old', 1));
  expect(calls).toEqual(['new', 'new']);
  await consume(ticketOf(messageId, 0, 0, 1));
  expect(calls).toEqual(['new', 'new', 'new']);
  await retireMessages(pool, { source });
  await consume(versionOf(1, 'old', 1));
  expect(calls).toHaveLength(3);
});

test('a kind without onDelete never runs again for a version that is stored', async () => {
  const { calls, versionOf, consume } = openIndex({ hasOnDelete: false });
  await consume(versionOf(2, 'new'));
  await consume(versionOf(1, 'old', 1));
  expect(calls).toEqual(['new']);
});

test('a handler that outlasts the retention does not bring its message back', async () => {
  const { kinds, messageId, versionOf } = openIndex();
  const late = readDelivery(versionOf(1, 'old'), kinds, new Set(['us'])).members.flatMap(
    ({ message }) => message ?? [],
  );
  const context = { pool, kinds, hold: (operation) => operation() } as Parameters<typeof repeatAfterLateAttempts>[0];
  const extension = repeatAfterLateAttempts(context);
  for (const message of late) await extension.aroundHandler?.(() => attemptOf(message, stored().outcome))(message);
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(Date.now() + 2 * 86_400_000);
  await extension.afterSettling?.(
    [],
    late.map(({ messageId }) => messageId),
  );
  expect(await readMessages(pool, [messageId])).toEqual(new Map());
});
