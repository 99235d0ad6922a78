import { expect, test } from 'vitest';
import { traceparentOf } from '../../messages/body.ts';
import { type Message, newMessage, type Outcome } from '../../messages/message.ts';
import type { SpanOptions, Tracing } from '../../runtime/tracing.ts';
import { createTraces } from './traces.ts';
import { messagingAttributes } from '../../rabbitmq/spans.ts';

const MESSAGE = newMessage({
  messageId: '01a1fe7f-7e03-8887-9a9f-c31986955353',
  kind: 'order',
  source: 'system_1',
  traceparent: undefined,
  body: () => undefined,
});
const TRACE = '01a1fe7f7e0388879a9fc31986955353';
const SENDER = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
const failure = { kind: 'transient', message: 'no connection' } as const;

function record() {
  const spans: { name: string; options: SpanOptions; attributes: object; error?: unknown }[] = [];
  const start: Tracing['start'] = (name, { attributes, ...options }) => {
    const span = { name, options, attributes: { ...attributes } };
    return {
      traceparent: `00-${options.ids?.traceId}-${options.ids?.spanId}-01`,
      run: (work) => work(),
      set: (more) => void Object.assign(span.attributes, more),
      end: (error) => void spans.push({ ...span, error }),
    };
  };
  return {
    spans,
    ...createTraces({ start }, (kind) =>
      messagingAttributes('process', kind, 'primary_queue', 'amqps://user:secret@broker'),
    ),
  };
}

/** Returns how the span of an attempt was started and what it contains. */
function spanOf(changes: Partial<Message>) {
  const { spans, extension } = record();
  const outcome: Outcome = { state: 'waiting', delay: 1, error: failure };
  const message = { ...MESSAGE, ...changes } as Message;
  void extension.afterSettling?.([{ message, outcome, endedAt: new Date(10_000), durationMs: 250 }], []);
  return spans[0] ?? expect.unreachable();
}

test('a span says which message was attempted, when, and with what outcome', () => {
  expect(spanOf({ traceparent: SENDER, attempt: 2, cycle: 1 })).toMatchObject({
    name: 'process order',
    options: { startedAt: 9_750 },
    attributes: {
      ...{ 'messaging.destination.template': 'order', 'server.address': 'broker', 'server.port': 5671 },
      ...{ 'messaging.message.id': MESSAGE.messageId, 'messaging.destination.name': 'primary_queue' },
      ...{ 'ingestion.kind': 'order', 'ingestion.attempt': 3, 'ingestion.cycle': 1, 'ingestion.outcome': 'retrying' },
    },
    error: { type: 'transient', message: 'no connection' },
  });
});

const waiting = { state: 'waiting', settledAt: new Date(), dueAt: new Date() } as const;
test.each<[string, Partial<Message>, Partial<SpanOptions>]>([
  ['the first attempt', { traceparent: SENDER }, { parent: SENDER, links: [SENDER] }],
  ['the next step', { traceparent: SENDER, ...waiting, attempt: 1 }, { parent: SENDER, links: [SENDER] }],
  ['a retry', { traceparent: SENDER, ...waiting, attempt: 1, error: failure }, { links: [SENDER] }],
  ['the first attempt after a redrive', { traceparent: SENDER, ...waiting, cycle: 1 }, { links: [SENDER] }],
])('%s belongs to the trace of the sender, or links to it', (_, message, expected) => {
  expect(spanOf(message).options).toEqual({ kind: 'CONSUMER', startedAt: 9_750, ...expected });
});

test.each([undefined, traceparentOf(MESSAGE.messageId)])(
  'if the sender does not record spans (traceparent: %s), the first attempt is the one that retries link to',
  (traceparent) => {
    const { ids } = spanOf({ traceparent }).options;
    expect(ids).toEqual({ traceId: TRACE, spanId: TRACE.slice(16) });
    const link = `00-${ids?.traceId}-${ids?.spanId}-01`;
    expect(spanOf({ traceparent, ...waiting, attempt: 1, error: failure }).options).toMatchObject({ links: [link] });
    // Another span with the same ID would hide the first one.
    expect(spanOf({ traceparent, ...waiting, attempt: 1 }).options.ids).toEqual({ traceId: TRACE, spanId: undefined });
  },
);

test('a sender can use the message ID as its trace ID', () => {
  const traceparent = `00-${TRACE}-${'b'.repeat(16)}-01`;
  expect(spanOf({ traceparent }).options).toMatchObject({ parent: traceparent });
});

const subjectOf = (messageId: string, traceparent?: string) => ({
  message: { ...MESSAGE, messageId, traceparent },
  context: {} as never,
});

test('the span of an attempt that does not count ends too, unless its repeat will have the same ID', () => {
  const { spans, inSpan, extension } = record();
  for (const id of ['a', 'b', 'c']) inSpan('handle', [subjectOf(id, SENDER)], () => undefined);
  inSpan('handle', [subjectOf(MESSAGE.messageId)], () => undefined);
  extension.afterInterruption?.(subjectOf('a').message, { unavailable: 'mail' });
  void extension.afterSettling?.([], ['b']);
  expect(spans).toHaveLength(2);
  extension.close?.();
  expect(spans.map(({ error }) => error)).toEqual(
    ['unavailable', 'interrupted', 'interrupted'].map((type) => ({ type })),
  );
});

test('a batch has a span that links to its attempts', async () => {
  const { spans, inSpan } = record();
  const [a, b] = [MESSAGE.messageId, MESSAGE.messageId.replace('0', '1')];
  await expect(
    inSpan('storeMany', [subjectOf(a), subjectOf(b)], () => Promise.reject(new Error('full'))),
  ).rejects.toThrow('full');
  expect(spans).toMatchObject([
    { name: 'storeMany order', options: { links: [a, b].map(traceparentOf) }, error: { type: 'transient' } },
  ]);
});
