import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { parseJson, writeJson } from '../../messages/json.ts';
import { anyMessage, type AnyMessage } from '../harness/any-message.ts';
import { eventually } from '../harness/eventually.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { messagesIn, withChannel } from '../harness/vhosts.ts';

const system = await createSharedSystem({ env: { RETRY_DELAYS: '1ms' } });
afterAll(() => system.stop());
const consumer = await system.startConsumer();

async function publishAll(messages: readonly AnyMessage[]): Promise<void> {
  await withChannel(system.urls.rabbitmq, async (channel) => {
    for (const { body, properties } of messages) channel.sendToQueue('primary_queue', body, properties);
    await channel.waitForConfirms();
  });
}

/** The bodies that are neither stored as an order nor as a dead letter with the same bytes. */
async function unaccountedFor(bodies: readonly Buffer[]): Promise<Buffer[]> {
  const rows = await system.endput<{ body: Buffer }>(
    `select body from unnest($1::bytea[], $2::text[]) as sent(body, message_id)
      where not exists (select from message_bodies b join messages m using (message_id)
                         where b.body = sent.body and m.state = 'dead')
        and not exists (select from orders o where o.message_id::text = sent.message_id)`,
    [bodies, bodies.map((body) => idOf(parsedOf(body)) ?? null)],
  );
  return rows.map(({ body }) => body);
}

/** Splits a list into its orders, which are processed separately and keep large numbers as strings. Returns any other body unchanged. */
function entriesOf(body: Buffer): Buffer[] {
  const parsed = parsedOf(body);
  const isList = Array.isArray(parsed) && parsed.length > 0 && parsed.every((entry) => idOf(entry) !== undefined);
  return isList ? parsed.map((entry) => Buffer.from(writeJson(entry))) : [body];
}

function parsedOf(body: Buffer): unknown {
  try {
    return parseJson(body.toString());
  } catch {
    return undefined;
  }
}

function idOf(parsed: unknown): string | undefined {
  const id = (parsed as { message_id?: unknown } | null | undefined)?.message_id;
  return typeof id === 'string' && /^[0-9a-f-]{36}$/.test(id) ? id : undefined;
}

test('every published message is stored or becomes a dead letter, and none stops the consumer', async () => {
  const run = await fc.check(
    fc.asyncProperty(fc.array(anyMessage, { minLength: 100, maxLength: 150 }), async (messages) => {
      await publishAll(messages);
      await eventually(async () => {
        const others = await unaccountedFor(messages.map(({ body }) => body));
        const missing = await unaccountedFor(others.flatMap(entriesOf));
        expect(missing.map((body) => body.toString('latin1').slice(0, 500))).toEqual([]);
        expect(await messagesIn(system.urls.rabbitmq, 'primary_queue')).toBe(0);
      });
      expect(consumer.hasExited()).toBe(false);
      expect(await call(consumer, 'GET', '/health/ready')).toEqual({ status: 200, body: { status: 'ready' } });
    }),
    // Shrinking a failing batch would take too many rounds.
    { numRuns: 10, endOnFailure: true },
  );
  // Without the messages, which would fill several screens.
  if (run.failed) throw new Error(`failed with { seed: ${run.seed} }`, { cause: run.errorInstance });
  const [known] = await system.endput<{ dead: number; stored: number }>(
    `select count(*) filter (where state = 'dead')::int as dead, (select count(*)::int from orders) as stored
       from messages`,
  );
  // The generated messages must include enough of both.
  expect(known?.dead).toBeGreaterThan(100);
  expect(known?.stored).toBeGreaterThan(10);
  await eventually(async () => {
    // A redelivery can publish a dead letter again.
    expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBeGreaterThanOrEqual(known?.dead ?? 0);
    expect(await messagesIn(system.urls.rabbitmq, 'attempt_log')).toBe(0);
  });
});
