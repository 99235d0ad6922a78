import { pino } from 'pino';
import type { AttemptContext } from '../../messages/message-kind.ts';

/** A context for handlers that do not use the destination. */
export const attemptContext = (given: Partial<AttemptContext> = {}): AttemptContext => ({
  messageId: '00000000-0000-8000-8000-000000000001',
  attempt: 1,
  results: {},
  signal: new AbortController().signal,
  query: () => Promise.reject(new Error('this test has no destination')),
  log: pino({ level: 'silent' }),
  ...given,
});
