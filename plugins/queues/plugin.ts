// Every config loads this module, so it imports the plugin's parts lazily.
import type { Plugin } from '../../messages/plugin.ts';
import { collisionsOf, faultsOfQueues } from '../../rabbitmq/foreign/queue.ts';

/** Consumes the queue of every kind that sets `reads`. */
export const queuesPlugin: Plugin = {
  name: 'queues',
  faults: faultsOfQueues,
  brokerFaults: collisionsOf,
  consumer: async () => (await import('./consumer.ts')).consumeQueues,
  checks: async () => (await import('./checks.ts')).checksOfQueues,
  web: async () => (await import('./web.ts')).queuesPart,
  forTest: async (kind, url) => (await import('./for-test.ts')).onPrivateBroker(kind, url),
};
