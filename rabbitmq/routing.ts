// Which queues a message would reach. `routing.broker.test.ts` compares these functions with a real broker.
import type { Binding, Survey, SurveyedExchange, SurveyedQueue } from './survey.ts';

type Headers = Readonly<Record<string, unknown>>;
type Topology = Pick<Survey, 'queues' | 'exchanges' | 'namesLastDeath'>;

/** Without `keys` or `headers`, the answer includes every queue that some value of them could reach. */
export interface Address {
  /** The routing key, and those of the `CC` header. */
  keys?: readonly string[] | undefined;
  headers?: Headers | undefined;
  /** Replaces `headers` if only some of them are known. The value undefined means that the message lacks that header. */
  someHeaders?: Headers | undefined;
  /** The exchange through which the message has reached its queue. The broker records it in a dead letter's headers. */
  exchange?: string | undefined;
}

export const DEATH_REASONS = ['rejected', 'delivery_limit', 'expired', 'maxlen'] as const;
export type DeathReason = (typeof DEATH_REASONS)[number];

/** Stands for a header whose value we don't know. No binding can be compared with an object. */
const UNKNOWN_VALUE = {};

/** Returns the sorted names of the queues, or `unknown` if the message meets an exchange or a binding that we cannot evaluate. */
export function routeOf(survey: Topology, exchange: string, address: Address): string[] | 'unknown' {
  const { keys, headers } = address;
  if (exchange === '') return keys ? [...new Set(keys)].filter((key) => survey.queues.has(key)).sort() : 'unknown';
  const queues = new Set<string>();
  // Iterating a set also visits what is added meanwhile, and visits each exchange once, as the broker does.
  const exchanges = new Set([exchange]);
  for (const name of exchanges) {
    if (name === '') return 'unknown';
    const current = survey.exchanges.get(name);
    if (!current) continue;
    const matching = matchingBindings(current, address);
    if (matching === 'unknown') return matching;
    for (const { destination, isToQueue } of matching) (isToQueue ? queues : exchanges).add(destination);
    const isOpen = current.type !== 'fanout' && (current.type === 'headers' ? headers : keys) === undefined;
    if (current.alternate !== undefined && (matching.length === 0 || isOpen)) exchanges.add(current.alternate);
  }
  return [...queues].sort();
}

/** Like `routeOf`, for a message that `queue` dead-letters. */
export function deadLetterRouteOf(
  survey: Topology,
  queue: SurveyedQueue,
  address: Address,
  reason: DeathReason = 'rejected',
): string[] | 'unknown' {
  if (!queue.deadLettering) return [];
  return routeOf(survey, queue.deadLettering.exchange, addressAfterDeath(survey, queue, address, reason));
}

/** Returns the address of a message that `queue` has dead-lettered. The broker adds its headers before it routes the message. */
export function addressAfterDeath(
  { namesLastDeath }: Topology,
  { name, deadLettering }: SurveyedQueue,
  { keys, headers, someHeaders, exchange }: Address,
  reason: DeathReason,
): Address {
  const death = (which: 'first' | 'last') => ({
    [`x-${which}-death-queue`]: name,
    [`x-${which}-death-reason`]: reason,
    [`x-${which}-death-exchange`]: exchange ?? UNKNOWN_VALUE,
  });
  return {
    exchange: deadLettering?.exchange,
    keys: deadLettering?.routingKey === undefined ? keys : [deadLettering.routingKey],
    headers: headers && { ...death('first'), ...headers, ...(namesLastDeath && death('last')) },
    someHeaders: { ...someHeaders, 'x-last-death-queue': namesLastDeath ? name : undefined },
  };
}

function matchingBindings({ type, bindings }: SurveyedExchange, address: Address): Binding[] | 'unknown' {
  const { keys, headers, someHeaders = {} } = address;
  if (type === 'fanout') return bindings;
  if (type === 'direct') return bindings.filter(({ key }) => keys?.includes(key) ?? true);
  if (type === 'topic') return bindings.filter((binding) => keys?.some((key) => matchesTopic(binding, key)) ?? true);
  if (type !== 'headers') return 'unknown';
  if (!headers) return bindings.filter((binding) => matchesHeaders(binding, someHeaders, true) !== false);
  const results = bindings.map((binding) => matchesHeaders(binding, headers));
  return results.includes(undefined) ? 'unknown' : bindings.filter((_, n) => results[n]);
}

const literalWords = new WeakMap<Binding, string[]>();

export function matchesTopic(binding: Binding, key: string): boolean {
  const pattern = binding.key;
  // Each letter is compared with all bindings of its exchange, which can be thousands, so first rule out most of them cheaply.
  let literals = literalWords.get(binding);
  if (!literals)
    literalWords.set(binding, (literals = pattern.split('.').filter((part) => part !== '*' && part !== '#')));
  if (!literals.every((word) => key.includes(word))) return false;
  if (!pattern.includes('*') && !pattern.includes('#')) return pattern === key;
  const words = key === '' ? [] : key.split('.');
  // For each way to match the pattern so far, how many of the key's words it consumes. In ascending order.
  let counts = [0];
  for (const part of pattern.split('.')) {
    const [fewest = Infinity] = counts;
    counts =
      part === '#'
        ? [...words.keys(), words.length].filter((count) => count >= fewest)
        : counts.filter((count) => part === '*' || part === words[count]).map((count) => count + 1);
  }
  return counts.includes(words.length);
}

/** Returns undefined if the result depends on AMQP types, which the management API does not show, or on a header that a partial list lacks. */
function matchesHeaders(
  { arguments: { 'x-match': mode, ...wanted } }: Binding,
  headers: Headers,
  isPartial = false,
): boolean | undefined {
  const results = Object.entries(wanted)
    .filter(([name]) => !name.startsWith('x-') || String(mode).endsWith('-with-x'))
    .map(([name, value]) => {
      if (!Object.hasOwn(headers, name)) return isPartial ? undefined : false;
      if (isPartial && headers[name] === undefined) return false;
      // The API shows a void value, which matches any other, as the text "undefined".
      const isComparable = typeof value === typeof headers[name] && typeof value !== 'object' && value !== 'undefined';
      // The integer 1 does not match the float 1.0, but both reach us as the same number.
      if (Number.isInteger(value) && value === headers[name]) return undefined;
      return isComparable ? value === headers[name] : undefined;
    });
  const decisive = String(mode).startsWith('any');
  if (results.includes(decisive)) return decisive;
  return results.includes(undefined) ? undefined : !decisive;
}
