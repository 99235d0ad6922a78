// The kind for another program's dead letters. Kind definitions import this module, so it must not import a driver.
import { markHandlerAsBuiltIn } from '../../../messages/around.ts';
import { BodyError, fieldsOf } from '../../../messages/body.ts';
import { LONGEST_DELAY } from '../../../messages/failure.ts';
import { faultOfLink } from '../../../messages/fields/links.ts';
import type { AnyKind, Kind } from '../../../messages/message-kind.ts';
import { RETRY_GROUP, textOfKey } from '../../../messages/placement.ts';
import type { Plugin } from '../../../messages/plugin.ts';
import { metadataOf, receivedOf } from '../../../messages/received.ts';
import { faultOfRetries } from '../../../messages/retries.ts';
import { originalExchangeOf } from '../../../rabbitmq/redrive-exchange.ts';
import { parseDuration } from '../../../runtime/configuration.ts';
import { faultOfOptions, optionsOf, withoutUndefined } from '../../../runtime/options.ts';
import { queuesPlugin } from '../plugin.ts';
import { foreignQueueOf } from '../queue.ts';
import { bodyOf, changedFieldsOf } from './body.ts';
import { firstAnswer, frameworksOf } from './frameworks/all.ts';
import { type KeptLetter, keptLetterOf } from './kept.ts';
import type { DeadLettersOptions } from './options.ts';

const OPTIONS = optionsOf<DeadLettersOptions>({
  ...{ name: 1, aliases: 1, url: 1, source: 1, patterns: 1 },
  ...{ errorHeader: 1, returnTo: 1, watch: 1, retries: 1, keep: 1, hide: 1, decode: 1, links: 1 },
});

/** How many dead letters a consumer sends back concurrently. They share their statements, and a crash can repeat them. */
const CONCURRENCY = 200;

/**
 * Creates a kind that moves the messages of another program's dead-letter queue to your database. Add it to `kinds` in your config. You can
 * then search the messages in the dashboard, and redrive them to the queue in which they died. With `retries`, rejected messages go back
 * automatically first. Throws a `TypeError` if an option is invalid.
 *
 * A redrive delivers each message at least once. It sends up to 200 at a time, so their order can change. While RabbitMQ is unavailable or
 * the queue is full, it waits without using up attempts.
 *
 * Each dead letter's title contains its queue, its task or type, and its ID. A delivery counts as a duplicate only if it has a message ID,
 * and its body, properties and routing keys all match. So messages that only share an ID, as after a fanout, stay separate. So do identical
 * ones that several services may have published.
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
  const defaultName = queue.replace(/[^\w.-]/g, '_').slice(0, 100);
  const { name = defaultName, aliases, keep, hide, errorHeader, returnTo, retries, patterns, watch = '10s' } = options;
  const title = (body: unknown) => {
    const { death, properties } = fieldsOf(receivedOf(body));
    const { messageId, correlationId } = fieldsOf(properties);
    const parts = [
      fieldsOf(death).queue ?? fieldsOf(death).inferredQueue ?? name,
      typeOf(body),
      messageId ?? correlationId,
    ];
    return parts.filter((part) => typeof part === 'string').join(' ');
  };
  return {
    name,
    ...(aliases && { aliases }),
    lane: { name, concurrency: CONCURRENCY },
    // The service makes the attempts. Our attempt only fails if the letter cannot be sent.
    retries: { attempts: 1 },
    ...withoutUndefined({ keep, hide, maxDeliveries: retries?.attempts }),
    retriesBeginCycles: true,
    forwardsBytes: true,
    checksHazards: true,
    steps: ['send', 'watch'],
    group(body) {
      const letter = keptLetterOf(body);
      return textOfKey(`${letter?.retry ? RETRY_GROUP : ''}${likelyQueueOf(letter, returnTo) ?? ''}`) ?? name;
    },
    plugins: [queuesPlugin, deadLettersPlugin],
    reads: {
      queue: patterns
        ? { ...foreignQueueOf({ ...options, queue: `(${name})` }, name), patterns: [...patterns] }
        : foreignQueueOf({ ...options, queue }, name),
      store: async () => (await import('./reading/store.ts')).storeLetters,
      watcher: async () => (await import('./watching/watcher.ts')).watcherOf,
    },
    sendsBack: {
      ...withoutUndefined({ errorHeader, returnTo, retries }),
      watch: parseDuration(watch),
      bodyOf: (envelope) => bodyOf(envelope, options.decode),
      changedFieldsOf: (envelope) => changedFieldsOf(envelope, errorHeader),
      exchangeOf: originalExchangeOf,
      hasDecoder: options.decode !== undefined,
      links: { ...options.links },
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

/** The letters of one queue form a group, so that a queue which is full holds up no others. */
function likelyQueueOf(letter: KeptLetter | undefined, returnTo: DeadLettersOptions['returnTo']): string | undefined {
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

const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';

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

function faultOf(queue: unknown, options: DeadLettersOptions): string | undefined {
  if (!isText(queue)) return 'queue must be the name of a dead-letter queue';
  const fault = faultOfOptions('options', options, OPTIONS);
  if (fault !== undefined) return fault;
  const { name, errorHeader, returnTo, retries, patterns, decode, links, watch = '0s' } = options;
  const ofRetries = retries === undefined ? undefined : faultOfRetries(retries);
  if (ofRetries !== undefined)
    return `${ofRetries}. For example: retries: { attempts: 4, delays: ['10s', '1m', '10m'] }`;
  if (patterns !== undefined && !(Array.isArray(patterns) && patterns.length > 0 && patterns.every(isText)))
    return `patterns must be a list such as ['*.dlq']`;
  if (patterns && options.source !== undefined)
    return 'source needs a single queue, because each queue is a separate source';
  if (name !== undefined && !isText(name)) return 'name must be a string';
  if (errorHeader !== undefined && !isText(errorHeader)) return 'errorHeader must be the name of a header';
  if (returnTo !== undefined && !isText(returnTo) && typeof returnTo !== 'function')
    return 'returnTo must be the name of a queue, or a function that returns one';
  if (returnTo === queue) return 'returnTo must be the queue of the consumer, not the dead-letter queue';
  if (decode !== undefined && typeof decode !== 'function') return 'decode must be a function';
  const ofLinks = links === undefined ? undefined : faultOfLinks(links);
  if (ofLinks !== undefined) return ofLinks;
  try {
    return parseDuration(watch) <= LONGEST_DELAY ? undefined : 'watch must not be longer than 49 days';
  } catch {
    return `watch must be a duration such as 10s or 5m, and not ${JSON.stringify(watch)}`;
  }
}

function faultOfLinks(links: unknown): string | undefined {
  if (fieldsOf(links) !== links || Array.isArray(links))
    return `links must map names to URLs, as in { Logs: 'https://logs.example/?q={traceId}' }`;
  for (const [name, template] of Object.entries(fieldsOf(links))) {
    const fault = name.trim() === '' ? 'needs a name' : faultOfLink(template);
    if (fault !== undefined) return `the link ${JSON.stringify(name)} ${fault}`;
  }
  return undefined;
}

const deadLettersPlugin: Plugin = {
  name: 'dead letters of other programs',
  forConsumer(kind, configuration, kinds) {
    let loading: Promise<AnyKind['handle']> | undefined;
    const load = async () => (await import('./sending/send-back.ts')).createSendBack(kind, configuration, kinds);
    const handle: AnyKind['handle'] = async (message, context) => (await (loading ??= load()))(message, context);
    return markHandlerAsBuiltIn({ ...kind, handle });
  },
  consumer: async () => (await import('./reading/upgrade.ts')).upgradeLetters,
  web: async () => (await import('./web.ts')).deadLettersPart,
};
