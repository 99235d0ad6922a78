import { expect, test } from 'vitest';
import { messageAfter } from '../../messages/message.ts';
import { recordOf } from '../../messages/record.ts';
import type { RetryTransport } from '../../rabbitmq/tickets.ts';
import { stored } from '../../test/harness/settlements.ts';
import { brokerOutlet, type OutletContext } from './outlet.ts';

test('recording waits for every listener, and fails if one of them does', async () => {
  const texts: string[] = [];
  let fail: (error: Error) => void = () => undefined;
  const recordListeners: OutletContext['recordListeners'] = [
    (records) => Promise.resolve(void texts.push(...records.texts)),
    () => new Promise((_, reject) => (fail = reject)),
  ];
  const outlet = brokerOutlet(() => Promise.resolve(), {} as RetryTransport, { recordListeners } as OutletContext);
  const record = recordOf(messageAfter(stored()), 5);
  const recording = outlet.record([record]);
  await new Promise(setImmediate);
  expect(texts).toEqual([JSON.stringify(record)]);
  fail(new Error('not durable'));
  await expect(recording).rejects.toThrow('not durable');
});
