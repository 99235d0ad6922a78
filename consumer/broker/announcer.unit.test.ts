import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { KeptMessage } from '../../messages/message.ts';
import { recordOf } from '../../messages/record.ts';
import { readRecords, written } from '../../rabbitmq/attempt-records.ts';
import { type Publication, UnroutableError } from '../../rabbitmq/publisher.ts';
import { createAnnouncer } from './announcer.ts';
import type { KafkaQueue } from './kafka-queue.ts';
import { createConsumerMetrics } from '../observers/metrics.ts';

const someRecord = () =>
  recordOf({ messageId: randomUUID(), cycle: 0, attempt: 1, state: 'stored', settledAt: new Date() } as KeptMessage, 5);

test('one record probes for a listener, and a new listener gets all records of the groups in progress', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const announce = createAnnouncer(
    { ttl: 1_000, logger: pino({ level: 'silent' }), metrics: createConsumerMetrics() },
    {} as KafkaQueue,
  );
  let isBound = false;
  /** Announces a group of three records. Resolves with them, and with the records of each published message. */
  const announceThree = async () => {
    const records = [someRecord(), someRecord(), someRecord()];
    const sent: unknown[][] = [];
    await announce(
      written(records),
      (publications: Publication[]) => {
        sent.push(...publications.map(({ body }) => readRecords(body)));
        return isBound ? Promise.resolve() : Promise.reject(new UnroutableError('no queue is bound'));
      },
      new AbortController().signal,
    );
    return { records, sent };
  };

  await announceThree();
  expect((await announceThree()).sent).toEqual([]);
  vi.advanceTimersByTime(500);
  const probed = await announceThree();
  expect(probed.sent).toEqual([[probed.records[0]]]);

  isBound = true;
  expect((await announceThree()).sent).toEqual([]);
  vi.advanceTimersByTime(500);
  for (const { records, sent } of await Promise.all([announceThree(), announceThree()]))
    expect(sent.flat()).toEqual(records);
  const later = await announceThree();
  expect(later.sent).toEqual([later.records]);
});
