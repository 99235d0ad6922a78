import { randomUUID } from 'node:crypto';
import type { MessageDetails } from '../../apis/web/messages/details.ts';
import type { OrderDetails } from '../../plugins/orders/web/fields.ts';
import type { JobState } from '../../messages/job-state.ts';
import type { StoredOrder } from '../../plugins/orders/web/orders.ts';
import { ID } from './fake-id.ts';

export const fakeJob = (state: JobState) => ({
  state,
  attempt: 1,
  progress: null,
  due_at: null,
  started_at: null,
  ended_at: null,
  error: null,
});

/** An order that failed once and waits for its second attempt. */
export const waitingOrder = (of: Partial<OrderDetails> = {}): OrderDetails & MessageDetails => ({
  message_id: ID,
  state: 'waiting',
  job: fakeJob(of.state === 'dead' || of.state === 'stored' ? of.state : 'retrying'),
  source: 'system_1',
  kind: 'order',
  title: of.order === undefined ? 'White mug' : (of.order?.product ?? null),
  order: { source_id: 149, product: 'White mug', price: '12.50', created_at: '2026-01-01T00:00:00.000Z' },
  position: { cycle: 0, attempt: 1 },
  settled_at: new Date().toISOString(),
  next_attempt_at: new Date(Date.now() + 600_000).toISOString(),
  reason: null,
  error: { kind: 'transient', message: 'simulated failure: succeeds at attempt 2' },
  max_attempts: 5,
  history: 'complete',
  timeline: [
    {
      cycle: 0,
      attempt: 1,
      record: 'recorded',
      outcome: 'retrying',
      at: new Date().toISOString(),
      duration_ms: 3.1,
      info: 'It was not successful at the 1 attempt.',
      error: { kind: 'transient', message: 'simulated failure: succeeds at attempt 2' },
      next_attempt_at: new Date(Date.now() + 600_000).toISOString(),
      consumer: 'host:1',
    },
  ],
  ...of,
});

/** An order in the destination database. */
export const storedOrder = (product: string, of: Partial<StoredOrder> = {}): StoredOrder => ({
  message_id: randomUUID(),
  source: 'system_2',
  source_id: 7,
  product,
  price: '99.00',
  security_check: true,
  created_at: '2026-01-01T00:00:00.000000Z',
  stored_at: new Date().toISOString(),
  attempt: 3,
  cycle: 0,
  ...of,
});
