import { type ConsumerConfiguration, longestInFlight } from '../consumer/configuration.ts';
import { type Lanes, PRIMARY_LANE } from '../messages/lanes.ts';
import { type BrokerConnection, openConnection } from '../rabbitmq/connection.ts';
import { adviseOnTimeout } from '../rabbitmq/consumer-timeout.ts';
import {
  compareTopology,
  explainDifference,
  findMissingMembers,
  knowsDelayedExchange,
  requireNodes,
} from '../rabbitmq/declare.ts';
import { ManagementError, readQueue } from '../rabbitmq/management.ts';
import { remedyForRefusal } from '../rabbitmq/management-refusals.ts';
import { findMissingPermissions, mayPublish } from '../rabbitmq/permissions.ts';
import { createPublisher, PROBE } from '../rabbitmq/publisher.ts';
import { takeSurvey } from '../rabbitmq/survey.ts';
import { chooseRetryTransport, RetryTransportUnavailableError } from '../rabbitmq/tickets.ts';
import {
  consumerTopology,
  intakeQueue,
  intakeTopology,
  kafkaRelayTopology,
  laneQueue,
  PRIMARY_QUEUE,
  realName,
  sourceTopology,
  type Topology,
  withIntake,
} from '../rabbitmq/topology.ts';
import { splitUrls } from '../runtime/configuration.ts';
import { reasonOf } from '../runtime/errors.ts';
import { isOlderVersion } from '../runtime/versions.ts';
import { allowPrefix, explainConnectionError } from './connection-errors.ts';
import { allowVirtualHost, type Target, targetOf } from '../runtime/connection-errors.ts';
import type { Report } from './finding.ts';
import { checkPolicies } from './policies.ts';

/** The first RabbitMQ version whose quorum queues support message TTLs and at-least-once dead lettering. */
const OLDEST = '3.10';

/** How long to wait for the broker to confirm each probe message, in milliseconds. */
const ALARM_TIMEOUT = 8_000;

type Settings = Pick<ConsumerConfiguration, 'rabbitmq' | 'retryTransport' | 'handlerTimeout' | 'outageHold'> & {
  delays: readonly number[];
  lanes: Lanes;
  usesKafka: boolean;
  hasConfig: boolean;
  /** True when checking a source's settings. A source's broker user only needs permission to publish. */
  isSource: boolean;
};

export async function checkRabbitmq(report: Report, env: NodeJS.ProcessEnv, settings: Settings): Promise<void> {
  const { url, heartbeat, prefix, replication } = settings.rabbitmq;
  const nodes = splitUrls(url).map((node) => ({ node, target: targetOf(env, 'RABBITMQ_URL', node, 5672) }));
  let blocked: string | undefined;
  const connecting = nodes.map(async ({ node, target }) => {
    const connection = await openConnection(node, {
      ...{ heartbeat, prefix, name: 'doctor' },
      onBlocked: (reason) => (blocked = reason),
    }).catch((error: unknown) => report.problem('connection', explainConnectionError(error, target)));
    return connection ? { connection, target } : [];
  });
  const open = (await Promise.all(connecting)).flat();
  try {
    for (const { connection, target } of open) checkVersion(report, connection, target);
    const [first] = open;
    if (first === undefined) return;
    const { connection, target } = first;
    if (!settings.hasConfig) {
      report.skipped('queues', 'not checked, because the config must be corrected first');
      return;
    }
    if (settings.isSource && (await onlyPublishes(connection))) {
      report.ok(
        'permissions',
        `the user may publish; SOURCE_USERS of the consumers has to contain ${target.user || 'guest'}`,
      );
      return;
    }
    const required = await checkTransport(report, connection, settings);
    const hasManagement = await checkManagement(report, env, settings);
    let topology = required;
    if (await checkPermissions(report, connection, required, target)) {
      topology = await withSharedIntake(report, connection, required, { ...settings, target });
      await checkTopology(report, connection, required);
      await checkBacklog(report, connection, settings);
    }
    if (hasManagement) await checkWithManagement(report, connection, topology, settings);
    await checkPolicies(report, { ...topology, prefix }, hasManagement ? replication.management : undefined);
    await checkAlarm(report, connection, target, () => blocked);
  } finally {
    await Promise.all(open.map(({ connection }) => connection.close()));
  }
}

const onlyPublishes = async (connection: BrokerConnection): Promise<boolean> =>
  (await findMissingPermissions(connection, sourceTopology(connection))).length > 0 && mayPublish(connection);

function checkVersion(report: Report, { version }: BrokerConnection, { address, user }: Target): void {
  report.ok('connection', `${address} accepts user ${user || 'guest'}`);
  if (isOlderVersion(version, OLDEST))
    report.problem('version', `version ${version} is too old: upgrade it to ${OLDEST} or later`);
  else report.ok('version', `version ${version} is supported`);
}

/** Checks that the broker supports the configured way of delaying retries. Resolves with all exchanges and queues that our processes need. */
async function checkTransport(
  report: Report,
  connection: BrokerConnection,
  { rabbitmq, retryTransport, delays, lanes, usesKafka }: Settings,
): Promise<Topology> {
  const { url, version } = connection;
  const offersDelayedExchange = await knowsDelayedExchange({ ...rabbitmq, url });
  let ttlDelays: readonly number[] = [];
  try {
    const transport = chooseRetryTransport(retryTransport, delays, { offersDelayedExchange, version });
    ttlDelays = transport.ttlDelays;
    const how = transport.name === 'plugin' ? 'in the delayed-message exchange' : 'in a queue for each delay';
    report.ok('retries', `messages wait ${how} until they are retried (transport ${transport.name})`);
  } catch (error) {
    if (!(error instanceof RetryTransportUnavailableError)) throw error;
    report.problem('retries', error.message);
  }
  const retry = { ttlDelays, delayedExchange: offersDelayedExchange };
  const topology = withIntake(
    consumerTopology(connection, retry, [...lanes.all.keys()]),
    intakeTopology(connection, lanes),
  );
  if (!usesKafka) return topology;
  const relay = kafkaRelayTopology(connection);
  return { ...topology, queues: [...topology.queues, ...relay.queues] };
}

const allow = ({ user, name }: Target, { prefix }: BrokerConnection): string =>
  prefix === '' ? allowVirtualHost(user, name) : allowPrefix(user, name, prefix);

async function checkPermissions(
  report: Report,
  connection: BrokerConnection,
  topology: Topology,
  target: Target,
): Promise<boolean> {
  const missing = await findMissingPermissions(connection, topology);
  if (missing.length === 0) report.ok('permissions', 'the user may use all exchanges and queues');
  else {
    const more = missing.length > 3 ? ` and ${missing.length - 3} more` : '';
    report.problem(
      'permissions',
      `user ${target.user || 'guest'} lacks permissions (${missing.slice(0, 3).join(', ')}${more}): run ${allow(target, connection)}`,
    );
  }
  return missing.length === 0;
}

/** Adds the `primary` lane's intake queue to the topology if the user has access. The queue is optional unless that lane is ordered. */
async function withSharedIntake(
  report: Report,
  connection: BrokerConnection,
  topology: Topology,
  { lanes, target }: Settings & { target: Target },
): Promise<Topology> {
  if (lanes.orderedIn(PRIMARY_LANE).length > 0) return topology;
  const shared = intakeTopology(connection, lanes, [PRIMARY_LANE]);
  const missing = await findMissingPermissions(connection, shared);
  if (missing.length === 0) return withIntake(topology, shared);
  report.warning(
    'permissions',
    `messages cannot be scheduled or canceled through the broker, because user ${target.user || 'guest'} lacks permissions (${missing.join(', ')}): ` +
      `run ${allow(target, connection)}`,
  );
  return topology;
}

async function checkTopology(report: Report, connection: BrokerConnection, topology: Topology): Promise<void> {
  const parts = await compareTopology(connection, topology);
  const different = parts.filter(({ difference }) => difference !== undefined);
  for (const { name, difference = '' } of different)
    report.warning(
      'queues',
      `${explainDifference(name)}. The difference: ${difference.replace(/^.*PRECONDITION_FAILED - /, '').replace(/"$/, '')}`,
    );
  const isFirstStart = parts.some(
    ({ name, isMissing }) => isMissing && name === `queue ${realName(connection, PRIMARY_QUEUE)}`,
  );
  const taken = parts.filter(({ isMissing, difference }) => isFirstStart && !isMissing && difference === undefined);
  if (taken.length > 0)
    report.warning(
      'queues',
      `no process has declared our queues yet, but these names exist: ${taken.map(({ name }) => name).join(', ')}. If they belong to ` +
        'another program, set RABBITMQ_PREFIX before the first start. Otherwise, both programs would get the messages of the other',
    );
  if (different.length + taken.length > 0) return;
  const missing = parts.filter(({ isMissing }) => isMissing).map(({ name }) => name);
  if (missing.length === 0) report.ok('queues', 'all exchanges and queues are as they should be');
  else {
    const which = missing.length === parts.length ? 'any exchange or queue' : missing.join(', ');
    report.ok('queues', `no process has declared ${which} yet; they do so when they start`);
  }
}

async function checkBacklog(report: Report, connection: BrokerConnection, { lanes }: Settings): Promise<void> {
  const names = [...lanes.all.keys()].flatMap((name) =>
    lanes.orderedIn(name).length > 0 || name === PRIMARY_LANE
      ? [laneQueue(name), intakeQueue(name)]
      : [laneQueue(name)],
  );
  for (const name of names) {
    const queue = await readQueue(connection, name).catch(() => undefined);
    if (queue && queue.ready > 0 && queue.consumers === 0)
      report.warning(
        'consumers',
        `no consumer is connected, and deliveries wait in ${realName(connection, name)} (${queue.ready}): start one with order-ingestion consumer, and the same RABBITMQ_PREFIX`,
      );
  }
}

/** Resolves with false if the management API is unusable. */
async function checkManagement(report: Report, env: NodeJS.ProcessEnv, { rabbitmq }: Settings): Promise<boolean> {
  const { members, management } = rabbitmq.replication;
  const setting = env.RABBITMQ_MANAGEMENT_URL ? 'RABBITMQ_MANAGEMENT_URL' : 'RABBITMQ_URL';
  const [address = ''] = management.addresses;
  const need = members > 1 ? 'QUEUE_MEMBERS needs it' : 'without it, the balance stays incomplete';
  const complain = members > 1 ? report.problem : report.warning;
  try {
    const { name, tags } = (await management.get('/whoami')) as { name: string; tags: string | string[] };
    const has = new Set(Array.isArray(tags) ? tags : tags.split(','));
    const mayListNodes = has.has('monitoring') || has.has('administrator');
    if (!mayListNodes && members > 1) {
      complain(
        'management',
        `user ${name} may not list the nodes of the cluster, which QUEUE_MEMBERS needs: run rabbitmqctl set_user_tags ${name} monitoring`,
      );
      return false;
    }
    report.ok('management', `the management API at ${address} accepts user ${name}`);
    return true;
  } catch (error) {
    if (!(error instanceof ManagementError)) throw error;
    const target = targetOf({ [setting]: 'set' }, setting, address, 15672);
    const users = [env.RABBITMQ_MANAGEMENT_URL, env.RABBITMQ_URL].map(
      (url) => targetOf(env, setting, url ?? '', 0).user,
    );
    const user = users.find((name) => name !== '') ?? 'guest';
    const remedy = remedyForRefusal(error.message);
    const reason = remedy
      ? `management API: ${error.message}. ${remedy}`
      : error.status === 401
        ? `the management API at ${address} refuses user ${user}: run rabbitmqctl set_user_tags ${user} monitoring, unless the password in ${setting} is wrong`
        : `management API: ${explainConnectionError(error, target)}`;
    complain('management', `${reason} (${need})`);
    return false;
  }
}

async function checkWithManagement(
  report: Report,
  { major }: BrokerConnection,
  topology: Topology,
  settings: Settings,
): Promise<void> {
  const { replication } = settings.rabbitmq;
  const { queues: names } = await takeSurvey(replication.management);
  const primary = realName(settings.rabbitmq, PRIMARY_QUEUE);
  // On RabbitMQ 4 and later, the consumer timeout is a queue argument, so there is nothing to check until the queue exists.
  const advice =
    names.has(primary) || major < 4
      ? await adviseOnTimeout(replication.management, primary, longestInFlight(settings))
      : undefined;
  if (advice === undefined) report.ok('consumer_timeout', 'handlers may take as long as HANDLER_TIMEOUT allows');
  else report.warning('consumer_timeout', advice);

  if (replication.members === 1) return;
  const queues = topology.queues.map(({ name }) => name);
  const declared = queues.filter((name) => names.has(name));
  const lacking = await findMissingMembers(declared, replication);
  for (const { advice } of lacking) report.warning('members', advice);
  const missing = queues.find((name) => !names.has(name));
  try {
    if (missing !== undefined) await requireNodes(missing, replication);
    if (lacking.length === 0) report.ok('members', `every queue has ${replication.members} members`);
  } catch (error) {
    report.problem('members', reasonOf(error));
  }
}

/** Checks for memory and disk alarms. Must run last, because the broker blocks any connection that publishes during an alarm. */
async function checkAlarm(
  report: Report,
  connection: BrokerConnection,
  target: Target,
  reasonOfBlock: () => string | undefined,
): Promise<void> {
  const publisher = await createPublisher(connection);
  try {
    // Send two probes. During an alarm, the first causes the broker to block the connection, and the second goes unconfirmed.
    for (const probe of [PROBE, PROBE]) await publisher.publishAll([probe], ALARM_TIMEOUT);
    report.ok('alarms', 'the broker accepts messages');
  } catch (error) {
    const reason = reasonOfBlock() ?? reasonOf(error);
    if (reason.includes('ACCESS_REFUSED')) {
      report.problem(
        'permissions',
        `the user may not publish to the default exchange: run ${allow(target, connection)}`,
      );
      return;
    }
    report.problem(
      'alarms',
      `${reason}: free memory or disk space on its machine, or give it more. rabbitmq-diagnostics alarms shows the limits`,
    );
  }
}
