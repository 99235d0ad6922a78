// Looks at a virtual host for its plan, and explains why it cannot.
import { destinationIn } from '../../../config/database.ts';
import { createDestinationPool } from '../../../db/destination/pool.ts';
import { type Pool, relationExists } from '../../../db/pool.ts';
import { explainConnectionError, targetOf } from '../../../doctor/connection-errors.ts';
import { type BrokerConnection, openConnection } from '../../../rabbitmq/connection.ts';
import { countQueues } from '../../../rabbitmq/count-queues.ts';
import { type BrokerSettings, brokerOf } from '../../../rabbitmq/declare.ts';
import { isLavinMq, ManagementError } from '../../../rabbitmq/management.ts';
import { LAVINMQ, remedyForRefusal } from '../../../rabbitmq/management-refusals.ts';
import { findMissingToRead } from '../../../rabbitmq/permissions.ts';
import { HIDDEN_CONSUMER, type Survey, takeSurvey } from '../../../rabbitmq/survey.ts';
import { ConfigurationError, readConfiguration, splitUrls } from '../../../runtime/configuration.ts';
import { createLogger } from '../../../runtime/logger.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import type { ForeignQueue } from '../queue.ts';
import { candidatesIn, unmatchedIn } from './candidates.ts';
import type { Selection } from './matches.ts';
import { createObserver } from './observer.ts';
import { type Plan, planOf, selectAll } from './plan.ts';
import { deskOf } from './selection.ts';
import type { EvidenceOf } from './verdict.ts';

/** One look at a virtual host. */
export interface Look {
  env: NodeJS.ProcessEnv;
  survey: Survey;
  connection: BrokerConnection;
}

/** Rejects with a `ConfigurationError` if the broker or its management API cannot be used. */
export async function withSurvey<T>(
  env: NodeJS.ProcessEnv,
  use: (look: Look, rabbitmq: BrokerSettings) => T | Promise<T>,
): Promise<T> {
  if (!env.RABBITMQ_URL)
    throw new ConfigurationError('Set RABBITMQ_URL, as in amqp://user:password@localhost:5672/staging');
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const target = targetOf(env, 'RABBITMQ_URL', splitUrls(rabbitmq.url)[0] ?? '', 5672);
  // The health check of our own connections binds a queue, and the plan must change nothing.
  const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name: 'desk', isForeign: true }).catch(
    (error: unknown) => {
      throw new ConfigurationError(`RabbitMQ cannot be used: ${explainConnectionError(error, target)}`);
    },
  );
  try {
    const { management } = rabbitmq.replication;
    const survey = await takeSurvey(management).catch((error: unknown) => {
      if (!(error instanceof ManagementError)) throw error;
      const remedy =
        error.status === 401 || error.status === 403
          ? `Run: rabbitmqctl set_user_tags ${target.user || 'guest'} monitoring, adding any tags that it has now`
          : 'Enable the plugin rabbitmq_management, or set RABBITMQ_MANAGEMENT_URL to its address';
      const reason = isLavinMq(connection) ? LAVINMQ : error.message;
      throw new ConfigurationError(
        `Only the management API shows the dead-letter queues, but ${reason}. ${remedyForRefusal(reason) ?? remedy}`,
      );
    });
    return await use({ env, survey, connection }, rabbitmq);
  } finally {
    await connection.close();
  }
}

/** Runs `use` with a pool of one connection. */
export async function withDatabase<T>(url: string, name: string, use: (pool: Pool) => Promise<T>): Promise<T> {
  const logger = createLogger('desk', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
  const pool = createDestinationPool(url, { name, logger, max: 1 });
  return use(pool).finally(() => pool.end());
}

/** Gathers the evidence for one survey. It includes what consumers have stored if the environment names a database that they have used. */
export async function observeOnce(
  subject: Pick<Selection, 'desk' | 'patterns'> & Pick<ForeignQueue, 'url'>,
  { env, survey, connection }: Look,
): Promise<EvidenceOf> {
  const count = async (names: readonly string[]) => (await countQueues(connection, names)).counts;
  const observe = (pool: Pool | undefined) => createObserver({ ...subject, pool, stores: false })(survey, count);
  const url = destinationIn(env);
  if (url === undefined) return observe(undefined);
  return withDatabase(url, 'desk: planning', async (pool) => {
    // Patterns came with this index. A plan needs no database, so it also works while that is unavailable.
    const hasHistory = await relationExists(pool, 'ingestion.messages_dead_by_queue').catch(() => false);
    return observe(hasHistory ? pool : undefined);
  });
}

/** Fills in the consumers that a survey without statistics lacks, because the advice depends on those of every queue. */
async function countConsumers({ survey, connection }: Look): Promise<void> {
  const shared = [...survey.queues.values()].filter(({ isExclusive }) => !isExclusive);
  const { counts } = await countQueues(
    connection,
    shared.map(({ name }) => name),
  );
  for (const queue of shared)
    queue.consumers = Array<string>(counts.get(queue.name)?.consumers ?? 0).fill(HIDDEN_CONSUMER);
}

export const readPlan = (env: NodeJS.ProcessEnv): Promise<Plan & { virtual_host: string }> =>
  withSurvey(env, async (look, rabbitmq) => {
    const { survey, connection } = look;
    if (!survey.hasStatistics) await countConsumers(look);
    const selection = selectAll(deskOf(rabbitmq));
    const evidenceOf = await observeOnce({ ...selection, url: undefined }, look);
    const forbidden = new Set<string>();
    const found = planOf(survey, selection, evidenceOf);
    const takable = [
      ...found.dead_letter_queues.filter((one) => one.obstacle === null || one.needs_answer),
      ...found.error_queues.filter(({ obstacle }) => obstacle === null),
    ];
    for (const { queue } of takable) if ((await findMissingToRead(connection, queue)).length > 0) forbidden.add(queue);
    const plan = planOf(survey, { ...selection, isForbidden: (queue) => forbidden.has(queue) }, evidenceOf);
    return { virtual_host: decodeURIComponent(selection.desk.home), ...plan };
  });

export const findUnmatched = (env: NodeJS.ProcessEnv, patterns: readonly string[]): Promise<string[]> =>
  withSurvey(env, ({ survey }) => unmatchedIn(candidatesIn(survey, patterns), patterns));
