import { expect, test } from 'vitest';
import { deadLettersOf } from './kind.ts';

test.each([
  [3, 'retries must be an object'],
  [{ attempts: 0 }, 'attempts must be an integer'],
  [{ delay: ['1s'] }, 'delays'],
  [{ delays: '1s' }, 'delays must be a list'],
  [{ delays: [1000] }, 'delays must be durations'],
  [{ delays: ['1s'], backoff: { first: '1s', max: '1m' } }, 'both delays and backoff'],
])('the retries %j are refused, with an example', (retries, fault) => {
  const define = () => deadLettersOf('dead', { retries: retries as never });
  expect(define).toThrow(fault);
  expect(define).toThrow('For example: retries: {');
});
