// The kind for another program's dead letters. Kind definitions import this module, so it must not import a driver.
import { markHandlerAsBuiltIn } from '../../messages/around.ts';
import { BodyError, fieldsOf } from '../../messages/body.ts';
import type { AnyKind, Kind } from '../../messages/message-kind.ts';
import { RETRY_GROUP, textOfKey } from '../../messages/placement.ts';
import type { Plugin } from '../../messages/plugin.ts';
import { metadataOf, receivedOf } from '../../messages/received.ts';
import { retryRulesOf } from '../../messages/retry-rules.ts';
import { kindNameIn, shownName } from '../../messages/virtual-hosts.ts';
import { parseDuration } from '../../runtime/configuration.ts';
import { withoutUndefined } from '../../runtime/options.ts';
import { type ForeignQueue, foreignQueueOf, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { faultOf, isText } from './faults.ts';
import { firstAnswer, frameworksOf } from '../../desk/frameworks/all.ts';
import { type StoredLetter, keptLetterOf } from '../../desk/letter.ts';
import type { DeadLettersOptions } from './options.ts';

/** How many dead letters a consumer sends back concurrently. They share their statements, and a crash can repeat them. */
const CONCURRENCY = 200;

/**
 * Creates a kind that moves the messages of another program's dead-letter queue to your database. Add it to `kinds` in your config. You can
 * then search the messages in the dashboard, and redrive them to the queue in which they died. With `retries`, rejected messages go back
 * automatically first. Throws a `TypeError` if an option is invalid.
 *
 * A redrive delivers each message at least once. It sends up to 200 at a time, so their order can change. While RabbitMQ is unavailable or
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

/** The service makes the attempts. Our attempt only fails if the letter cannot be sent. The kinds of all virtual hosts must share this object. */
const ONE_ATTEMPT = { attempts: 1 };

function kindOf(
  queue: string,
  options: DeadLettersOptions & { name: string },
  virtualHost: string | undefined,
): AnyKind {
  const { aliases, keep, hide, errorHeader, returnTo, watch = '10s' } = options;
  const nameHere = (base: string) => (virtualHost === undefined ? base : kindNameIn(base, virtualHost));
  const name = nameHere(options.name);
  const shown = (diedIn: unknown) => (typeof diedIn === 'string' ? shownName(diedIn, { virtualHost }) : undefined);
  const retries = retryRulesOf(options.retries, options.retriesByQueue);
  const title = (body: unknown) => {
    const { death, properties } = fieldsOf(receivedOf(body));
    const { messageId, correlationId } = fieldsOf(properties);
    const parts = [
      shown(fieldsOf(death).queue ?? fieldsOf(death).inferredQueue) ?? name,
      typeOf(body),
      messageId ?? correlationId,
    ];
    return parts.filter((part) => typeof part === 'string').join(' ');
  };
  return {
    name,
    ...(aliases && { aliases: aliases.map(nameHere) }),
    lane: { name: options.name, concurrency: CONCURRENCY },
    retries: ONE_ATTEMPT,
    ...withoutUndefined({ keep, hide, virtualHost }),
    retriesBeginCycles: true,
    forwardsBytes: true,
    sharesStatements: true,
    steps: ['send', 'watch'],
    group(body) {
      const letter = keptLetterOf(body);
      return textOfKey(`${letter?.retry ? RETRY_GROUP : ''}${shown(likelyQueueOf(letter, returnTo)) ?? ''}`) ?? name;
    },
    plugins: [deadLettersPlugin],
    reads: { queue: queueOf(queue, options, virtualHost) },
    sendsBack: {
      ...withoutUndefined({ errorHeader, returnTo, retries, decode: options.decode, links: options.links }),
      watch: parseDuration(watch),
    },
    read(body) {
      if (keptLetterOf(body)) return body;
      throw new BodyError(`kind ${name} only takes the dead letters that were read from a queue. Discard this message`);
    },
    title,
    record: (body) => ({ origin: { system: String(fieldsOf(fieldsOf(body).origin).system) }, title: title(body) }),
    handle() {
      throw new Error(`only a consumer can send back the dead letters of ${name}`);
    },
  };
}

function queueOf(
  queue: string,
  options: DeadLettersOptions & { name: string },
  virtualHost: string | undefined,
): ForeignQueue {
  const { name, patterns, virtualHosts } = options;
  if (!patterns) return foreignQueueOf({ ...options, queue }, name);
  return {
    ...foreignQueueOf({ ...options, queue: `(${name})` }, name),
    source: sourceOfQueue(`(${name})`, { virtualHost }),
    patterns: [...patterns],
    ...withoutUndefined({ virtualHost, virtualHosts: virtualHosts && [...virtualHosts] }),
  };
}

/** The letters of one queue form a group, so that a queue which is full holds up no others. */
function likelyQueueOf(letter: StoredLetter | undefined, returnTo: DeadLettersOptions['returnTo']): string | undefined {
  const diedIn = letter?.death.queue;
  try {
    return (
      letter?.sendTo ??
      (typeof returnTo === 'function' ? letter && returnTo({ ...metadataOf(letter), diedIn }) : undefined) ??
      diedIn ??
      (isText(returnTo) ? returnTo : letter?.death.inferredQueue)
    );
  } catch {
    // The redrive reports this error.
    return diedIn;
  }
}

/** Finds the name of a message's task or class. */
function typeOf(body: unknown): string | undefined {
  const { type, queue = '', exchange = '', routingKey = '', headers = {}, properties = {} } = receivedOf(body) ?? {};
  const message = {
    queue,
    exchange,
    routingKey,
    headers,
    properties,
    body: Buffer.alloc(0),
    data: fieldsOf(body).data,
  };
  const named = firstAnswer(frameworksOf(message), (framework) => [framework.typeOf?.(message)].find(isText));
  return [type, named, headers.type].find(isText);
}

const deadLettersPlugin: Plugin = {
  name: 'dead letters of other programs',
  forConsumer(kind, configuration, kinds) {
    let loading: Promise<AnyKind['handle']> | undefined;
    const load = async () => (await import('../../desk/send/send-back.ts')).createSendBack(kind, configuration, kinds);
    const handle: AnyKind['handle'] = async (message, context) => (await (loading ??= load()))(message, context);
    return markHandlerAsBuiltIn({ ...kind, handle });
  },
  consumer: async () => (await import('./consumer.ts')).runDesk,
  checks: async () => (await import('./checks.ts')).deskChecks,
  web: async () => (await import('./web.ts')).deskPart,
};
