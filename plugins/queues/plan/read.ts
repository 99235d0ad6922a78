// Looks at a virtual host for its plan, and explains why it cannot.
import { explainConnectionError, targetOf } from '../../../doctor/connection-errors.ts';
import { type BrokerConnection, openConnection } from '../../../rabbitmq/connection.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { ManagementError } from '../../../rabbitmq/management.ts';
import { findMissingToRead } from '../../../rabbitmq/permissions.ts';
import { type Survey, takeSurvey } from '../../../rabbitmq/survey.ts';
import { ConfigurationError, readConfiguration, splitUrls } from '../../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { candidatesIn, unmatchedIn } from './matches.ts';
import { type Circumstances, type Plan, planOf } from './plan.ts';

/** Rejects with a `ConfigurationError` if the broker or its management API cannot be used. */
export async function withSurvey<T>(
  env: NodeJS.ProcessEnv,
  use: (survey: Survey, connection: BrokerConnection, vhost: string) => T | Promise<T>,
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
      throw new ConfigurationError(
        `Only the management API shows the dead-letter queues, but ${error.message}. ${remedy}`,
      );
    });
    return await use(survey, connection, decodeURIComponent(management.vhost));
  } finally {
    await connection.close();
  }
}

export const readPlan = (env: NodeJS.ProcessEnv, known: Circumstances = {}): Promise<Plan & { virtual_host: string }> =>
  withSurvey(env, async (survey, connection, vhost) => {
    const forbidden = new Set<string>();
    for (const { queue, obstacle } of planOf(survey, known).dead_letter_queues)
      if (obstacle === null && (await findMissingToRead(connection, queue)).length > 0) forbidden.add(queue);
    const plan = planOf(survey, { ...known, isForbidden: (queue) => forbidden.has(queue) });
    return { virtual_host: vhost, ...plan };
  });

export const findUnmatched = (env: NodeJS.ProcessEnv, patterns: readonly string[]): Promise<string[]> =>
  withSurvey(env, (survey) => unmatchedIn(candidatesIn(survey, patterns), patterns));
