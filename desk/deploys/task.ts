// Records deploys from the surveys that the readers take anyway. It only asks the broker for more once it has seen a replacement.
import { fieldsOf, hashOf } from '../../messages/body.ts';
import { isPlain } from '../../messages/failure.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { managementOfQueue, surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { kindsOfOtherHosts, type Place, queuesOf } from '../../rabbitmq/foreign/queue.ts';
import { isOurs } from '../../rabbitmq/hazards/hazard.ts';
import { ignoreManagementError, type Management } from '../../rabbitmq/management.ts';
import { LONGEST_LAG, type Survey, type SurveyedQueue } from '../../rabbitmq/survey.ts';
import { readUptimes } from '../../rabbitmq/uptimes.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { DeskContext } from '../context.ts';
import { forgetOldDeploys, recordDeploy } from '../store/deploys.ts';
import { advance, type Generation, type Replacement } from './generations.ts';

type Context = Pick<DeskContext, 'kinds' | 'pool' | 'isConsuming'> & {
  configuration: Pick<DeskContext['configuration'], 'rabbitmq'>;
};

/** We ask when this many of the new connections were opened, and store the hashes of this many. */
const CONNECTIONS = { asked: 5, stored: 50 };
/** In milliseconds. */
const CLEANUP_INTERVAL = 3_600_000;

/** Programs declare temporary queues by the thousand, and our own consumers are not deploys of another program. */
const isOfService = ({ deadLettering, isExclusive, isAutoDelete, consumers = [] }: SurveyedQueue): boolean =>
  (deadLettering !== undefined || !(isExclusive || isAutoDelete)) && !consumers.some(isOurs);

/** Converts a value of `performance.now()`. */
const epochOf = (time: number): number => Date.now() - (performance.now() - time);

/** A survey shows a new consumer many seconds late, and its letters may be older. So we ask the broker when it connected. */
async function timeOf({ get }: Management, { newcomers }: Replacement): Promise<number> {
  const times = [...newcomers].slice(0, CONNECTIONS.asked).map(async ([name, lackedAt]) => {
    const path = `/connections/${encodeURIComponent(name.toWellFormed())}?columns=connected_at`;
    const { connected_at: at } = fieldsOf(await get(path).catch(ignoreManagementError));
    // A program may have been connected for long before it began to consume.
    return typeof at === 'number' && at >= epochOf(lackedAt) - LONGEST_LAG ? at : epochOf(lackedAt);
  });
  return Math.min(...(await Promise.all(times)));
}

/** Follows the queues of one virtual host. */
function createFollower(place: Place, { pool, configuration: { rabbitmq } }: Context) {
  const surveyor = surveyorOf(rabbitmq, place, rabbitmq);
  const management = managementOfQueue(place, rabbitmq);
  let generations = new Map<string, Generation>();
  let followed: Survey | undefined;

  async function record(replacements: ReadonlyMap<string, Replacement>): Promise<void> {
    const shortestUptime = Math.min(...(await readUptimes(management)).values());
    for (const [name, replacement] of replacements) {
      const queue = shownName(name, place);
      // The restart of a node makes its consumers reconnect.
      if (shortestUptime < performance.now() - replacement.formerSeenAt || !isPlain(queue)) continue;
      const connections = [...replacement.newcomers.keys()].slice(0, CONNECTIONS.stored).map((one) => hashOf(one));
      await recordDeploy(pool, { queue, at: await timeOf(management, replacement), connections });
    }
  }

  return async (): Promise<void> => {
    const { survey, error } = surveyor.last();
    // Consumers that reconnect after an outage of the broker have not been deployed.
    if (error !== undefined) generations = new Map();
    if (!survey || error !== undefined || survey === followed) return;
    const next = new Map<string, Generation>();
    const replacements = new Map<string, Replacement>();
    for (const queue of [...survey.queues.values()].filter(isOfService)) {
      const { name, connections } = queue;
      const before = generations.get(name);
      const { generation, replacement } = connections
        ? advance(before, connections, survey.takenAt)
        : { generation: before, replacement: undefined };
      if (generation) next.set(name, generation);
      if (replacement) replacements.set(name, replacement);
    }
    // If the database is unavailable, the next run finds the same replacements.
    if (replacements.size > 0) await record(replacements);
    [generations, followed] = [next, survey];
  };
}

export function deploysTask(context: Context): Task {
  const { kinds, pool } = context;
  const followers = new Map<string, () => Promise<void>>();
  let cleanedAt = -Infinity;

  function followerOf({ reads }: AnyKind): (() => Promise<void>)[] {
    if (!reads || reads.queue.url === '') return [];
    const key = JSON.stringify([reads.queue.url, reads.queue.virtualHost]);
    const follower = followers.get(key) ?? createFollower(reads.queue, context);
    followers.set(key, follower);
    return [follower];
  }

  return {
    name: 'deploys',
    interval: 1_000,
    maxBackoff: 30_000,
    async runOnce() {
      if (!context.isConsuming()) return;
      const all = queuesOf(kinds, 'dead letters').flatMap(({ kind }) => [kind, ...kindsOfOtherHosts(kinds, kind)]);
      for (const follow of new Set(all.flatMap(followerOf))) await follow();
      if (performance.now() - cleanedAt < CLEANUP_INTERVAL) return;
      await forgetOldDeploys(pool);
      cleanedAt = performance.now();
    },
  };
}
