import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { messageOfOrder } from '../../../plugins/orders/source/outgoing.ts';
import { createDecide } from '../../../consumer/pipeline/outcome.ts';
import { failureOf } from '../../../messages/failure.ts';
import type { Message } from '../../../messages/message.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { readOrderMessage } from '../../../plugins/orders/message.ts';
import { readBody } from './content.ts';
import { attemptContext } from '../../harness/attempt-context.ts';
import { expectationOf, processingTimesOf } from './expectation.ts';
import { messageIdOf } from './message-id.ts';

const RULES = { maxAttempts: 5, simulatedFailures: true };
const ROW = { messageId: '5f0d8a3e-1111-8222-8333-444455556666', product: 'Lamp', price: '12.50', securityCheck: true };

describe('the expected outcome of a row', () => {
  test.each<[string, Partial<typeof ROW>, string]>([
    ['whose security check failed', { securityCheck: false }, 'attempts_exhausted'],
    ['without a product', { product: '' }, 'invalid_message'],
    ['with a product of spaces', { product: ' \u00a0\t' }, 'invalid_message'],
    ['with a price of 0', { price: '0.00' }, 'invalid_message'],
    ['with a negative price', { price: '-1' }, 'invalid_message'],
    ['with a price of 3 decimals', { price: '1.231' }, 'invalid_message'],
    ['with further zeros in its price', { price: '1.2300' }, 'stored'],
    ['with a price that is not a number', { price: 'NaN' }, 'invalid_message'],
    ['with an infinite price', { price: 'Infinity' }, 'invalid_message'],
    ['with a price of 101 digits', { price: '9'.repeat(101) }, 'invalid_message'],
    ['with a price that endput refuses', { price: '1000000000000' }, 'refused_by_endput'],
    ['with the highest price', { price: '999999999999.99' }, 'stored'],
    ['that is valid', {}, 'stored'],
  ])('%s', (_, more, end) => {
    expect(expectationOf({ ...ROW, ...more }, RULES).end).toBe(end);
  });

  test('an invalid row dies at its first attempt, even if it would never have succeeded', () => {
    expect(expectationOf({ ...ROW, product: '', securityCheck: false }, RULES)).toEqual({
      end: 'invalid_message',
      attempts: 1,
    });
  });

  test('without simulated failures, every valid row is stored at its first attempt', () => {
    const rules = { ...RULES, simulatedFailures: false };
    expect(expectationOf({ ...ROW, securityCheck: false }, rules)).toEqual({ end: 'stored', attempts: 1 });
  });
});

/** Publishes a row, and tries its message until it is stored or dead, with the real publisher, handler and decision. */
function whatHappens(row: typeof ROW & { id: number; created_at: string }, rules: typeof RULES) {
  const { id, product, price, created_at, securityCheck } = row;
  const { body: text } = messageOfOrder(
    { id, product, price, created_at, security_check: securityCheck },
    {
      system: 'system_1',
      identity: { namespace: NAMESPACE, database_resource: 'db', schema_resource: 'public', table_resource: 'orders' },
      simulation: { enabled: rules.simulatedFailures, maxAttempts: rules.maxAttempts },
    },
  );
  const body = Buffer.from(text);
  const message = readOrderMessage(JSON.parse(body.toString()));
  for (let attempt = 1; ; attempt += 1) {
    try {
      void order.handle(message, attemptContext({ attempt }));
      return { body, attempts: attempt, end: 'stored' };
    } catch (error) {
      const decide = createDecide(new Map(), () => ({ maxAttempts: rules.maxAttempts, delays: [1], jitter: 0 }));
      const message = { kind: 'order', cycle: 0, attempt: attempt - 1, body: () => undefined } as unknown as Message;
      const outcome = decide(message, failureOf(error));
      if (outcome.state === 'dead') return { body, attempts: attempt, end: outcome.reason };
    }
  }
}
const NAMESPACE = '0b5f1c1e-0c9e-4a57-9d0e-6f1a6e6b4c11';

test('the independent implementations of checker and system agree on ID, content and outcome of every row', () => {
  fc.assert(
    fc.property(
      fc.record({
        id: fc.integer({ min: 1 }),
        product: fc.oneof(fc.string({ unit: 'grapheme' }), fc.constantFrom('', ' ', '\ufeff', '\u200b')),
        price: fc.oneof(
          fc.integer({ min: -100, max: 1_000_000 }).map((cents) => (cents / 100).toFixed(2)),
          fc.constantFrom(
            '0',
            'NaN',
            'Infinity',
            '1.230',
            '24.9000',
            '0.001',
            '00',
            '5',
            '7.1',
            '9'.repeat(100),
            '9'.repeat(101),
          ),
        ),
        securityCheck: fc.boolean(),
        created_at: fc.constantFrom(
          '2026-01-01T00:00:00.000001Z',
          '1970-01-01T00:00:01.999999Z',
          '0001-01-01T00:00:00.000000Z',
          '9999-12-31T23:59:59.999999Z',
        ),
      }),
      fc.record({ maxAttempts: fc.integer({ min: 1, max: 100 }), simulatedFailures: fc.boolean() }),
      (row, rules) => {
        const messageId = messageIdOf(NAMESPACE, {
          system: 'system_1',
          table: 'orders',
          id: String(row.id),
          createdAt: row.created_at,
        });
        const { body, ...happened } = whatHappens({ ...row, messageId }, rules);
        const { end, attempts } = expectationOf({ ...row, messageId }, rules);
        // The handler accepts rows that the destination refuses.
        expect({ attempts, end: end === 'refused_by_endput' ? 'stored' : end }).toEqual(happened);
        const processingTimes = processingTimesOf({ ...row, messageId }, rules);
        expect(readBody(body)).toMatchObject({ messageId, processingTimes });
      },
    ),
    { numRuns: 1_000 },
  );
});
