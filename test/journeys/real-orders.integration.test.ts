import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { publishRetailOrders, RETAIL_SKIPPED } from '../harness/retail-orders.ts';
import { createSharedSystem } from '../harness/system.ts';
import { messagesIn } from '../harness/vhosts.ts';

test.skipIf(RETAIL_SKIPPED)(
  `every valid order of a real file is stored with its name unchanged${RETAIL_SKIPPED}`,
  async () => {
    const system = await createSharedSystem({ sources: 1 });
    onTestFinished(() => system.stop());
    const [api] = await Promise.all([system.embedSource(0), system.embedConsumer()]);
    const products = await publishRetailOrders(api);
    const rows = products.length;

    await eventually(async () => expect(await system.books(0)).toEqual({ rows, stored: rows, dead: 0, waiting: 0 }));
    const stored = await system.endput<{ product: string }>('select product from orders');
    expect(stored.map(({ product }) => product).sort()).toEqual(products);
    expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(0);
    await eventually(async () => expect(await system.recordedMessages()).toBe(rows));
  },
);
