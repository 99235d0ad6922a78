// The kind for another program's dead letters. Kind definitions import { BodyError } from '../../messages/body.ts';
import { BodyError } from '../../messages/body.ts';
import type { AnyKind, Kind } from '../../messages/message-kind.ts';
import type { Plugin } from '../../messages/plugin.ts';
import { retryRulesOf } from '../../messages/retry-rules.ts';
import { kindNameIn } from '../../messages/virtual-hosts.ts';
import { parseDuration } from '../../runtime/configuration.ts';
import { withoutUndefined } from '../../runtime/options.ts';
import { type ForeignQueue, foreignQueueOf, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { faultOf } from './faults.ts';
import type { DeadLettersOptions } from './options.ts';

/**
 * Creates a kind that moves the messages of another program's dead-letter queue to your database. Add it to `kinds` in your config. You can
 * then search the messages in the dashboard, and redrive them to the queue in which they died. With `retries`, rejected messages go back
 * automatically first. Throws a `TypeError` if an option is invalid.
 *
 * A redrive delivers each message at least once. It sends up to 500 at a time, so their order can change. While RabbitMQ is unavailable or
 * the queue is full or has no consumer, it waits without using up attempts.
 *
 * Each dead letter's title contains its queue, its task or type, and its ID. Identical messages stay separate letters. A delivery only
 * counts as a duplicate if we have caused the repeat, by a crash before our acknowledgment or by sending a letter twice.
 *
 * If your messages came through the default exchange, the RabbitMQ user only needs to read the dead-letter queue and write to
 * `amq.default`. If their exchange also routes to other queues, we declare an exchange such as `billing.ingestion-redrive.events`, so that
 * those queues get no second copy. It stays until your queue is deleted.
 *
 * @example
 * ```ts
 * import { deadLettersOf, defineConfig } from 'order-ingestion';
 *
 * export default defineConfig({ kinds: [deadLettersOf('billing.dlq', { watch: '1m' })] });
 * ```
 */
export function deadLettersOf(queue: string, options: DeadLettersOptions = {}): Kind<unknown, unknown> {
  const fault = faultOf(queue, options);
  if (fault !== undefined) throw new TypeError(`deadLettersOf(${JSON.stringify(queue)}): ${fault}`);
  const { name = queue.replace(/[^\w.-]/g, '_').slice(0, 100), patterns } = options;
  const kind = kindOf(queue, { ...options, name }, undefined);
  // Any kind with patterns can have such letters, because an earlier config may have had `virtualHosts`.
  return patterns
    ? { ...kind, inVirtualHost: (virtualHost) => kindOf(queue, { ...options, name }, virtualHost) }
    : kind;
}

function kindOf(
  queue: string,
  options: DeadLettersOptions & { name: string },
  virtualHost: string | undefined,
): AnyKind {
  const { aliases, keep, hide, errorHeader, returnTo, watch = '10s' } = options;
  const nameHere = (base: string) => (virtualHost === undefined ? base : kindNameIn(base, virtualHost));
  const name = nameHere(options.name);
  const retries = retryRulesOf(options.retries, options.retriesByQueue);
  return {
    name,
    ...(aliases && { aliases: aliases.map(nameHere) }),
    // No job runs in this lane. `LANES` and a pause use its name to stop the reader and the sender.
    lane: { name: options.name },
    ...withoutUndefined({ keep, hide, virtualHost }),
    plugins: [deadLettersPlugin],
    reads: { queue: queueOf(queue, options, virtualHost) },
    sendsBack: {
      ...withoutUndefined({ errorHeader, returnTo, retries, decode: options.decode, links: options.links }),
      watch: parseDuration(watch),
    },
    read() {
      throw new BodyError(`kind ${name} only takes the dead letters that were read from a queue. Discard this message`);
    },
    title: () => name,
    record: () => ({ title: name }),
    handle() {
      throw new TypeError(`kind ${name} has no handler`);
    },
  };
}

function queueOf(
  queue: string,
  options: DeadLettersOptions & { name: string },
  virtualHost: string | undefined,
): ForeignQueue {
  const { name, patterns, virtualHosts, leave } = options;
  if (!patterns) return foreignQueueOf({ ...options, queue }, name);
  return {
    ...foreignQueueOf({ ...options, queue: `(${name})` }, name),
    source: sourceOfQueue(`(${name})`, { virtualHost }),
    patterns: [...patterns],
    ...withoutUndefined({ virtualHost, virtualHosts: virtualHosts && [...virtualHosts], leave: leave && [...leave] }),
  };
}

const deadLettersPlugin: Plugin = {
  name: 'dead letters of other programs',
  consumer: async () => (await import('./consumer.ts')).runDesk,
  checks: async () => (await import('./checks.ts')).deskChecks,
  web: async () => (await import('./web.ts')).deskPart,
};
