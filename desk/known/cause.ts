// A known cause is a saved selection with a note, an author and an end. Its letters neither notify nor count as a problem.
import { hashOf } from '../../messages/body.ts';
import { matchesQueue, type QueueAddress } from '../../messages/virtual-hosts.ts';
import { fits } from '../../runtime/wildcards.ts';
import type { Access } from '../teams/access.ts';
import type { Rate } from './escalation.ts';

/** `keep` only mutes the letters. `no_retry` also ends their retries, and `discard` then discards them. */
export const EFFECTS = ['keep', 'no_retry', 'discard'] as const;

export interface KnownQueues {
  /** Shown names. */
  queues: readonly string[];
  patterns: readonly string[];
  /** The patterns of the author's teams, if `patterns` could match other queues. A queue must then match both lists. */
  within: readonly string[] | null;
}

export interface KnownSelection extends KnownQueues {
  /** The conditions, as `readWhere` reads them. */
  conditions: readonly string[];
  causeKey: string | null;
}

export interface KnownCause extends KnownSelection {
  id: string;
  note: string;
  actor: string;
  effect: (typeof EFFECTS)[number];
  /** The ID of the operation that records its discards. */
  operation: string;
  addedAt: Date;
  endsAt: Date;
  /** The average number of letters per hour before the cause was first added. A renewal keeps it. */
  usualRate: number;
  limits: readonly Rate[];
  escalatedAt: Date | null;
  exceeded: Rate | null;
  state: 'active' | 'escalated' | 'ended';
}

export function identityOf({ queues, patterns, within, conditions, causeKey }: KnownSelection): string {
  const lists = [queues, patterns, within ?? [], conditions].map((list) => [...new Set(list)].sort());
  return hashOf(JSON.stringify([lists, causeKey]));
}

export function coversQueue({ queues, patterns, within }: KnownQueues, shown: string, address: QueueAddress): boolean {
  const matchesAny = (some: readonly string[]) => some.some((pattern) => matchesQueue(pattern, address));
  return queues.includes(shown) || (matchesAny(patterns) && (within === null || matchesAny(within)));
}

/** Whether each queue that matches `inner`, now or later, also matches `outer`. The text after an @ may be a virtual host. */
function includesPattern(outer: string, inner: string): boolean {
  const [name = ''] = inner.split('@');
  return fits(outer.split('*'), inner) && (outer.includes('@') || fits(outer.split('*'), name));
}

const includesAll = (outer: readonly string[], inner: readonly string[]): boolean =>
  inner.every((pattern) => outer.some((one) => includesPattern(one, pattern)));

/** Returns the `within` of a cause that this caller adds. */
export const boundsOf = (patterns: readonly string[], { member }: Access): KnownQueues['within'] =>
  member && !includesAll(member.patterns, patterns) ? member.patterns : null;

/** Whether a cause can only ever select letters in the caller's queues. */
export function isOwnCause({ queues, patterns, within }: KnownQueues, { member, has }: Access): boolean {
  if (!member) return true;
  return queues.every(has) && [patterns, within ?? patterns].some((some) => includesAll(member.patterns, some));
}
