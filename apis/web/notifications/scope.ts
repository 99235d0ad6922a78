// Limits a channel to the queues and kinds that its options name.
import { listQueuesWithLetters } from '../../../desk/store/queue-counts.ts';
import { readQueueAddresses } from '../../../desk/teams/addresses.ts';
import type { Database } from '../../../db/pool.ts';
import { type Kinds, namesFor } from '../../../messages/message-kind.ts';
import { matchesQueue, baseKindName } from '../../../messages/virtual-hosts.ts';
import type { StoredProblem } from './select.ts';

export interface Scope {
  /** The shown names of the matching queues that have letters. Undefined if the channel is not limited. */
  queues: string[] | undefined;
  /** Returns a problem as the channel may see it, or undefined if it is not about a matching queue. It is not meant for digests. */
  narrow: (problem: StoredProblem) => StoredProblem | undefined;
}

export async function readScope(database: Database, kinds: Kinds, patterns?: readonly string[]): Promise<Scope> {
  if (!patterns) return { queues: undefined, narrow: (problem) => problem };
  const { addressOf, virtualHostOf } = await readQueueAddresses(database, kinds);
  function matchingAddress(queue: string, candidates: readonly string[]) {
    const address = addressOf(queue, candidates);
    return patterns?.some((pattern) => matchesQueue(pattern, address)) ? address : undefined;
  }
  const withLetters = await listQueuesWithLetters(database);
  return {
    queues: withLetters.filter(({ queue, kind }) => matchingAddress(queue, [kind])).map(({ queue }) => queue),
    narrow(problem) {
      if (problem.queues)
        return problem.queues.every((queue) => matchingAddress(queue, problem.kinds)) ? problem : undefined;
      const address = problem.queue === undefined ? undefined : matchingAddress(problem.queue, problem.kinds);
      // A problem may list all kinds of a lane, whose names would reveal other virtual hosts.
      const isOwn = (kind: string) => virtualHostOf(kind) === address?.virtualHost;
      return address && { ...problem, kinds: problem.kinds.filter(isOwn) };
    },
  };
}

/** Returns the names of these kinds with their aliases, and those of the kinds that they have in other virtual hosts. */
export function namesWanted(
  asked: readonly string[],
  kinds: Kinds,
  virtualHosts: ReadonlyMap<string, string>,
): string[] {
  const names = asked.flatMap((name) => namesFor(name, kinds));
  const all = new Set([...kinds.keys(), ...virtualHosts.keys()]);
  return [...new Set([...names, ...[...all].filter((name) => names.includes(baseKindName(name)))])];
}
