// The `RepublishMessageRecoverer` of Spring AMQP and the binder of Spring Cloud Stream park a message with the same headers.
import type { Framework } from './framework.ts';
import { prefixedIn, recordedRouteOf, resetCounter } from './handmade.ts';
import { hasHeaderWith, textOf, zeroed } from './values.ts';

export const spring: Framework = {
  name: 'Spring',
  recognizes: ({ headers }) => '__TypeId__' in headers || hasHeaderWith(headers, 'x-exception-'),
  typeOf: ({ headers }) => headers.__TypeId__,
  reportOf({ headers, routingKey, queue }) {
    const stack = textOf(headers['x-exception-stacktrace']);
    // Use the root cause, because the outermost exception is just Spring's wrapper.
    const root = stack && ([...stack.matchAll(/^Caused by: (.+)/gm)].at(-1)?.[1] ?? stack.split('\n', 1)[0]);
    const report = {
      error: textOf(headers['x-exception-message']) ?? root,
      stack,
      ...recordedRouteOf(prefixedIn(headers)),
    };
    // The binder publishes the failures of queue `name` to `name.dlq`, with `name` as their routing key.
    const isOfBinder = queue === `${routingKey}.dlq` && routingKey !== report.routingKey;
    return isOfBinder ? { ...report, queue: routingKey, basis: 'routingKey' } : report;
  },
  failureHeaders: /^x-(exception-(message|stacktrace)|original-queue)$/,
  // Spring counts in `retry-count`, and leaves other counters to its applications.
  resetHeader: (name, value) => (name === 'retry-count' ? zeroed(value) : resetCounter(name, value)),
  errorQueuePattern({ name, bindings }) {
    if (name.endsWith('.dlq')) return '*.dlq';
    // By default, the recoverer puts `error.` before the message's routing key.
    return bindings.length > 0 && bindings.every(({ key }) => key.startsWith('error.')) ? name : undefined;
  },
};
