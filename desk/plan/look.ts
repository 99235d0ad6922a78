// Connects a command to a virtual host and surveys it, or explains why that fails.
import { createDestinationPool } from '../../db/destination/pool.ts';
import type { Pool } from '../../db/pool.ts';
import { explainBrokerError } from '../../rabbitmq/connection-errors.ts';
import { targetOf } from '../../runtime/connection-errors.ts';
import { type BrokerConnection, openConnection, userOf } from '../../rabbitmq/connection.ts';
import { type BrokerSettings, brokerOf } from '../../rabbitmq/declare.ts';
import { remedyForManagement } from '../../rabbitmq/hazards/hazard.ts';
import { isLavinMq, ManagementError } from '../../rabbitmq/management.ts';
import { LAVINMQ, remedyForRefusal } from '../../rabbitmq/management-refusals.ts';
import { type Survey, takeSurvey } from '../../rabbitmq/survey.ts';
import {
  isRefusedVirtualHost,
  leavesVirtualHost,
  listVirtualHosts,
  matchesNoVirtualHost,
  matchesVirtualHost,
  mayNotEnter,
  unmatchedAmong,
} from '../../rabbitmq/virtual-hosts.ts';
import { ConfigurationError, readConfiguration, splitUrls } from '../../runtime/configuration.ts';
import { createLogger } from '../../runtime/logger.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { loginIn } from '../../runtime/url-login.ts';
import { managementOfQueue } from '../../rabbitmq/foreign/inspect.ts';
import { brokerUrlOf, type Place, virtualHostNameOf } from '../../rabbitmq/foreign/queue.ts';

/** A connection to a virtual host, and a survey of it. */
export interface Look {
  env: NodeJS.ProcessEnv;
  rabbitmq: BrokerSettings;
  /** The decoded name of the virtual host. */
  virtualHost: string;
  place: Place;
  survey: Survey;
  connection: BrokerConnection;
}

/** Throws a `ConfigurationError` if the settings are missing or invalid. */
export function brokerIn(env: NodeJS.ProcessEnv): BrokerSettings {
  if (!env.RABBITMQ_URL)
    throw new ConfigurationError('Set RABBITMQ_URL, as in amqp://user:password@localhost:5672/staging');
  return brokerOf(readConfiguration(rabbitmqSettings, env));
}

export const homeOf = (rabbitmq: BrokerSettings): string => virtualHostNameOf({ url: undefined }, rabbitmq);

/** Throws a `ConfigurationError` with the remedy for a `ManagementError`. */
function explainManagement(
  error: unknown,
  env: NodeJS.ProcessEnv,
  subject: string,
  connection?: BrokerConnection,
): never {
  if (!(error instanceof ManagementError)) throw error;
  const [given] = splitUrls(env.RABBITMQ_MANAGEMENT_URL ?? '');
  const user = (given && loginIn(new URL(given))?.[0]) || userOf(env.RABBITMQ_URL ?? '');
  const reason = connection && isLavinMq(connection) ? LAVINMQ : error.message;
  const remedy =
    error.status === 401 || error.status === 403
      ? `Run: rabbitmqctl set_user_tags ${user} monitoring, adding any tags that it has now`
      : remedyForManagement(reason);
  throw new ConfigurationError(
    `Only the management API shows ${subject}, but ${reason}. ${remedyForRefusal(reason) ?? remedy}`,
  );
}

/** Lists the virtual hosts that match. Rejects with a `ConfigurationError` if the management API cannot be used. */
export async function chooseVirtualHosts(
  env: NodeJS.ProcessEnv,
  patterns: readonly string[],
  { mustMatch = false, leave }: { mustMatch?: boolean; leave?: readonly string[] | undefined } = {},
) {
  const names = await listVirtualHosts(brokerIn(env).replication.management, patterns, leave).catch((error: unknown) =>
    explainManagement(error, env, 'the virtual hosts'),
  );
  const [unmatched] = unmatchedAmong(patterns, names);
  if (mustMatch && unmatched !== undefined) throw new ConfigurationError(`--vhost: ${matchesNoVirtualHost(unmatched)}`);
  return names;
}

/** Without a `name`, this looks at the virtual host of the URL. Rejects with a `ConfigurationError` if it or the management API cannot be used. */
export async function withSurvey<T>(
  env: NodeJS.ProcessEnv,
  name: string | undefined,
  use: (look: Look) => T | Promise<T>,
): Promise<T> {
  const rabbitmq = brokerIn(env);
  const virtualHost = name ?? homeOf(rabbitmq);
  const place = { url: undefined, virtualHost: virtualHost === homeOf(rabbitmq) ? undefined : virtualHost };
  const url = brokerUrlOf(place, rabbitmq);
  const target = targetOf(env, 'RABBITMQ_URL', splitUrls(url)[0] ?? '', 5672);
  // We connect as a guest, because the health check of our other connections binds a queue, and a survey must change nothing.
  const connection = await openConnection(url, { ...rabbitmq, name: 'desk', isForeign: true }).catch(
    (error: unknown) => {
      if (name !== undefined && isRefusedVirtualHost(error)) throw new ConfigurationError(mayNotEnter(name));
      throw new ConfigurationError(`RabbitMQ cannot be used: ${explainBrokerError(error, target)}`);
    },
  );
  try {
    const survey = await takeSurvey(managementOfQueue(place, rabbitmq)).catch((error: unknown) =>
      explainManagement(error, env, 'the dead-letter queues', connection),
    );
    return await use({ env, rabbitmq, virtualHost, place, survey, connection });
  } finally {
    await connection.close();
  }
}

/** Whether the patterns include the virtual host of the URL, and we can use it. */
export async function canEnterHome(
  env: NodeJS.ProcessEnv,
  patterns: readonly string[],
  leave: readonly string[] = [],
): Promise<boolean> {
  const home = homeOf(brokerIn(env));
  if (!matchesVirtualHost(patterns, home) || leavesVirtualHost(leave, home)) return false;
  return withSurvey(env, undefined, () => true).catch((error: unknown) => {
    if (!(error instanceof ConfigurationError)) throw error;
    return false;
  });
}

/** Runs `use` with a pool of one connection. */
export async function withDatabase<T>(url: string, name: string, use: (pool: Pool) => Promise<T>): Promise<T> {
  const logger = createLogger('desk', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
  const pool = createDestinationPool(url, { name, logger, max: 1 });
  return use(pool).finally(() => pool.end());
}
