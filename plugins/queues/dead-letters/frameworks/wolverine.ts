// Wolverine rejects a failed message. In its enhanced mode, it parks a copy with the error instead, and since 6.21 also with the queue.
import type { Framework } from './framework.ts';
import { joined, queueOfAddress, textOf, timeOf, zeroed } from './values.ts';

export const wolverine: Framework = {
  name: 'Wolverine',
  recognizes: ({ headers }) =>
    'wolverine-protocol-version' in headers || ('exception-type' in headers && 'exception-message' in headers),
  reportOf: ({ headers }) => ({
    error: joined(headers['exception-type'], headers['exception-message']),
    stack: textOf(headers['exception-stack']),
    time: Number(textOf(headers['failed-at'])) || timeOf(headers['failed-at']),
    queue: queueOfAddress(headers['original-destination']),
  }),
  failureHeaders: /^(exception-(type|message|stack)|failed-at|original-destination)$/,
  resetHeader: (name, value) => (name === 'attempts' ? zeroed(value) : undefined),
  errorQueuePattern: ({ name }) => (name === 'wolverine-dead-letter-queue' ? name : undefined),
};
