import { ConfigurationError } from '../runtime/configuration.ts';
import { type AnyKind, hasBroker, type Kinds, namesOf, needsSendOrder, primaryKindOf } from './message-kind.ts';
import { faultOfKind, faultOfSharing, type Limits, limitsOf, optionsOfLane } from './lane-options.ts';

export type { Limits, Rate } from './lane-options.ts';

/** A separate queue for some kinds of messages, so that they do not hold up others. */
export interface Lane extends Limits {
  name: string;
  /** Whether messages within a group are processed in order. */
  ordered: boolean;
  /** Whether a dead letter blocks its ordered group. */
  deadBlocks: boolean;
  /** Limits across all consumers. The lane's own `concurrency` and `rate` are per consumer. */
  total: Limits;
  perGroup: Limits;
  /** Set if any kind has a `priority`. The other kinds then wait in the scheduler too, or they would overtake it. */
  hasPriorities?: true;
  /** Set if any kind has a `timeout`. */
  hasTimeouts?: true;
}

export const hasTotal = ({ total }: Pick<Lane, 'total'>): boolean =>
  total.concurrency !== Infinity || total.rate !== undefined;

/** Merges the options from all kinds that use a lane. The options must not conflict. */
export function laneOf(name: string, users: readonly AnyKind[] = []): Lane {
  const options = users.map(optionsOfLane);
  return {
    name,
    ...limitsOf(options),
    ordered: users.some(({ ordered }) => ordered),
    deadBlocks: !users.some(({ onDead }) => onDead === 'pass'),
    total: limitsOf(options.map(({ total }) => total)),
    perGroup: limitsOf(options.map(({ perGroup }) => perGroup)),
    ...(users.some((kind) => kind.priority !== undefined) && { hasPriorities: true }),
    ...(users.some((kind) => kind.timeout !== undefined) && { hasTimeouts: true }),
  };
}

/** The lane for the primary kind and for unreadable messages. */
export const PRIMARY_LANE = 'primary';

export interface Lanes {
  /** Keyed by lane name, with `primary` first. */
  all: ReadonlyMap<string, Lane>;
  /** Set if all messages wait in the scheduler, whatever their kind. */
  schedulesAll?: boolean;
  /** Returns the kind's lane name. */
  of: (kind: string) => string;
  kindsIn: (lane: string) => string[];
  /** Like `kindsIn`, but includes aliases. */
  namesIn: (lane: string) => string[];
  /** Like `namesIn`, but only for kinds that have to be accepted in order, and therefore use the lane's intake queue. */
  orderedIn: (lane: string) => string[];
  /** Whether the kind has to be accepted in order. Returns undefined if it is not in the config. */
  isOrdered: (kind: string) => boolean | undefined;
  /** Returns the kinds that are not in the config. Consumers with a different config may serve their lanes. */
  unknownAmong: (kinds: readonly string[]) => string[];
}

/** If any lane options are invalid, throws a `ConfigurationError` listing all errors. */
export function lanesOf(kinds: Kinds): Lanes {
  const primary = primaryKindOf(kinds);
  const nameOf = (kind: AnyKind | undefined) => (kind ? laneNameOf(kind, kind === primary) : PRIMARY_LANE);
  const using = (lane: string) => [...kinds.values()].filter((kind) => nameOf(kind) === lane);
  const faults = [...kinds.values()].flatMap((kind) => {
    const name = nameOf(kind);
    const fault = faultOfKind(kind) ?? faultOfSharing(kind, name, using(name));
    return fault === undefined ? [] : `kind "${kind.name}": ${fault}`;
  });
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
  // A table pattern can add kinds at runtime, but they use existing lanes, so the lanes can be computed once.
  const names = new Set([PRIMARY_LANE, ...[...kinds.values()].map(nameOf)]);
  const all = new Map([...names].map((name) => [name, laneOf(name, using(name))]));
  return {
    all,
    schedulesAll: !hasBroker(kinds),
    of: (kind) => nameOf(kinds.get(kind)),
    kindsIn: (lane) => using(lane).map(({ name }) => name),
    namesIn: (lane) => using(lane).flatMap(namesOf),
    orderedIn: (lane) => using(lane).flatMap((kind) => (needsSendOrder(kind) ? namesOf(kind) : [])),
    isOrdered(name) {
      const kind = kinds.get(name);
      return kind && needsSendOrder(kind);
    },
    unknownAmong: (given) => given.filter((kind) => !kinds.get(kind)),
  };
}

/** Returns a kind's lane name. A kind can also be primary by being first in the config, so callers that know the config must pass `isPrimary`. */
export const laneNameOf = (kind: AnyKind, isPrimary = kind.primary === true): string =>
  (typeof kind.lane === 'string' ? kind.lane : kind.lane?.name) ?? (isPrimary ? PRIMARY_LANE : kind.name);

/**
 * Detects whether the primary kind has changed merely because another kind is now first in the config. Returns the name to store, and a warning if
 * so. While the old primary kind is still configured, we keep storing its name, so that the warning repeats until the user sets `primary: true`.
 */
export function comparePrimary(before: string | undefined, kinds: Kinds): { name: string; warning?: string } {
  const { name = '', primary } = primaryKindOf(kinds) ?? {};
  const previous = kinds.get(before ?? name);
  if (before === undefined || name === '' || primary || previous?.name === name) return { name };
  const change = `kind "${name}" is now the first in the config, so it replaces "${before}" as the primary kind, which uses the primary lane by default and handles messages without a type`;
  return previous
    ? {
        name: before,
        warning: `${change}. Add primary: true to "${previous.name}" to undo this, or to "${name}" to confirm it`,
      }
    : { name, warning: `${change}. If you have renamed the kind, add aliases: ['${before}'] to it` };
}
