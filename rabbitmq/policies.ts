import type { Logger } from '../runtime/logger.ts';
import { isOlderVersion } from '../runtime/versions.ts';
import { type Management, ManagementError } from './management.ts';
import { orderedKey, type Queue, type Topology } from './topology.ts';

/** A policy or operator policy, as returned by the management API. */
export interface Policy {
  name: string;
  vhost: string;
  pattern: string;
  'apply-to': string;
  priority: number;
  definition: Record<string, unknown>;
  isOperator?: boolean;
}

/** A policy that interferes with how an exchange or queue handles messages. */
interface Conflict {
  /** True if messages can be lost. False if they are only delayed or can be restored from the destination database. */
  isLoss: boolean;
  /** Describes the policy, the affected queues and the fix. */
  advice: string;
}

/**
 * Lists the virtual host's policies, which any management user can do. We avoid the API's per-queue effective policy, because it lags by a
 * few seconds after a queue is declared or a policy is set. Rejects with a `ManagementError`.
 */
export async function readPolicies({ get, vhost }: Pick<Management, 'get' | 'vhost'>): Promise<Policy[]> {
  const [policies, operator] = await Promise.all([get(`/policies/${vhost}`), get(`/operator-policies/${vhost}`)]);
  if (!Array.isArray(policies) || !Array.isArray(operator)) throw new ManagementError('it does not list policies');
  return [...(policies as Policy[]), ...(operator as Policy[]).map((policy) => ({ ...policy, isOperator: true }))];
}

export const UNCHECKED =
  'the policies of RabbitMQ cannot be checked without its management API. Make sure that none of them lets our queues drop messages: ' +
  'see "Policies" in docs/rabbitmq/broker.md';

/** Returns a function that logs a topology's policy conflicts. Each conflict is logged only once, even across reconnects. */
export function createPolicyCheck(management: Management): (topology: Topology, logger: Logger) => Promise<void> {
  const logged = new Set<string>();
  const isNew = (advice: string) => !logged.has(advice) && Boolean(logged.add(advice));
  return async (topology, logger) => {
    try {
      for (const { isLoss, advice } of findConflicts(topology, await readPolicies(management)))
        if (isNew(advice)) logger[isLoss ? 'error' : 'warn'](advice);
    } catch (error) {
      if (isNew(UNCHECKED)) logger.warn({ err: error }, UNCHECKED);
    }
  };
}

/** Finds conflicts between the policies and a topology. The exchanges and queues need not exist yet. */
export function findConflicts({ exchanges, queues, bindings }: Topology, policies: readonly Policy[]): Conflict[] {
  const effects = [
    ...queues.flatMap((queue) =>
      effectsOn(queue, settingsOf(policiesFor('quorum', queue.name, policies))).map((effect) => ({
        ...effect,
        name: queue.name,
      })),
    ),
    ...exchanges.flatMap(({ name }) => {
      const setting = settingsOf(policiesFor('exchange', name, policies)).get('alternate-exchange');
      const isBoundByKind = bindings.some(
        ({ exchange, routingKey }) => exchange === name && routingKey.startsWith(orderedKey('')),
      );
      const what =
        'messages for a queue that is missing are confirmed and diverted, instead of being published again' +
        (isBoundByKind ? ', and messages of an ordered kind lose their order if their sender knows only its name' : '');
      return setting ? [{ setting, name, what, isLoss: false, remedy: undefined }] : [];
    }),
  ];
  // A policy usually matches many queues, so report each effect once and list the affected names.
  const groups = new Map<string, { effect: Effect; names: string[] }>();
  for (const { name, ...effect } of effects) {
    const key = JSON.stringify(effect);
    groups.set(key, { effect, names: [...(groups.get(key)?.names ?? []), name] });
  }
  const unreadable = policies.filter((policy) => patternOf(policy) === undefined);
  return [
    ...[...groups.values()].map(({ effect, names }) => ({ isLoss: effect.isLoss, advice: adviseOn(effect, names) })),
    ...unreadable.map((policy) => ({
      isLoss: false,
      advice: `the pattern of ${nameOf(policy)} cannot be evaluated here: make sure that it does not let our queues drop messages`,
    })),
  ];
}

function adviseOn({ setting: { key, value, policy }, what, remedy }: Effect, names: readonly string[]): string {
  const command = `rabbitmqctl clear_${policy.isOperator ? 'operator_' : ''}policy -p ${policy.vhost} ${JSON.stringify(policy.name)}`;
  return (
    `${nameOf(policy)} sets "${key}": ${JSON.stringify(value)} for ${names.join(', ')}, so ${what}. ` +
    `${remedy ?? `Remove "${key}" from it`}, exclude these names from its pattern, or delete it with: ${command}`
  );
}

export const nameOf = ({ name, isOperator }: Policy): string => `${isOperator ? 'operator ' : ''}policy "${name}"`;

/** An effective policy setting. */
interface Setting {
  key: string;
  value: unknown;
  policy: Policy;
}

interface Effect {
  setting: Setting;
  what: string;
  isLoss: boolean;
  /** The suggested fix. Defaults to removing the key from the policy. */
  remedy?: string | undefined;
}

/** A delivery limit this high counts as unlimited. docs/rabbitmq/upgrading.md recommends it for queues whose limit cannot be disabled. */
const HARMLESS_LIMIT = 1_000_000;

/**
 * Lists the harmful effects of policies on a queue. Policies override queue arguments for `overflow` and `delivery-limit`, but not for
 * `dead-letter-exchange` and `dead-letter-strategy`. For length limits and TTLs, the lower value wins.
 */
function effectsOn({ arguments: own, holdsCopies }: Queue, settings: ReadonlyMap<string, Setting>): Effect[] {
  const delay = own['x-message-ttl'];
  const overflow = settings.get('overflow');
  // Quorum queues treat reject-publish-dlx like drop-head, which is also their default.
  const rejects = (overflow?.value ?? own['x-overflow']) === 'reject-publish';
  const effects: Effect[] = [];
  const add = (setting: Setting | undefined, what: string, isLoss: boolean, remedy?: string) =>
    setting && effects.push({ setting, what, isLoss, remedy });
  const below = (key: string, limit: number) => {
    const setting = settings.get(key);
    return typeof setting?.value === 'number' && setting.value >= 0 && setting.value < limit ? setting : undefined;
  };
  const REJECT = 'Set "overflow": "reject-publish" in it';

  if (typeof delay === 'number') {
    if (!rejects) add(overflow, 'retries can get lost until the sweeper finds them', false, REJECT);
    add(below('message-ttl', delay), 'retries return too early and have to wait again', false);
    add(settings.get('expires'), 'the broker deletes queues in which retries wait', true);
    add(settings.get('dead-letter-routing-key'), 'retries do not return to their lane', true);
    return effects;
  }
  const isLoss = !holdsCopies;
  const note = isLoss ? '' : ' (dead letters stay in the destination database)';
  const length = settings.get('max-length') ?? settings.get('max-length-bytes');
  if (!rejects && (length !== undefined || 'x-max-length-bytes' in own)) {
    const remedy = overflow || !length?.policy.isOperator ? REJECT : 'Add a policy with "overflow": "reject-publish"';
    add(overflow ?? length, `a full queue drops its oldest messages${note}`, isLoss, remedy);
  }
  add(settings.get('message-ttl'), `messages that wait for longer are dropped${note}`, isLoss);
  add(settings.get('expires'), `a queue without consumers is deleted with its messages${note}`, isLoss);
  add(
    below('delivery-limit', HARMLESS_LIMIT),
    `messages that return to the queue in outages and crashes are dropped${note}`,
    isLoss,
    `Raise it to ${HARMLESS_LIMIT}`,
  );
  return effects;
}

const MIRRORING = 'ha-(mode|params|sync-mode|promote-on-.*)|max-priority|queue-mode|queue-master-locator';
const OF_STREAMS = 'max-age|stream-max-segment-size-bytes|initial-cluster-size';
const OF_QUORUM_QUEUES = 'delivery-limit|dead-letter-strategy|max-in-memory-.*|target-group-size';

/** A policy with one of these keys does not apply to that type of queue at all. */
const UNSUPPORTED: Partial<Record<string, RegExp>> = {
  classic: new RegExp(`^(${OF_STREAMS}|${OF_QUORUM_QUEUES})$`),
  quorum: new RegExp(`^(${OF_STREAMS}|${MIRRORING}|single-active-consumer)$`),
  stream: new RegExp(`^(${MIRRORING}|${OF_QUORUM_QUEUES}|expires|message-ttl|dead-letter-.*|max-length|overflow)$`),
};
/** Classic queues of RabbitMQ 3 also ignore a policy with `queue-leader-locator`. */
const CLASSIC_BEFORE_4 = new RegExp(`^(${OF_STREAMS}|${OF_QUORUM_QUEUES}|queue-leader-locator)$`);
/** Up to 3.12.6, they accept `max-in-memory-length`, `max-in-memory-bytes` and `target-group-size`. */
const CLASSIC_BEFORE_3_12_7 = new RegExp(`^(${OF_STREAMS}|delivery-limit|dead-letter-strategy|queue-leader-locator)$`);

function unsupportedKeysOf(type: string, version: string): RegExp | undefined {
  if (type !== 'classic' || !isOlderVersion(version, '4')) return UNSUPPORTED[type];
  return isOlderVersion(version, '3.12.7') ? CLASSIC_BEFORE_3_12_7 : CLASSIC_BEFORE_4;
}

/**
 * Returns the highest-priority matching policy, and then the highest-priority matching operator policy. `type` is `exchange` or a type of
 * queue. `applied` has the names of the policy and the operator policy that the broker has reported for it. They lag, so they only decide
 * what the rules leave open. `version` is the broker's, such as `3.13.7`.
 */
export function policiesFor(
  type: string,
  name: string,
  policies: readonly Policy[],
  applied: readonly unknown[] = [],
  version = '4',
): Policy[] {
  const unsupported = unsupportedKeysOf(type, version);
  const scopes = ['all', ...(type === 'exchange' ? ['exchanges'] : ['queues', `${type}_queues`, `${type}s`])];
  const isApplied = (policy: Policy) => applied[policy.isOperator ? 1 : 0] === policy.name;
  const matching = policies.filter(
    (policy) =>
      scopes.includes(policy['apply-to']) &&
      (compiled(policy)?.test(name) ?? isApplied(policy)) &&
      (isApplied(policy) || !Object.keys(policy.definition).some((key) => unsupported?.test(key))),
  );
  return [false, true].flatMap((isOperator) => {
    const rivals = matching.filter((policy) => Boolean(policy.isOperator) === isOperator);
    const highest = Math.max(...rivals.map(({ priority }) => priority));
    const tied = rivals.filter(({ priority }) => priority === highest);
    // The broker breaks priority ties arbitrarily, so consider all tied policies unless it has reported its choice.
    return tied.some(isApplied) ? tied.filter(isApplied) : tied;
  });
}

/** Merges the result of `policiesFor`. For numeric settings, the lower value wins. For all other settings, the operator policy wins. */
export function settingsOf(applying: readonly Policy[]): ReadonlyMap<string, Setting> {
  const settings = new Map<string, Setting>();
  for (const policy of applying)
    for (const [key, value] of Object.entries(policy.definition)) {
      const setting = { key, value, policy };
      const known = settings.get(key);
      if (!known || replaces(setting, known)) settings.set(key, setting);
    }
  return settings;
}

function replaces({ value, policy }: Setting, known: Setting): boolean {
  // A negative delivery limit means unlimited.
  if (typeof value === 'number' && typeof known.value === 'number')
    return value >= 0 && (known.value < 0 || value < known.value);
  // An operator policy overrides a regular one. If two policies have equal priority, the broker may pick either. Assume the worst: that the
  // safe value, `reject-publish`, loses.
  return policy.isOperator !== known.policy.isOperator || known.value === 'reject-publish';
}

const patterns = new WeakMap<Policy, RegExp | undefined>();
/** A survey tests each policy against thousands of names. */
function compiled(policy: Policy): RegExp | undefined {
  if (!patterns.has(policy)) patterns.set(policy, patternOf(policy));
  return patterns.get(policy);
}

export const canEvaluate = (policy: Policy): boolean => compiled(policy) !== undefined;

/** Converts a policy's pattern from Perl syntax. Returns undefined if it uses a feature that JavaScript lacks. */
function patternOf({ pattern }: Policy): RegExp | undefined {
  const source = pattern
    .replace(/^(\^?)\(\?i\)/, '$1')
    .replaceAll('\\A', '^')
    .replaceAll(/\\z/gi, '$$');
  if (/\[:\w+:\]|\\Q/.test(source)) return undefined;
  try {
    return new RegExp(source, /^\^?\(\?i\)/.test(pattern) ? 'i' : '');
  } catch {
    return undefined;
  }
}
