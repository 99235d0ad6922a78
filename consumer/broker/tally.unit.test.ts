import { expect, onTestFinished, test, vi } from 'vitest';
import { kindsOf } from '../../messages/message-kind.ts';
import { order } from '../../plugins/orders/kind.ts';
import { readRecords, readTally } from '../../rabbitmq/attempt-records.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { stored } from '../../test/harness/settlements.ts';
import { createTally } from './tally.ts';

test('attempts without a record are announced as counts, one announcement at a time', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const published: Publication[] = [];
  let refuse: (error: Error) => void = () => undefined;
  const publish = (some: Publication[]) => {
    published.push(...some);
    return new Promise<void>((_, reject) => (refuse = reject));
  };
  const tally = createTally(publish, { kinds: kindsOf(order), maxAttemptsOf: () => 5 });
  const update = stored();
  update.message.cycle = 3;
  tally([stored(), update]);
  tally([stored()]);
  await vi.runAllTimersAsync();
  tally([update]);
  await vi.runAllTimersAsync();
  expect(published).toHaveLength(1);
  refuse(new Error('no queue is bound'));
  await vi.runAllTimersAsync();
  expect(published.map(({ headers }) => readTally(headers))).toMatchObject([
    { attempts: 3, first: 2, example: { outcome: 'succeeded' } },
    { attempts: 1, first: 0 },
  ]);
  expect(published.flatMap(({ body }) => readRecords(body))).toEqual([]);
});
