// Says which teams own a queue. Patterns match a queue's address in its broker, but we store and show queues by a name such as
// `billing@staging`, so this file resolves those names.
import { type Pool, rowsOf } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { type Teams, teamsMatching } from '../../messages/teams.ts';
import { matchesQueue, type QueueAddress, shownName } from '../../messages/virtual-hosts.ts';
import { shareReading } from '../../runtime/abort.ts';
import { decodeQueue, UNKNOWN_QUEUE } from '../store/queues.ts';
import { type LocatedQueue, readQueueAddresses } from './addresses.ts';

/** Letters of this kind and source have died in this queue. */
export type Place = Record<'kind' | 'source' | 'queue', string>;

/** All names are shown names. */
export interface Ownership {
  places: readonly Place[];
  /** The queues about which we have stored anything. The functions below also work for other names. */
  queues: readonly string[];
  /** A name stands for several queues if several kinds have their own `url`. */
  locate: (queue: string) => readonly LocatedQueue[];
  /** Sorted as in the config. A team only owns a name if its patterns match each queue that the name stands for. */
  teamsOf: (queue: string) => readonly string[];
  matches: (patterns: readonly string[], queue: string) => boolean;
}

export type OwnershipReader = () => Promise<Ownership>;

const PLACES = 'select kind, source, died_in as queue from ingestion.letter_places';
const QUEUES = 'select kind, name from ingestion.queues';

/** A member sees the first letter of a new queue at most this many milliseconds late. */
const LONGEST_SHARING = 2_000;
/** Publishers can make up any number of names. */
const MAX_REMEMBERED = 100_000;

/** Matching hundreds of teams against thousands of queues takes too long to repeat, so the returned function remembers its answers. */
function createTeamFinder(teams: Teams): (address: QueueAddress) => readonly string[] {
  const answers = new Map<string, readonly string[]>();
  return (address) => {
    const key = JSON.stringify([address.virtualHost, address.name]);
    const answer = answers.get(key) ?? teamsMatching(teams, address);
    if (answers.size >= MAX_REMEMBERED) answers.clear();
    answers.set(key, answer);
    return answer;
  };
}

/** The returned function rejects if the database is unavailable. */
export function createOwnershipReader(pool: Pool, kinds: Kinds, teams: Teams): OwnershipReader {
  const findTeams = createTeamFinder(teams);

  async function read(): Promise<Ownership> {
    const { addressOf } = await readQueueAddresses(pool, kinds);
    const places = await rowsOf<Place>(pool, PLACES);
    const numbered = (await rowsOf<Record<'kind' | 'name', string>>(pool, QUEUES))
      .filter(({ name }) => name !== UNKNOWN_QUEUE)
      .map(({ kind, name }) => ({ kind, queue: shownName(decodeQueue(name), kinds.get(kind)) }));
    const kindsByQueue = new Map<string, Set<string>>();
    for (const { kind, queue } of [...places, ...numbered])
      kindsByQueue.set(queue, (kindsByQueue.get(queue) ?? new Set<string>()).add(kind));

    function locate(queue: string): LocatedQueue[] {
      const known = kindsByQueue.get(queue);
      return known ? [...known].map((kind) => addressOf(queue, [kind])) : [addressOf(queue, [])];
    }
    const findOwners = (queue: string) =>
      locate(queue)
        .map(findTeams)
        .reduce((common, own) => common.filter((team) => own.includes(team)));
    const owners = new Map([...kindsByQueue.keys()].map((queue) => [queue, findOwners(queue)]));
    return {
      places,
      queues: [...owners.keys()],
      locate,
      teamsOf: (queue) => owners.get(queue) ?? findOwners(queue),
      matches: (patterns, queue) =>
        locate(queue).every((address) => patterns.some((pattern) => matchesQueue(pattern, address))),
    };
  }
  return shareReading(read, (took) => Math.min(30 * took, LONGEST_SHARING));
}
