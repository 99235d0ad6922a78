import { randomBytes } from 'node:crypto';
import { pino } from 'pino';
import { messageOfOrder } from '../../../plugins/orders/source/outgoing.ts';
import { createPool } from '../../../db/pool.ts';
import { readOrders, readSourceIdentity } from '../../../plugins/orders/source/table.ts';
import { eventually } from '../../harness/eventually.ts';
import { paddedBody } from '../../harness/padded-body.ts';
import { withChannel } from '../../harness/vhosts.ts';
import type { Fault } from '../fault.ts';
import type { Running } from '../running.ts';

/** The largest body that consumers accept, in bytes. See docs/rabbitmq/format.md. */
const MAX = 256 * 1024;
/** The sizes of unreadable bodies. The broker also accepts those above the limit. */
const BODIES = [1, 2, 3, 10, 100, 1_000, 10_000, 100_000, MAX - 1, MAX, MAX + 1, 1024 * 1024];
/** The sizes of valid orders with an additional field. */
const PADDED = [MAX - 1, MAX];
/** The lengths of product names, up to the limit of imports. */
const LENGTHS = [1, 2, 10, 100, 1_000, 5_000, 9_999, 10_000];
const CHARACTERS = ['x', '"', '\\', '\u0001', 'é', '漢', '\u{1f600}'];

/** Messages of all sizes. */
export const MESSAGES: readonly Fault[] = [
  {
    name: 'message sizes range from 1 byte to beyond the limit',
    sees: 'Valid messages are stored. The others are dead-lettered with reason `invalid_message`.',
    tried: { short: true },
    rows: LENGTHS.flatMap((length) =>
      CHARACTERS.map((one) => [one.repeat(Math.ceil(length / one.length)).slice(0, length), '1.00', true] as const),
    ).filter(([product]) => product.isWellFormed()),
    async inflict(running) {
      const padded = await paddedOrders(running);
      await withChannel(running.urls.rabbitmq, async (channel) => {
        for (const size of BODIES) {
          channel.sendToQueue('primary_queue', randomBytes(size).fill('#', 0, 1), { persistent: true });
        }
        for (const body of padded) channel.sendToQueue('primary_queue', body, { persistent: true });
        await channel.waitForConfirms();
      });
      // The source has not published these rows yet, so the stored orders are the padded ones.
      await eventually(async () => {
        const stored = await running.endput<{ product: string }>(
          `select product from orders where product like 'padded %' order by product`,
        );
        const wanted = PADDED.map(nameOf);
        if (stored.map(({ product }) => product).join() !== wanted.join()) {
          throw new Error(`expected ${wanted.join(', ')}, found ${stored.map(({ product }) => product).join(', ')}`);
        }
      });
    },
    async expect(running) {
      const dead = await running.endput<{ reason: string; size: number; error: string }>(
        `select reason, length(body) as size, substring(error_message from '^the body (?:is not JSON|has [0-9]+ bytes)') as error
           from messages join message_bodies using (message_id) where source = 'unknown' order by size`,
      );
      const wanted = [...BODIES, MAX + 1]
        .sort((a, b) => a - b)
        .map((size) => ({
          reason: 'invalid_message',
          size,
          error: size > MAX ? `the body has ${size} bytes` : 'the body is not JSON',
        }));
      if (JSON.stringify(dead) !== JSON.stringify(wanted)) throw new Error(`dead are ${JSON.stringify(dead)}`);
    },
  },
];

const nameOf = (size: number) => `padded to ${size} bytes`;

/**
 * Inserts rows into the first source and resolves with their messages, padded to the sizes in their product names. The last message
 * is repeated with one byte more than the limit. The source does not publish these rows before its next run.
 */
async function paddedOrders(running: Running): Promise<Buffer[]> {
  await running.untilPublished();
  for (const size of PADDED) await running.insertRow(nameOf(size), '1.00', true);
  const pool = createPool(running.urls.sources[0] ?? '', { name: 'test', logger: pino({ level: 'silent' }) });
  try {
    const identity = await readSourceIdentity(pool);
    const rows = (await readOrders(pool, Number.MIN_SAFE_INTEGER, 1_000_000)).filter(({ published }) => !published);
    const stamp = { system: running.systemName(0), identity, simulation: { enabled: true, maxAttempts: 5 } };
    const orders = rows.map((row) => JSON.parse(messageOfOrder(row, stamp).body) as object);
    const sizes = [...PADDED, MAX + 1];
    return sizes.map((size, index) => {
      const order = orders[Math.min(index, PADDED.length - 1)];
      if (!order) throw new Error('a row has already been published');
      return paddedBody(order, size);
    });
  } finally {
    await pool.end();
  }
}
