import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { openEndput } from '../../test/harness/databases.ts';
import { type Receipt, writeReceipt } from './receipts.ts';

const { pool } = await openEndput();

const receiptOf = (source: string, count: number, isRedelivered: boolean): Receipt => ({
  id: randomUUID(),
  source,
  deliveries: Array.from({ length: count }, () => ({ messageId: randomUUID(), hash: 'same', isRedelivered })),
});
const age = () => pool.query(`update ingestion.letter_receipts set received_at = received_at - interval '1 minute'`);

test('each entry explains one redelivery from its queue, also if the write is repeated', async () => {
  const first = receiptOf('billing', 2, false);
  await writeReceipt(pool, first, []);
  await age();
  expect((await writeReceipt(pool, receiptOf('mail', 1, true), [])).size).toBe(0);
  expect((await writeReceipt(pool, receiptOf('billing', 1, true), [first.id])).size).toBe(0);
  await pool.query(`delete from ingestion.letter_receipts where id <> $1`, [first.id]);

  const second = receiptOf('billing', 3, true);
  const earlierIds = await writeReceipt(pool, second, []);
  expect([...earlierIds.values()].sort()).toEqual(first.deliveries.map(({ messageId }) => messageId).sort());
  await age();
  expect(await writeReceipt(pool, second, [])).toEqual(earlierIds);
});

test('a redelivery leaves another reader the time to delete its receipt', async () => {
  await writeReceipt(pool, receiptOf('shared', 1, true), []);
  await writeReceipt(pool, receiptOf('shared', 1, true), []);
  const text = `select max(received_at) - min(received_at) > '3 s' as has_waited from ingestion.letter_receipts where source = 'shared'`;
  expect((await pool.query(text)).rows).toEqual([{ has_waited: true }]);
});
