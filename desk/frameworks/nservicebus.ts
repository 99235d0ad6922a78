// All endpoints of NServiceBus share one error queue.
import type { Framework } from './framework.ts';
import { dotNetTimeOf, hasHeaderWith, joined, ownExchangeOf, textOf } from './values.ts';

export const nServiceBus: Framework = {
  name: 'NServiceBus',
  recognizes: ({ headers }) => hasHeaderWith(headers, 'NServiceBus.'),
  identityOf: ({ headers }) => ({ id: textOf(headers['NServiceBus.MessageId']) }),
  typeOf: ({ headers }) => textOf(headers['NServiceBus.EnclosedMessageTypes'])?.split(/[,;]/, 1)[0],
  reportOf: ({ headers }) => ({
    error: joined(headers['NServiceBus.ExceptionInfo.ExceptionType'], headers['NServiceBus.ExceptionInfo.Message']),
    stack: textOf(headers['NServiceBus.ExceptionInfo.StackTrace']),
    time: dotNetTimeOf(headers['NServiceBus.TimeOfFailure']),
    queue: textOf(headers['NServiceBus.FailedQ']),
  }),
  // In the conventional topology of NServiceBus, each queue has a fanout exchange of the same name, and messages have no routing key.
  routeOf: ({ exchange, routingKey, queue: errorQueue }, queue) =>
    exchange === errorQueue && routingKey === '' ? { exchange: ownExchangeOf(queue), routingKey } : undefined,
  failureHeaders: /^NServiceBus\.(ExceptionInfo\.|FailedQ$|TimeOfFailure$)/,
  retryHeaders: /^NServiceBus\.(Retries|FLRetries$)/,
  errorQueuePattern: ({ name }) => (name === 'error' ? name : undefined),
  delayQueues: /^nsb\.(v2\.)?delay-level-\d+$/,
};
