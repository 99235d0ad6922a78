// Decides which messages use the scheduler, and in which group.
import { BodyError } from './body.ts';
import { isPlain, textOf } from './failure.ts';
import type { AnyKind } from './message-kind.ts';
import { hasTotal, type Lanes } from './lanes.ts';
import type { Content, Placement } from './message.ts';

export const isScheduled = (placement: Placement | undefined): boolean => (placement?.at?.getTime() ?? 0) > Date.now();

/** The group key for ungrouped messages. They are unordered and exempt from per-group limits. */
export const NO_GROUP = '';

/** Use this as the lane in a `Placement` to give a new message a due time without adding it to the scheduler. */
export const NO_LANE = '';

/** In bytes. */
const LONGEST_KEY = 255;

/**
 * Calls a kind's `group` function with a validated message. Throws a `BodyError` if the result is not a valid key. Undefined is invalid, because
 * a misspelled field would otherwise silently disable ordering.
 */
export function groupOf(kind: Pick<AnyKind, 'group'>, message: unknown): string {
  if (!kind.group) return NO_GROUP;
  let key: unknown;
  try {
    key = kind.group(message);
  } catch (error) {
    throw new BodyError(`the function group has thrown an error: ${textOf(error)}`);
  }
  if (key === null) return NO_GROUP;
  if (typeof key === 'bigint' || (typeof key === 'number' && Number.isSafeInteger(key))) key = String(key);
  if (typeof key === 'string' && key !== '' && isPlain(key) && Buffer.byteLength(key) <= LONGEST_KEY) return key;
  if (key instanceof Promise) key.catch(() => undefined);
  throw new BodyError(
    `the function group has returned ${nameOf(key)}. It must return a text of 1 to ${LONGEST_KEY} bytes, an integer, or null for no group`,
  );
}

function nameOf(key: unknown): string {
  if (typeof key === 'string')
    return isPlain(key) ? `a text of ${Buffer.byteLength(key)} bytes` : 'a text that cannot be stored';
  return key instanceof Promise ? 'a promise' : typeof key === 'object' ? 'an object' : textOf(key);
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
  ...(at && { at }),
});

/** Whether all readable messages of a kind use the scheduler. */
export function usesScheduler(kind: AnyKind, lanes: Lanes): boolean {
  const lane = lanes.all.get(lanes.of(kind.name));
  return kind.group !== undefined || (lane !== undefined && hasTotal(lane));
}

/** Returns undefined if the message bypasses the scheduler. Unreadable messages always do, because no handler will run. */
export const placementOf = (content: Content, lanes: Lanes, at?: Date): Placement | undefined =>
  'kind' in content && (at !== undefined || usesScheduler(content.kind, lanes))
    ? placeInScheduler(content.kind.name, content, lanes, at)
    : undefined;
