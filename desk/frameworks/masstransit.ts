// MassTransit moves a failed message from `name` to `name_error`, or to `name_skipped` if no consumer handles its type. A delayed redelivery
// is a new message from the same envelope: it has a new ID, lacks our header, and has its count in the body.
import { fieldsOf } from '../../messages/body.ts';
import type { Framework } from './framework.ts';
import {
  hasHeaderWith,
  joined,
  ownExchangeOf,
  queueOfAddress,
  textOf,
  textsOf,
  timeOf,
  zeroedInJson,
} from './values.ts';

const ERROR_QUEUE = /^(.+)(_error|_skipped)$/;

const typeIn = (data: unknown): string | undefined => textsOf(fieldsOf(data).messageType)[0];

export const massTransit: Framework = {
  name: 'MassTransit',
  recognizes: ({ headers, data }) => hasHeaderWith(headers, 'MT-') || typeIn(data) !== undefined,
  identityOf({ headers, properties, data }) {
    const { message, headers: inBody } = fieldsOf(data);
    const first = fieldsOf(inBody)['MT-OriginalMessageId'] ?? headers['MT-OriginalMessageId'];
    return {
      id: textOf(first) ?? properties.messageId,
      content: typeIn(data) === undefined ? undefined : Buffer.from(JSON.stringify([typeIn(data), message])),
    };
  },
  typeOf: ({ headers, data }) => typeIn(data) ?? textOf(headers['MT-MessageType'])?.split(';', 1)[0],
  reportOf({ headers, queue }) {
    const reason = textOf(headers['MT-Reason']);
    const named = queueOfAddress(headers['MT-Fault-InputAddress']);
    return {
      error:
        reason === 'dead-letter'
          ? 'MassTransit skipped it, because no consumer handles its type'
          : joined(headers['MT-Fault-ExceptionType'], headers['MT-Fault-Message']),
      stack: textOf(headers['MT-Fault-StackTrace']),
      time: timeOf(headers['MT-Fault-Timestamp']),
      queue: named ?? (reason && ERROR_QUEUE.exec(queue)?.[1]),
      basis: named ? 'named' : 'guess',
    };
  },
  // MassTransit keeps the routing key when it parks a message, and gives each queue a fanout exchange of the same name.
  routeOf: ({ exchange, routingKey }, queue) =>
    ERROR_QUEUE.test(exchange) ? { exchange: ownExchangeOf(queue), routingKey } : undefined,
  failureHeaders: /^MT-(Fault-|Reason$)/,
  retryHeaders: /^MT-Redelivery-Count$/,
  resetBody: ({ body }) => zeroedInJson(body, 'headers', 'MT-Redelivery-Count'),
  errorQueuePattern: ({ name }) => (ERROR_QUEUE.test(name) ? name.replace(ERROR_QUEUE, '*$2') : undefined),
};
