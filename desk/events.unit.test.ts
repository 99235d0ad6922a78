import { pino } from 'pino';
import { expect, test } from 'vitest';
import { createEvents } from '../consumer/observers/events.ts';
import { createConsumerMetrics, metricsListener } from '../consumer/observers/metrics.ts';
import { kindsOf } from '../messages/message-kind.ts';
import type { Attempt } from '../messages/message.ts';
import { deadLettersOf } from '../plugins/desk/kind.ts';
import { reportFailedSends, reportNotSeenAgain, reportSent } from './events.ts';

const kind = deadLettersOf('billing.dlq');
const letter = { messageId: '08d0382e-8681-58ff-a43e-12f9d167641c', source: 'queue:billing.dlq', cycle: 2, attempt: 1 };

function observe() {
  const settled: Attempt[] = [];
  const lines: unknown[] = [];
  const logger = pino({}, { write: (line) => void lines.push(JSON.parse(line)) });
  const metrics = createConsumerMetrics(undefined, kindsOf(kind));
  const events = createEvents([metricsListener(metrics), { settled: (attempts) => settled.push(...attempts) }], logger);
  return { context: { logger, onSettled: events.settled }, settled, lines, metrics: () => metrics.registry.metrics() };
}

test('a confirmed send counts as an attempt that has advanced', async () => {
  const { context, metrics } = observe();
  reportSent(context, kind, [letter, letter]);
  expect(await metrics()).toContain('consumer_kind_attempts_total{kind="billing.dlq",outcome="advanced"} 2');
});

test('a letter that was not seen again counts as a success', async () => {
  const { context, metrics } = observe();
  reportNotSeenAgain(context, kind, [letter]);
  expect(await metrics()).toContain('consumer_kind_attempts_total{kind="billing.dlq",outcome="succeeded"} 1');
});

test('a listener gets the position that a letter had before the end of its watch', () => {
  const { context, settled } = observe();
  reportNotSeenAgain(context, kind, [letter]);
  expect(settled).toMatchObject([
    { message: { ...letter, kind: 'billing.dlq', attempt: 0 }, outcome: { state: 'stored' } },
  ]);
});

test('sends that have failed for one reason get one warning, and reach no listener', () => {
  const { context, settled, lines } = observe();
  for (const letters of [3, 0])
    reportFailedSends(context, { state: 'not_sent', queue: 'billing', why: 'it is a stream', letters });
  expect(lines).toMatchObject([
    { level: 40, queue: 'billing', letters: 3, msg: 'letters could not be sent back: it is a stream' },
  ]);
  expect(settled).toEqual([]);
});
