// Which queues a message would reach. `routing.broker.test.ts` compares these functions with a real broker.
import type { Binding, Survey, SurveyedExchange, SurveyedQueue } from './survey.ts';

type Headers = Readonly<Record<string, unknown>>;
type Topology = Pick<Survey, 'queues' | 'exchanges'>;

/** Without `keys` or `headers`, the answer includes every queue that some value of them could reach. */
export interface Address {
  /** The routing key, and those of the `CC` header. */
  keys?: readonly string[] | undefined;
  headers?: Headers | undefined;
}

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
export function deadLetterRouteOf(survey: Topology, queue: SurveyedQueue, address: Address): string[] | 'unknown' {
  if (!queue.deadLettering) return [];
  const { exchange, routingKey } = queue.deadLettering;
  return routeOf(survey, exchange, routingKey === undefined ? address : { ...address, keys: [routingKey] });
}

function matchingBindings({ type, bindings }: SurveyedExchange, { keys, headers }: Address): Binding[] | 'unknown' {
  if (type === 'fanout') return bindings;
  if (type === 'direct') return bindings.filter(({ key }) => keys?.includes(key) ?? true);
  if (type === 'topic') return bindings.filter((binding) => keys?.some((key) => matchesTopic(binding, key)) ?? true);
  if (type !== 'headers') return 'unknown';
  const results = bindings.map((binding) => headers === undefined || matchesHeaders(binding, headers));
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

/** Returns undefined if the result depends on AMQP types, which the management API does not show. */
function matchesHeaders({ arguments: { 'x-match': mode, ...wanted } }: Binding, headers: Headers): boolean | undefined {
  const results = Object.entries(wanted)
    .filter(([name]) => !name.startsWith('x-') || String(mode).endsWith('-with-x'))
    .map(([name, value]) => {
      if (!Object.hasOwn(headers, name)) return false;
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
