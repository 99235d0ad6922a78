// Watermill's middleware `PoisonQueue` records the topic of a failed message, but not its queue, which depends on the subscriber's config.
import type { Framework } from './framework.ts';
import { errorIn, textOf } from './values.ts';

export const watermill: Framework = {
  name: 'Watermill',
  recognizes: ({ headers }) => '_watermill_message_uuid' in headers || 'reason_poisoned' in headers,
  identityOf: ({ headers }) => ({ id: textOf(headers._watermill_message_uuid) }),
  reportOf: ({ headers }) => errorIn(textOf(headers.reason_poisoned)),
  queuesOf({ headers }, survey) {
    const topic = textOf(headers.topic_poisoned);
    if (topic === undefined) return [];
    if (!survey) return [topic];
    // A topic is the name of a queue, of an exchange with a queue for each group of subscribers, or a routing key.
    return [...survey.queues.values()]
      .filter(
        ({ name, bindings }) => name === topic || bindings.some(({ source, key }) => [source, key].includes(topic)),
      )
      .map(({ name }) => name);
  },
  // Watermill publishes with the key of the subscriber's binding. That key is empty if the topic is an exchange.
  routeOf({ headers: { topic_poisoned: topic } }, queue) {
    const binding = queue?.bindings.find(({ source, key }) => key === topic || (source === topic && key === ''));
    return binding && { exchange: binding.source, routingKey: binding.key };
  },
  failureHeaders: /^(reason|topic|handler|subscriber)_poisoned$/,
  errorQueuePattern: ({ name }) => (/^poison([_.-]|$)/i.test(name) ? name : undefined),
};
