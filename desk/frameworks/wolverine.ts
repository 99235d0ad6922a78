// Wolverine usually rejects a failed message. With a durable inbox or in its enhanced mode, it parks a copy with the error instead. Since
// version 6.21, that copy also names the queue.
import type { Framework } from './framework.ts';
import { dotNetTimeOf, joined, queueOfAddress, textOf, timeOf, zeroed } from './values.ts';

const GUID = /^[{(]?[\da-f]{8}(-?[\da-f]{4}){4}[\da-f]{8}[)}]?$/i;

export const wolverine: Framework = {
  name: 'Wolverine',
  recognizes: ({ headers }) =>
    'wolverine-protocol-version' in headers ||
    ['exception-type', 'exception-message', 'failed-at'].every((name) => name in headers),
  reportOf: ({ headers }) => ({
    error: joined(headers['exception-type'], headers['exception-message']),
    stack: textOf(headers['exception-stack']),
    time: Number(textOf(headers['failed-at'])) || timeOf(headers['failed-at']),
    queue: queueOfAddress(headers['original-destination']),
  }),
  failureHeaders: /^(exception-(type|message|stack)|failed-at|original-destination)$/,
  resetHeader: (name, value) => (name === 'attempts' ? zeroed(value) : undefined),
  // The inbox remembers the ID of a parked message for a time that only the service knows. Wolverine ignores an ID that is not a GUID.
  needsNewId: ({ properties }) => GUID.test(properties.messageId ?? ''),
  whyUseless: ({ headers }) =>
    Number(dotNetTimeOf(headers['deliver-by'])) < Date.now()
      ? 'the time in its header deliver-by has passed, so Wolverine would discard it. Remove that header, or discard the letter'
      : undefined,
  errorQueuePattern: ({ name }) => (name === 'wolverine-dead-letter-queue' ? name : undefined),
};
