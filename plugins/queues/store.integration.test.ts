import type { ConsumeMessage } from 'amqplib';
import { defineKind } from 'order-ingestion';
import { expect, test } from 'vitest';
import { rowsOf } from '../../db/pool.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { storeDeliveries } from './store.ts';

const { pool } = await openEndput();

test('a delivery whose title keeps crashing the reader of its queue becomes a dead letter', async () => {
  let hasCrashed = false;
  const kind = defineKind({
    name: 'event',
    from: { queue: 'events' },
    title: (data) => String((hasCrashed ||= data === 0)),
    handle: () => undefined,
  });
  const kinds = new Map([[kind.name, kind]]);
  const deliveries = ['1', '0', '2'].map((text) => ({
    content: Buffer.from(text),
    fields: { redelivered: true, exchange: '', routingKey: 'events' },
    properties: { contentType: 'application/json' },
  })) as ConsumeMessage[];
  function store() {
    hasCrashed = false;
    return storeDeliveries(deliveries, {
      ...{ kind, pool, lanes: lanesOf(kinds), source: 'events', queueName: 'events' },
      // A process that has crashed sends no more statements.
      retry: (step) => (hasCrashed ? Promise.reject(new Error('crashed')) : step()),
    });
  }
  for (let n = 0; n < 3; n += 1) await expect(store()).rejects.toThrow('crashed');
  await store();
  expect(await rowsOf(pool, 'select reason, count(*)::integer from messages group by 1 order by 2')).toEqual([
    { reason: 'consumer_crashed', count: 1 },
    { reason: null, count: 2 },
  ]);
});
