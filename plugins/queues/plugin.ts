// Every config loads this module, so it imports the plugin's parts lazily.
import type { Plugin } from '../../messages/plugin.ts';
import { collisionsOf, faultsOfQueues } from '../../rabbitmq/foreign/queue.ts';

/** Consumes the queues of the kinds with `from`. It also validates the desk's queues, because all kinds can compete for a queue. */
export const queuesPlugin: Plugin = {
  name: 'queues',
  faults: faultsOfQueues,
  brokerFaults: collisionsOf,
  consumer: async () => (await import('./consumer.ts')).consumeQueues,
  checks: async () => (await import('./checks.ts')).queueChecks,
  web: async () => (await import('./web.ts')).queuesPart,
  forTest: async (kind, url) => (await import('./for-test.ts')).onPrivateBroker(kind, url),
};
