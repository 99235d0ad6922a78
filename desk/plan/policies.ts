// Proposes the policies that would give queues a dead-letter queue. We only print them.
import { feedersOf } from '../../rabbitmq/dead-lettering.ts';
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import { policiesFor, type Policy } from '../../rabbitmq/policies.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';

export interface Fix {
  /** The dead-letter queue that the policies name. */
  queue: string;
  /** If this is false, the operator has to declare that queue before setting the policies. */
  queue_exists: boolean;
  /** `extends` names the policy whose keys this one repeats. */
  policies: (Pick<Policy, 'name' | 'pattern' | 'apply-to' | 'priority' | 'definition'> & { extends: string | null })[];
}

const NAME = 'dead-letters';
const ADVISED_NAME = new RegExp(String.raw`^${NAME}(-\d+)?$`);
/** RabbitMQ 4.3 refuses a pattern with more bytes. */
export const LONGEST_PATTERN = 1_024;

/** Names the dead-letter queue for our policies. It prefers one that an operator has declared after an earlier plan. */
export function targetIn(survey: Survey): string {
  const isFed = ({ name }: SurveyedQueue) => feedersOf(survey, name).length > 0;
  const unused = unusedName(`${NAME}-`, (name) => survey.queues.has(name));
  const usable = [...survey.queues.values()]
    .filter((queue) => ADVISED_NAME.test(queue.name) && !hasOtherPurpose(survey, queue, unused))
    // We poll a dead-letter queue ourselves once we have taken it, so polling only counts against a queue that gets no dead letters.
    .filter((queue) => isFed(queue) || !queue.statistics?.isPolled)
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  return (usable.find(isFed) ?? usable[0])?.name ?? unused;
}

function hasOtherPurpose(survey: Survey, queue: SurveyedQueue, nextName: string): boolean {
  const { type, policy, deadLettering } = queue;
  if (type !== 'classic' && type !== 'quorum') return true;
  if (isServed(queue) || [queue.isExclusive, queue.isAutoDelete, queue.isTransient].includes(true)) return true;
  if (!deadLettering) return false;
  // If the exchange comes from a policy for all queues, we accept the queue. A new one would get the same exchange, so each plan would ask
  // for yet another.
  const isFromPolicy = policy?.definition['dead-letter-exchange'] === deadLettering.exchange;
  return !isFromPolicy || !policiesFor(type, nextName, [policy], [], String(survey.major)).includes(policy);
}

/**
 * RabbitMQ applies only one policy to a queue, so a new policy has to repeat the keys of the one that it outranks. Each new policy names
 * its queues exactly, because a wider pattern would also match the dead-letter queue, and displace the policies of other queues.
 */
export function fixFor(survey: Survey, queues: readonly SurveyedQueue[], target: string): Fix | null {
  // A new policy gets the lowest priority, so that any policy that an operator adds later still applies.
  const lowest = Math.min(0, ...survey.policies.map(({ priority }) => priority)) - 1;
  const taken = new Set(survey.policies.map(({ name }) => name));
  const policies: Fix['policies'] = [];
  for (const current of new Set(queues.map(({ policy }) => policy))) {
    const names = queues.flatMap(({ name, policy }) => (policy === current ? name : []));
    for (const pattern of patternsFor(survey, names)) {
      const name = unusedName(`${NAME}-part-`, (one) => taken.has(one));
      taken.add(name);
      policies.push({
        name,
        pattern,
        'apply-to': 'queues',
        priority: current ? current.priority + 1 : lowest,
        definition: { ...current?.definition, 'dead-letter-exchange': '', 'dead-letter-routing-key': target },
        extends: current?.name ?? null,
      });
    }
  }
  return policies.length === 0 ? null : { queue: target, queue_exists: survey.queues.has(target), policies };
}

/** Returns patterns that the broker accepts, and that match no other queue. */
function patternsFor(survey: Survey, names: readonly string[]): string[] {
  const patternOf = (group: readonly string[]) => `^(${group.map(escapePattern).join('|')})$`;
  const fits = (group: readonly string[]) => Buffer.byteLength(patternOf(group)) <= LONGEST_PATTERN;
  const groups: string[][] = [];
  const prefixes = new Set<string>();
  for (const name of names) {
    const last = groups.at(-1);
    if (last && fits([...last, name])) last.push(name);
    else if (fits([name])) groups.push([name]);
    // AMQP 0-9-1 limits a name to 255 bytes, which always fit. A longer name from another protocol is matched by its beginning.
    else prefixes.add(Array.from(name).slice(0, 255).join(''));
  }
  const matchesOthers = (prefix: string) =>
    [...survey.queues.keys()].some((name) => name.startsWith(prefix) && !names.includes(name));
  const safePrefixes = [...prefixes].filter((prefix) => !matchesOthers(prefix));
  return [...groups.map(patternOf), ...safePrefixes.map((prefix) => `^${escapePattern(prefix)}`)];
}

/** Returns `NAME` if it is free, and otherwise the stem with the lowest free number. */
function unusedName(stem: string, isUsed: (name: string) => boolean): string {
  let name = NAME;
  for (let n = 2; isUsed(name); n += 1) name = `${stem}${n}`;
  return name;
}

export const escapePattern = (name: string): string => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
