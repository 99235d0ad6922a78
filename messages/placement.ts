// Decides which messages use the scheduler, in which group, and with which priority and debounce key.
import { hash } from 'node:crypto';
import { parseDuration } from '../runtime/configuration.ts';
import { BodyError, idOfName, isUuid } from './body.ts';
import { isPlain, textOf } from './failure.ts';
import { type AnyKind, firstNameOf, hasDebounceKey } from './message-kind.ts';
import { hasTotal, type Lanes } from './lanes.ts';
import type { Content, Placement, Timing } from './message.ts';

export const isScheduled = (placement: Placement | undefined): boolean => (placement?.at?.getTime() ?? 0) > Date.now();

/** The group key for ungrouped messages. They are unordered and exempt from per-group limits. */
export const NO_GROUP = '';

/** Use this as the lane in a `Placement` to give a new message a due time without adding it to the scheduler. */
export const NO_LANE = '';

/** In bytes. Longer keys are shortened, so that they fit into indexes. */
export const LONGEST_KEY = 255;

/**
 * Calls a kind's `group` function with a validated message. Throws a `BodyError` if the result is not a valid key. Undefined is invalid, because
 * a misspelled field would otherwise silently disable ordering.
 */
export const groupOf = (kind: Pick<AnyKind, 'group'>, message: unknown): string =>
  kind.group ? (keyOf('group', () => kind.group?.(message), 'no group') ?? NO_GROUP) : NO_GROUP;

/** The scheduler keeps the priority in the upper 16 bits of a queue position. */
export const MAX_PRIORITY = 10_000;

/** Calls a kind's `priority`, and its `debounce.key` or `unique`, with a validated message. Throws a `BodyError` if a result is invalid. */
export function timingOf(kind: Partial<AnyKind>, message: unknown): Timing {
  const { debounce } = kind;
  const timing: Timing = {};
  if (kind.priority)
    timing.priority = integerOf('priority', () => kind.priority?.(message), -MAX_PRIORITY, MAX_PRIORITY);
  if (!hasDebounceKey(kind)) return timing;
  const call = () => (debounce ? debounce.key(message) : kind.unique?.(message));
  const text = keyOf(debounce ? 'debounce.key' : 'unique', call, 'a message that always runs');
  if (text === undefined) return timing;
  const key = idOfName(JSON.stringify(['debounce', firstNameOf(kind as AnyKind), text]));
  const maxWait = debounce?.maxWait === undefined ? undefined : parseDuration(debounce.maxWait);
  timing.debounce = debounce
    ? { key, wait: parseDuration(debounce.wait), maxWait }
    : { key, wait: 0, maxWait, unique: true };
  return timing;
}

export const hasTiming = (kind: AnyKind): boolean => kind.priority !== undefined || hasDebounceKey(kind);

export const hasGroupOrKey = (kind: AnyKind | undefined): boolean =>
  kind !== undefined && (kind.group !== undefined || hasDebounceKey(kind));

export const isPlacedByData = (kind: AnyKind | undefined): boolean =>
  kind !== undefined && (kind.group !== undefined || hasTiming(kind));

/** Returns the group and the timing of a valid body. */
export function placementOfBody(kind: AnyKind, parsed: unknown): Omit<Placement, 'lane'> {
  if (!isPlacedByData(kind)) return { group: NO_GROUP };
  const message = kind.read(parsed);
  return { group: groupOf(kind, message), ...timingOf(kind, message) };
}

/** Returns a key as it is stored, or undefined if it is invalid. A long key keeps its beginning, followed by its hash. */
export function textOfKey(given: unknown): string | undefined {
  const key = typeof given === 'bigint' || Number.isSafeInteger(given) ? String(given) : given;
  if (typeof key !== 'string' || key === '' || !isPlain(key)) return undefined;
  if (Buffer.byteLength(key) <= LONGEST_KEY) return key;
  const end = `...#${hash('sha256', key, 'base64url')}`;
  const { read } = new TextEncoder().encodeInto(key, new Uint8Array(LONGEST_KEY - end.length));
  return key.slice(0, read) + end;
}

function keyOf(option: string, call: () => unknown, meaningOfNull: string): string | undefined {
  const key = resultOf(option, call);
  if (key === null) return undefined;
  const text = textOfKey(key);
  if (text !== undefined) return text;
  throw new BodyError(
    `the function ${option} has returned ${nameOf(key)}. It must return a text that is not empty, an integer, or null for ${meaningOfNull}`,
  );
}

/** Calls one of a kind's functions. Throws a `BodyError` unless it returns an integer in this range. */
export function integerOf(option: string, call: () => unknown, least: number, most: number): number {
  const result = resultOf(option, call);
  if (typeof result === 'number' && Number.isInteger(result) && result >= least && result <= most) return result;
  const name = typeof result === 'string' ? 'a text' : nameOf(result);
  throw new BodyError(
    `the function ${option} has returned ${name}. It must return an integer from ${least} to ${most}`,
  );
}

function resultOf(option: string, call: () => unknown): unknown {
  try {
    const result = call();
    if (result instanceof Promise) result.catch(() => undefined);
    return result;
  } catch (error) {
    throw new BodyError(`the function ${option} has thrown an error: ${textOf(error)}`);
  }
}

function nameOf(key: unknown): string {
  if (typeof key === 'string') return key === '' ? 'an empty text' : 'a text that cannot be stored';
  return key instanceof Promise ? 'a promise' : typeof key === 'object' ? 'an object' : textOf(key);
}

const RUNS_PREFIX = '(schedule) ';

/** Matches the SQL function `is_schedule`. */
export const isGroupOfRuns = (group: string): boolean => group.startsWith(RUNS_PREFIX);

/** Returns a schedule's own group, which runs one message at a time. A keyed schedule passes its ID. */
export const groupOfRuns = (kind: AnyKind, id?: unknown): string =>
  `${RUNS_PREFIX}${firstNameOf(kind)}${isUuid(id) ? ` ${String(id)}` : ''}`;

/**
 * Places a run whose data belongs to `group`. The run of a keyed schedule joins that group, where a debounce key keeps it from overlapping
 * with the schedule's other runs. Any other run gets its schedule's own group.
 */
export function placementOfRun(kind: AnyKind, id: unknown, group = NO_GROUP): Omit<Placement, 'lane'> {
  const ownGroup = groupOfRuns(kind, id);
  if (!isUuid(id) || group === NO_GROUP) return { group: ownGroup };
  return { group, debounce: { key: String(id), wait: 0, maxWait: undefined, ownGroup } };
}

/** Like `placementOfRun`, for a body that may be invalid. Such a run becomes a dead letter when a consumer reads it. */
export function placementOfRunBody(kind: AnyKind, id: unknown, parsed: unknown): Omit<Placement, 'lane'> {
  try {
    return placementOfRun(kind, id, kind.group && groupOf(kind, kind.read(parsed)));
  } catch {
    return placementOfRun(kind, id);
  }
}

/** The group for deletions of rows whose group is unknown. Without a group, a deletion that should pause only its group would pause the lane. */
export const DELETED_ROWS = '(deleted rows)';

/** Returns the message's group. A deletion or an unreadable message has no data to derive a group from, so it keeps its source row's previous group. */
export function groupOfContent(content: Content, groupOfRow?: string): string {
  if ('message' in content) return content.group ?? NO_GROUP;
  if ('unreadable' in content) return groupOfRow ?? NO_GROUP;
  return content.kind.group ? (groupOfRow ?? DELETED_ROWS) : NO_GROUP;
}

/** Returns a scheduler placement, even if the kind does not normally use the scheduler. */
export const placeInScheduler = (kind: string, content: Content, lanes: Lanes, at?: Date): Placement => ({
  lane: lanes.of(kind),
  group: groupOfContent(content),
  ...('message' in content && content.timing),
  ...(at && { at }),
});

/** A message that is invalid or of an unknown kind needs the scheduler only if nothing else can deliver it. */
export const placeUnreadable = (kind: string, lanes: Lanes): Placement | undefined =>
  lanes.schedulesAll ? { lane: lanes.of(kind), group: NO_GROUP } : undefined;

/** Whether all readable messages of a kind use the scheduler. */
export function usesScheduler(kind: AnyKind, lanes: Lanes): boolean {
  if (lanes.schedulesAll) return true;
  const lane = lanes.all.get(lanes.of(kind.name));
  if (lane && (hasTotal(lane) || lane.hasPriorities)) return true;
  // Long jobs can fill a limited lane for hours, and the broker would not let the deliveries of other kinds wait that long.
  if (kind.timeout !== undefined || (lane?.hasTimeouts && lane.concurrency !== Infinity)) return true;
  return hasGroupOrKey(kind);
}

/** Returns undefined if the message bypasses the scheduler. Unreadable messages always do, because no handler will run. */
export const placementOf = (content: Content, lanes: Lanes, at?: Date): Placement | undefined =>
  'kind' in content && (at !== undefined || usesScheduler(content.kind, lanes))
    ? placeInScheduler(content.kind.name, content, lanes, at)
    : undefined;
