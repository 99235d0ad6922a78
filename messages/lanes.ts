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

/** The lane of the broker's `primary_queue`, which takes messages of any kind. A new system without a broker does not have it. */
export const PRIMARY_LANE = 'primary';

export interface Lanes {
  /** Keyed by lane name. With a broker, `primary` comes first. */
  all: ReadonlyMap<string, Lane>;
  /** Set if all messages wait in the scheduler, whatever their kind. */
  schedulesAll?: boolean;
  /** Returns the kind's lane name, or the first lane for an unknown kind. */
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
  /** Returns the lane that an operator means by the name of a lane or a kind. */
  find: (name: string) => string | undefined;
  /** Returns the lanes that the setting `LANES` selects. An empty list selects all. */
  select: (names: readonly string[]) => string[];
  /** Adapts this object to a destination. Until then, it describes a new system. */
  locate: (stored: StoredPlaces) => void;
}

/** The names of the kinds that a destination has in lane `primary`, and of those in a lane of their own name. */
export type StoredPlaces = Record<'inPrimary' | 'inOwnLane', readonly string[]>;

const namedLaneOf = ({ lane }: AnyKind) => (typeof lane === 'string' ? lane : lane?.name);

/**
 * Returns the kind whose default lane is `primary`. A kind stays where the destination has it, because during a move it would run in two
 * lanes, each with its own order and limits.
 */
function kindInPrimary(kinds: Kinds, { inPrimary, inOwnLane }: StoredPlaces): AnyKind | undefined {
  const first = primaryKindOf(kinds);
  const isIn = (names: readonly string[], kind: AnyKind) => namesOf(kind).some((name) => names.includes(name));
  const unnamed = [first ?? [], ...kinds.values()].flat().filter((kind) => namedLaneOf(kind) === undefined);
  const holder = unnamed.find((kind) => isIn(inPrimary, kind));
  const affected = unnamed.filter((kind) => kind === first || kind === holder);
  // The config alone decides which kinds share a lane.
  const named = [...kinds.values()].map(namedLaneOf);
  if (named.includes(PRIMARY_LANE) || kinds.has(PRIMARY_LANE) || affected.some(({ name }) => named.includes(name)))
    return first;
  if (!hasBroker(kinds)) return holder;
  if ((first?.primary && inPrimary.length > 0) || followsSenders(affected, kinds)) return first;
  return holder ?? (first && isIn(inOwnLane, first) ? undefined : first);
}

/**
 * Sources and readers of queues choose a lane from the config alone, so their kinds have to be there. An outbox can send any kind, and
 * consumers forward its messages. That detour is only worth it for a kind with an order, a schedule or shared limits.
 */
function followsSenders(affected: readonly AnyKind[], { ofTables }: Kinds): boolean {
  if (affected.some(({ name, reads }) => reads ?? ofTables?.includes(name))) return true;
  return (
    ofTables !== undefined &&
    !affected.some(
      (kind) => (kind.group ?? kind.schedule) !== undefined || needsSendOrder(kind) || optionsOfLane(kind).total,
    )
  );
}

/** If any lane options are invalid, throws a `ConfigurationError` listing all errors. */
export function lanesOf(kinds: Kinds): Lanes {
  const first = primaryKindOf(kinds);
  let primary = kindInPrimary(kinds, { inPrimary: [], inOwnLane: [] });
  const all = new Map<string, Lane>();
  const nameOf = (kind: AnyKind | undefined) =>
    kind ? laneNameOf(kind, kind === primary) : (all.keys().next().value ?? PRIMARY_LANE);
  const using = (lane: string) => [...kinds.values()].filter((kind) => nameOf(kind) === lane);
  const faults = [...kinds.values()].flatMap((kind) => {
    const name = nameOf(kind);
    const fault = faultOfKind(kind) ?? faultOfSharing(kind, name, using(name));
    return fault === undefined ? [] : `kind "${kind.name}": ${fault}`;
  });
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
  // Senders cannot ask the destination, so we also read the queues that a new system would have.
  const queues = hasBroker(kinds) ? [PRIMARY_LANE, ...[...kinds.values()].map(nameOf)] : [];
  // A table pattern can add kinds at runtime, but they use existing lanes.
  function fill(): void {
    all.clear();
    for (const name of new Set([...queues, ...[...kinds.values()].map(nameOf)]))
      all.set(name, laneOf(name, using(name)));
  }
  fill();
  // Scripts and settings know the default lane of the first kind as `primary`.
  const ofFirst = (name: string) => (name === PRIMARY_LANE && first && !namedLaneOf(first) ? nameOf(first) : undefined);
  function find(name: string): string | undefined {
    if (kinds.get(name) && using(name).length === 0) return nameOf(kinds.get(name));
    return all.has(name) ? name : ofFirst(name);
  }
  return {
    all,
    find,
    select: (names) =>
      [...all.keys()].filter(
        (lane) => names.length === 0 || names.some((name) => [name, find(name), ofFirst(name)].includes(lane)),
      ),
    locate(stored) {
      primary = kindInPrimary(kinds, stored);
      fill();
    },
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

/** Returns the lanes in which the config has kinds. The rules of the others may belong to another config. */
export const lanesInUse = ({ all, kindsIn }: Lanes): Lane[] =>
  [...all.values()].filter(({ name }) => kindsIn(name).length > 0);

/** Returns a kind's lane name. A kind can also be primary by being first in the config, so callers that know the config must pass `isPrimary`. */
export const laneNameOf = (kind: AnyKind, isPrimary = kind.primary === true): string =>
  namedLaneOf(kind) ?? (isPrimary ? PRIMARY_LANE : kind.name);

/**
 * Detects whether the primary kind has changed merely because another kind is now first in the config. Returns the name to store, and a warning if
 * so. While the old primary kind is still configured, we keep storing its name, so that the warning repeats until the user sets `primary: true`.
 */
export function comparePrimary(before: string | undefined, kinds: Kinds): { name: string; warning?: string } {
  const { name = '', primary } = primaryKindOf(kinds) ?? {};
  const previous = kinds.get(before ?? name);
  if (!hasBroker(kinds) || before === undefined || name === '' || primary || previous?.name === name) return { name };
  // Sources give each row a type, and a named lane does not depend on which kind is first.
  const candidates = [...kinds.values()].filter(({ standsFor, matched }) => !standsFor && !matched);
  if (candidates.every((kind) => kind.sink === 'copy' && namedLaneOf(kind) !== undefined)) return { name };
  const change = `kind "${name}" is now the first in the config, so it replaces "${before}" as the primary kind, which handles messages without a type`;
  return previous
    ? {
        name: before,
        warning: `${change}. Add primary: true to "${previous.name}" to undo this, or to "${name}" to confirm it`,
      }
    : { name, warning: `${change}. If you have renamed the kind, add aliases: ['${before}'] to it` };
}
