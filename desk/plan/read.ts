// Reads the plans of virtual hosts.
import pLimit from 'p-limit';
import { destinationIn } from '../../config/database.ts';
import { type Pool, relationExists } from '../../db/pool.ts';
import { matchesQueue } from '../../messages/virtual-hosts.ts';
import { countQueues } from '../../rabbitmq/count-queues.ts';
import { findMissingToRead } from '../../rabbitmq/permissions.ts';
import { HIDDEN_CONSUMER } from '../../rabbitmq/survey.ts';
import { leavesVirtualHost } from '../../rabbitmq/virtual-hosts.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import type { Place } from '../../rabbitmq/foreign/queue.ts';
import { candidatesIn, targetsIn, unmatchedIn } from './candidates.ts';
import { chooseVirtualHosts, type Look, withDatabase, withSurvey } from './look.ts';
import type { Selection } from './matches.ts';
import { createObserver } from './observer.ts';
import { type Permissions, permissionsFor } from './permissions.ts';
import { type Plan, planOf, selectAll } from './plan.ts';
import { deskOf } from './selection.ts';
import type { EvidenceOf } from './verdict.ts';

/** Gathers the evidence for one survey. It includes what consumers have stored if the environment names a database that they have used. */
export async function observeOnce(
  subject: Pick<Selection, 'desk' | 'patterns'> & { place: Place },
  { env, survey, connection }: Pick<Look, 'env' | 'survey' | 'connection'>,
): Promise<EvidenceOf> {
  const count = async (names: readonly string[]) => (await countQueues(connection, names)).counts;
  const observe = (pool: Pool | undefined) => createObserver({ ...subject, pool, stores: false })(survey, count);
  const url = destinationIn(env);
  if (url === undefined) return observe(undefined);
  return withDatabase(url, 'desk: planning', async (pool) => {
    // A database without this index is too old to hold any evidence. We also go on without one that is unavailable, because a plan needs
    // none.
    const hasHistory = await relationExists(pool, 'ingestion.messages_dead_by_queue').catch(() => false);
    return observe(hasHistory ? pool : undefined);
  });
}

/** Counts the consumers over AMQP, and adds them to a survey without statistics. The advice depends on the consumers of every queue. */
async function countConsumers({ survey, connection }: Look): Promise<void> {
  const shared = [...survey.queues.values()].filter(({ isExclusive }) => !isExclusive);
  const { counts } = await countQueues(
    connection,
    shared.map(({ name }) => name),
  );
  for (const queue of shared)
    queue.consumers = Array<string>(counts.get(queue.name)?.consumers ?? 0).fill(HIDDEN_CONSUMER);
}

export type PlanOfHost = Plan & { virtual_host: string; permissions: Permissions };

/** A virtual host that we could not look at. */
export interface ClosedHost {
  virtual_host: string;
  error: string;
}

/** By default, this plans for the pattern `*`. */
export async function planFor(look: Look, selection = selectAll(deskOf(look.rabbitmq))): Promise<PlanOfHost> {
  const { survey, connection, place, virtualHost } = look;
  if (!survey.hasStatistics) await countConsumers(look);
  const evidenceOf = await observeOnce({ ...selection, place }, look);
  const forbidden = new Set<string>();
  const found = planOf(survey, selection, evidenceOf);
  const takable = [
    ...found.dead_letter_queues.filter((one) => one.obstacle === null || one.needs_answer),
    ...found.error_queues.filter(({ obstacle }) => obstacle === null),
  ];
  for (const { queue } of takable) if ((await findMissingToRead(connection, queue)).length > 0) forbidden.add(queue);
  const plan = planOf(survey, { ...selection, isForbidden: (queue) => forbidden.has(queue) }, evidenceOf);
  return { virtual_host: virtualHost, ...plan, permissions: permissionsFor(survey, found, connection) };
}

export const readPlan = (env: NodeJS.ProcessEnv): Promise<PlanOfHost> => withSurvey(env, undefined, planFor);

const LOOKS_AT_ONCE = 4;

/** Reads the plan of each virtual host that matches. If one cannot be used, we report that and continue with the others. */
export async function lookAtEach<T>(
  env: NodeJS.ProcessEnv,
  names: readonly string[],
  use: (look: Look) => T | Promise<T>,
) {
  return pLimit(LOOKS_AT_ONCE).map(names, (name) =>
    withSurvey(env, name, use).catch((error: unknown): ClosedHost => {
      if (!(error instanceof ConfigurationError)) throw error;
      return { virtual_host: name, error: error.message };
    }),
  );
}

/** Rejects with a `ConfigurationError` if a pattern matches no virtual host. */
export const readPlans = async (
  env: NodeJS.ProcessEnv,
  virtualHosts: readonly string[],
): Promise<(PlanOfHost | ClosedHost)[]> =>
  lookAtEach(env, await chooseVirtualHosts(env, virtualHosts, { mustMatch: true }), planFor);

/** Patterns for the dead-letter queues to take, for the queues of services, and for the dead-letter queues to leave. */
export type QueuePatterns = Record<'deadLetterQueues' | 'services' | 'left', readonly string[]>;

/** Resolves with the patterns that match in none of the virtual hosts. Resolves with undefined if we can look at none. */
export async function findUnmatched(
  env: NodeJS.ProcessEnv,
  patterns: QueuePatterns,
  virtualHosts: readonly string[] | undefined,
): Promise<QueuePatterns | undefined> {
  const { deadLetterQueues, services, left } = patterns;
  const unmatchedHere = ({ survey, virtualHost }: Look): QueuePatterns => ({
    deadLetterQueues: unmatchedIn(candidatesIn(survey, deadLetterQueues), deadLetterQueues),
    services: services.filter(
      (pattern) => !targetsIn(survey).some((name) => matchesQueue(pattern, { name, virtualHost })),
    ),
    left: left.filter(
      (pattern) =>
        !candidatesIn(survey, ['*', ...deadLetterQueues]).some(({ queue: { name } }) =>
          matchesQueue(pattern, { name, virtualHost }),
        ),
    ),
  });
  if (!virtualHosts) return withSurvey(env, undefined, unmatchedHere);
  const all = await chooseVirtualHosts(env, virtualHosts);
  const names = all.filter((name) => !leavesVirtualHost(left, name));
  const looks = await lookAtEach(
    env,
    deadLetterQueues.length + services.length + left.length > 0 ? names : [],
    unmatchedHere,
  );
  const found = looks.flatMap((one) => ('error' in one ? [] : one));
  if (found.length === 0) return undefined;
  const inNone = (sort: keyof QueuePatterns) =>
    patterns[sort].filter((pattern) => found.every((one) => one[sort].includes(pattern)));
  return {
    deadLetterQueues: inNone('deadLetterQueues'),
    services: inNone('services'),
    left: inNone('left').filter((pattern) => !all.some((name) => leavesVirtualHost([pattern], name))),
  };
}
