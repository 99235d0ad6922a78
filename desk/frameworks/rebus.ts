// All endpoints of Rebus share one error queue. One header has the exceptions of all deliveries, oldest first.
import type { Framework } from './framework.ts';
import { errorIn, hasHeaderWith, textOf } from './values.ts';

/** Each exception begins with a time in the format of the service's culture, which ends in an offset. */
const BEFORE_EXCEPTION = /^(?:\d+ unhandled exceptions: )?\d[^\n]{0,40}? [+-]\d\d:\d\d: /gm;

export const rebus: Framework = {
  name: 'Rebus',
  recognizes: ({ headers }) => hasHeaderWith(headers, 'rbs2-'),
  identityOf({ headers }) {
    const id = textOf(headers['rbs2-msg-id']);
    // Rebus gives a message without an ID a hash of its body.
    return { id: id?.startsWith('knuth-') ? undefined : id };
  },
  typeOf: ({ headers }) => textOf(headers['rbs2-msg-type'])?.split(',', 1)[0],
  reportOf({ headers }) {
    const details = textOf(headers['rbs2-error-details']);
    const { error } = errorIn(details?.split(BEFORE_EXCEPTION).at(-1));
    return { error, stack: details === error ? undefined : details, queue: textOf(headers['rbs2-source-queue']) };
  },
  // Rebus routes an event by the name of its type. It routes a command by the name of its queue, which is also our default.
  routeOf({ headers }, queue) {
    if (headers['rbs2-intent'] !== 'pub') return undefined;
    const binding = queue?.bindings.find(({ key }) => key === headers['rbs2-msg-type']);
    return binding && { exchange: binding.source, routingKey: binding.key };
  },
  failureHeaders: /^rbs2-(error-details|source-queue)$/,
  // With its old count of deliveries, Rebus would park the message again without handling it.
  retryHeaders: /^rbs2-(delivery|defer)-count$/,
  errorQueuePattern: ({ name }) => (name === 'error' ? name : undefined),
};
