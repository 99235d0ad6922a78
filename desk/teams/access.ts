// Describes which queues a request may touch, after its caller's teams and the queues that it has asked for.
import { EVERYTHING, type Scope } from '../../db/destination/dead-letters/scope.ts';
import { patternsOfTeams, type Teams } from '../../messages/teams.ts';
import type { Ownership } from './ownership.ts';

export interface Access {
  /** This goes into each selection. */
  scope: Scope;
  /** Takes a shown name, which `scope` lacks if we have stored nothing about that queue. A job has no queue. */
  has: (queue: string | null | undefined) => boolean;
  /** The caller's teams, and their patterns. Undefined for a global user. */
  member: { teams: readonly string[]; patterns: readonly string[] } | undefined;
}

export const FULL_ACCESS: Access = { scope: EVERYTHING, has: () => true, member: undefined };

function limitedTo(isIncluded: (queue: string) => boolean, { queues }: Ownership, member: Access['member']): Access {
  return { scope: queues.filter(isIncluded), has: (queue) => typeof queue === 'string' && isIncluded(queue), member };
}

export function accessOfMember(names: readonly string[], teams: Teams, ownership: Ownership): Access {
  const isOwned = (queue: string) => ownership.teamsOf(queue).some((team) => names.includes(team));
  return limitedTo(isOwned, ownership, { teams: names, patterns: patternsOfTeams(teams, names) });
}

/** A queue is chosen if it has one of the names, or matches one of the patterns. */
export interface QueueChoice {
  names: readonly string[];
  patterns: readonly string[];
}

export function narrowedTo(access: Access, { names, patterns }: QueueChoice, ownership: Ownership): Access {
  const isChosen = (queue: string) => names.includes(queue) || ownership.matches(patterns, queue);
  return limitedTo((queue) => access.has(queue) && isChosen(queue), ownership, access.member);
}
