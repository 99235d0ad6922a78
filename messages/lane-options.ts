// Parses and validates a kind's lane options.
import { isDeepStrictEqual } from 'node:util';
import { faultOfDuration, isDuration, parseDuration } from '../runtime/configuration.ts';
import { faultOfOptions, isSynchronous } from '../runtime/options.ts';
import { faultOfJobOptions } from './job-options.ts';
import type { AnyKind, LaneOptions, LimitOptions } from './message-kind.ts';

/** `concurrency` is `Infinity` if unlimited. */
export interface Limits {
  concurrency: number;
  rate: Rate | undefined;
}
/** Allows up to `starts` attempts to start in any window of `milliseconds`. */
export interface Rate {
  starts: number;
  milliseconds: number;
}

export const NAME = /^[\w.-]{1,100}$/;
const LIMITS = ['concurrency', 'rate'] as const;
const SHARED = ['total', 'perGroup'] as const;
/** Shared limits are capped because the destination stores them as 32-bit integers. */
export const MAX_SHARED = 1_000_000;

export const optionsOfLane = ({ lane }: Pick<AnyKind, 'lane'>): LaneOptions =>
  typeof lane === 'string' ? { name: lane } : (lane ?? {});

/** Merges the options. For each limit, the first defined value wins. */
export const limitsOf = (all: readonly (LimitOptions | undefined)[]): Limits => ({
  concurrency: all.find((one) => one?.concurrency !== undefined)?.concurrency ?? Infinity,
  rate: rateOf(all.find((one) => one?.rate !== undefined)?.rate),
});

function rateOf(text: string | undefined): Rate | undefined {
  const [, starts, per = ''] = /^([1-9]\d{0,6}) ?\/ ?(.+)$/.exec(text ?? '') ?? [];
  const period = /^[a-z]+$/.test(per) ? `1${per}` : per;
  if (!isDuration(period) || faultOfDuration(period, '1ms', '1y')) return undefined;
  return { starts: Number(starts), milliseconds: parseDuration(period) };
}

/** Formats a rate using the largest unit that fits, such as `1000/d` or `100/10s`. */
export function formatRate({ starts, milliseconds }: Rate): string {
  const unit = ['d', 'h', 'm', 's'].find((one) => milliseconds % parseDuration(`1${one}`) === 0) ?? 'ms';
  const count = milliseconds / parseDuration(`1${unit}`);
  return `${starts}/${count === 1 ? '' : count}${unit}`;
}

/** Validates a single kind's options and returns the first error. */
export const faultOfKind = (kind: AnyKind): string | undefined =>
  faultOfLane(kind) ?? faultOfOrder(kind) ?? faultOfJobOptions(kind);

function faultOfLane(kind: AnyKind): string | undefined {
  const given = typeof kind.lane === 'string' ? undefined : kind.lane;
  const shape = faultOfOptions('lane', given, ['name', ...LIMITS, ...SHARED]);
  if (shape !== undefined) return shape;
  const options = optionsOfLane(kind);
  if (options.name !== undefined && !NAME.test(options.name))
    return `the name of a lane has 1 to 100 letters, digits, dots, hyphens and underscores, but "${options.name}" does not`;
  const shared = SHARED.map((part) => faultOfShared(`lane.${part}`, options[part]));
  return faultOfLimits('lane', options) ?? shared.find((fault) => fault !== undefined);
}

function faultOfShared(path: string, given: LimitOptions | undefined): string | undefined {
  const fault = faultOfOptions(path, given, LIMITS) ?? faultOfLimits(path, given ?? {});
  if (fault !== undefined || (given?.concurrency ?? 0) <= MAX_SHARED) return fault;
  return `${path}.concurrency must be at most ${MAX_SHARED}. Leave it out if you want no limit`;
}

function faultOfLimits(path: string, { concurrency, rate }: LimitOptions): string | undefined {
  if (concurrency !== undefined && !(Number.isInteger(concurrency) && concurrency > 0))
    return `${path}.concurrency must be an integer of at least 1`;
  if (rate !== undefined && rateOf(rate) === undefined)
    return `${path}.rate must be a number per duration of up to a year, such as 50/s, 100/10s or 1000/d, and not "${rate}"`;
  return undefined;
}

function faultOfOrder({ group, ordered, onDead }: Partial<Record<keyof AnyKind, unknown>>): string | undefined {
  const example = 'such as group: (event) => event.accountId';
  if (group !== undefined && !isSynchronous(group)) return `group must be a synchronous function, ${example}`;
  if (ordered !== undefined && typeof ordered !== 'boolean') return 'ordered must be true or false';
  if (ordered && group === undefined)
    return `ordered needs group, which says which messages have an order, ${example}. For one order of all messages, use group: () => 'all'`;
  if (onDead !== undefined && onDead !== 'block' && onDead !== 'pass') return 'onDead must be "block" or "pass"';
  if (onDead !== undefined && !ordered) return 'onDead only applies to ordered groups. Add ordered: true, or remove it';
  return undefined;
}

/** Checks that a kind's lane options agree with those of the earlier kinds in the same lane. `users` lists all the lane's kinds. */
export function faultOfSharing(kind: AnyKind, lane: string, users: readonly AnyKind[]): string | undefined {
  const options = optionsOfLane(kind);
  const earlier = users.slice(0, users.indexOf(kind)).filter((other) => faultOfKind(other) === undefined);
  const contradicts = (pick: (options: LaneOptions) => LimitOptions | undefined) =>
    earlier.some((other) => differ(pick(optionsOfLane(other)), pick(options)));
  const part = contradicts((all) => all)
    ? 'concurrency or rate'
    : SHARED.find((name) => contradicts((all) => all[name]));
  if (part !== undefined)
    return `another kind sets a different ${part} for lane "${lane}". Set them for one of the kinds only`;

  const other = kind.group && earlier.find((one) => one.group && orderOf(one) !== orderOf(kind));
  if (other)
    return `it shares lane "${lane}" and its groups with kind "${other.name}", so both need the same ordered and onDead. Set them alike, or use separate lanes`;
  if (options.perGroup && !users.some((one) => one.group !== undefined))
    return `lane.perGroup has no effect, because no kind of lane "${lane}" has groups. Add group, or use lane.total`;
  if ((options.perGroup?.concurrency ?? 1) > 1 && users.some(({ ordered }) => ordered))
    return 'an ordered group runs one message at a time. Remove lane.perGroup.concurrency, or ordered';
  return undefined;
}

const differ = (a: LimitOptions = {}, b: LimitOptions = {}): boolean =>
  LIMITS.some(
    (name) =>
      a[name] !== undefined && b[name] !== undefined && !isDeepStrictEqual(limitsOf([a])[name], limitsOf([b])[name]),
  );

const orderOf = ({ ordered, onDead = 'block' }: AnyKind): string => (ordered ? onDead : 'none');
