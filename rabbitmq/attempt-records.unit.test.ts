import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { type RecordedContent } from '../messages/attempt-record.ts';
import { recordOf } from '../messages/record.ts';
import { MAX_BODY_BYTES } from '../messages/body.ts';
import type { KeptMessage } from '../messages/message.ts';
import { announcements, logPublications, readRecords, textsByOutcome, written } from './attempt-records.ts';

const message = { processing_times: 2, origin: { system: 'system_1' }, order: { id: 1, product: 'x' } };
const error = { kind: 'transient', message: 'why' } as const;
const recorded = (more: object = {}, content: RecordedContent = message, durationMs?: number) => {
  const settled = {
    ...{ messageId: '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55', cycle: 0, attempt: 1, state: 'stored' },
    ...{ settledAt: new Date('2026-11-21T10:00:00.000Z'), ...more },
  };
  return recordOf(settled as KeptMessage, 5, content, durationMs);
};

test('the record of an attempt describes its outcome in the format of the attempt log', () => {
  expect(recorded({ state: 'waiting', error, dueAt: new Date('2026-11-21T10:00:10.000Z') }, message, 3.14159)).toEqual({
    message_id: '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55',
    cycle: 0,
    processing: {
      processing_attempts: 1,
      processing_info: 'It was not successful at the 1 attempt.',
      processing_times: 2,
    },
    origin: message.origin,
    order: message.order,
    processed_at: '2026-11-21T10:00:00.000Z',
    outcome: 'retrying',
    error,
    next_attempt_at: '2026-11-21T10:00:10.000Z',
    consumer: expect.stringMatching(/:\d+$/) as string,
    duration_ms: 3.142,
  });
  const infoOf = (more: object) => recorded(more).processing.processing_info;
  expect(infoOf({ attempt: 2 })).toBe('SUCCESS at the 2 attempt.');
  expect(infoOf({ attempt: 5, state: 'dead', error })).toBe('FAIL to process message - sent to DLQ. Attempt: 5/5');
});

test('records are sent in messages of at most 256 KiB, grouped by outcome for listeners, and are read back unchanged', () => {
  const order = { id: 1, product: 'x'.repeat(10_000) };
  const records = Array.from({ length: 60 }, (_, n) =>
    recorded({ state: n % 2 === 0 ? 'stored' : 'dead' }, { ...message, order }),
  );
  const announced = [...textsByOutcome(written(records))].flatMap(([outcome, texts]) => announcements(outcome, texts));
  expect(announced.map(({ routingKey }) => routingKey)).toEqual(['succeeded', 'succeeded', 'dead', 'dead']);
  const waiting = logPublications(written(records), 600_000);
  expect(waiting.flatMap(({ body }) => readRecords(body))).toEqual(records);
  for (const { expiration } of waiting) expect(expiration).toBe(600_000);
  for (const { body } of [...announced, ...waiting]) expect(body.length).toBeLessThanOrEqual(256 * 1024);
});

test('the record of the largest order fits our max_message_size, although JSON writes large numbers out', () => {
  const numbers = Array.from({ length: Math.floor(MAX_BODY_BYTES / '1e20,'.length) }, () => 1e20);
  const record = recorded({ state: 'dead', error }, { ...message, order: { numbers } });
  const [publication] = logPublications(written([record]), 600_000);
  const most = Number(/^max_message_size = (\d+)$/m.exec(readFileSync('rabbitmq/rabbitmq.conf', 'utf8'))?.[1]);
  expect(publication?.body.length).toBeGreaterThan(4 * MAX_BODY_BYTES);
  expect(publication?.body.length).toBeLessThanOrEqual(most);
});

test.each(['{}', '[{}]', 'nonsense', '[{"message_id":"x"}]'])('%s is rejected as a list of attempt records', (body) => {
  expect(() => readRecords(Buffer.from(body))).toThrow();
});

test.each([0, 1, 100, 101, 250])(
  'each of %i records gets its own text, even if one contains the separator',
  (count) => {
    const settled = { cycle: 0, attempt: 1, state: 'stored', settledAt: new Date() };
    const records = Array.from({ length: count }, (_, n) =>
      recordOf({ ...settled, messageId: String(n) } as KeptMessage, 5, {
        order: { parts: n === 120 ? [{}, '\0', {}] : ['Käse 🧀', ',"\\u0000",'] },
      }),
    );
    expect(written(records).texts).toEqual(records.map((record) => JSON.stringify(record)));
  },
);
