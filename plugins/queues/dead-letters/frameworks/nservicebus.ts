// All endpoints of NServiceBus share one error queue.
import type { Framework } from './framework.ts';
import { hasHeaderWith, joined, textOf, timeOf } from './values.ts';

export const nServiceBus: Framework = {
  name: 'NServiceBus',
  recognizes: ({ headers }) => hasHeaderWith(headers, 'NServiceBus.'),
  identityOf: ({ headers }) => ({ id: textOf(headers['NServiceBus.MessageId']) }),
  typeOf: ({ headers }) => textOf(headers['NServiceBus.EnclosedMessageTypes'])?.split(/[,;]/, 1)[0],
  reportOf: ({ headers }) => ({
    error: joined(headers['NServiceBus.ExceptionInfo.ExceptionType'], headers['NServiceBus.ExceptionInfo.Message']),
    stack: textOf(headers['NServiceBus.ExceptionInfo.StackTrace']),
    // It writes 2027-01-04 09:30:00:123456 Z.
    time: timeOf(textOf(headers['NServiceBus.TimeOfFailure'])?.replace(/^(\S+) ([\d:]{8}):(\d+) Z$/, '$1T$2.$3Z')),
    queue: textOf(headers['NServiceBus.FailedQ']),
  }),
  failureHeaders: /^NServiceBus\.(ExceptionInfo\.|Retries|FLRetries$|FailedQ$|TimeOfFailure$)/,
  errorQueuePattern: ({ name }) => (name === 'error' ? name : undefined),
  delayQueues: /^nsb\.(v2\.)?delay-level-\d+$/,
};
