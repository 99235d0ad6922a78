// The checks of another program's queue that `from` and the desk share. They consume no messages and change nothing.
import { lanesOf } from '../messages/lanes.ts';
import { type AnyKind, type Kinds, needsSendOrder } from '../messages/message-kind.ts';
import {
  type BrokerAccess,
  type BrokerConnection,
  onChannel,
  openConnection,
  replyCodeOf,
} from '../rabbitmq/connection.ts';
import { type BrokerSettings, brokerOf } from '../rabbitmq/declare.ts';
import { inspectQueue, NO_COUNTS, surveyorOf, unlessRefused, useBy } from '../rabbitmq/foreign/inspect.ts';
import {
  brokerUrlOf,
  faultOfQueue,
  type ForeignQueue,
  type Purpose,
  queuesOf,
  type ReadQueue,
  readQueueOf,
  virtualHostNameOf,
} from '../rabbitmq/foreign/queue.ts';
import { connectTo } from '../rabbitmq/foreign/reader.ts';
import { describeHazard, type Hazard } from '../rabbitmq/hazards/hazard.ts';
import { bindingHazards, type Reading } from '../rabbitmq/hazards/reading.ts';
import { readQueue } from '../rabbitmq/management.ts';
import { TOPIC } from '../rabbitmq/permissions.ts';
import type { View } from '../rabbitmq/survey.ts';
import { laneQueue, realName } from '../rabbitmq/topology.ts';
import { isRefusedVirtualHost, mayNotEnter } from '../rabbitmq/virtual-hosts.ts';
import { readConfiguration, splitUrls } from '../runtime/configuration.ts';
import { type Target, targetOf } from '../runtime/connection-errors.ts';
import { rabbitmqSettings } from '../runtime/settings.ts';
import { explainConnectionError } from './connection-errors.ts';
import type { PluginChecks } from './doctor.ts';
import type { Report } from './finding.ts';

export interface Checking {
  report: Report;
  kind: AnyKind;
  env: NodeJS.ProcessEnv;
  kinds: Kinds;
  rabbitmq: BrokerSettings;
  /** The checks of one run share their surveys. */
  run: object;
}

/** A check that has connected to the virtual host of its queue. */
export interface Connected extends Checking {
  read: ReadQueue;
  connection: BrokerConnection;
  target: Target;
  user: string;
}

/** Creates one check for each queue with this purpose. It calls `check` unless the queue conflicts with the settings. */
export const checksOfQueues =
  (purpose: Purpose, check: (checking: Checking, queue: ForeignQueue) => Promise<void>): PluginChecks =>
  (env, kinds) =>
    queuesOf(kinds, purpose).map(({ kind, queue }, _, run) => ({
      subject: queue.source,
      needs: ['RABBITMQ_URL', 'RABBITMQ_MANAGEMENT_URL'],
      async run(report) {
        const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
        const fault = faultOfQueue(queue, rabbitmq, kinds);
        if (fault !== undefined) report.problem('config', fault);
        else await check({ report, kind, env, kinds, rabbitmq, run }, queue);
      },
    }));

/** Connects to the virtual host of the kind's queue and calls `check`, or reports why that fails. */
export async function whileConnected(
  checking: Checking,
  check: (connected: Connected) => Promise<void>,
): Promise<void> {
  const { report, kind, env, kinds, rabbitmq } = checking;
  const read = readQueueOf(kinds, kind, rabbitmq);
  const { queue } = read;
  const url = brokerUrlOf(queue, rabbitmq);
  const setting = queue.url === undefined ? 'RABBITMQ_URL' : 'its url in the config';
  const target = targetOf(queue.url === undefined ? env : { [setting]: url }, setting, splitUrls(url)[0] ?? '', 5672);
  const connection = await connectTo(queue, rabbitmq, 'doctor').catch((error: unknown) =>
    // One of several virtual hosts may be closed to us on purpose.
    queue.virtualHosts && isRefusedVirtualHost(error)
      ? report.warning('connection', mayNotEnter(virtualHostNameOf(queue, rabbitmq)))
      : report.problem('connection', explainConnectionError(error, target)),
  );
  if (!connection) return;
  await check({ ...checking, read, connection, target, user: target.user || 'guest' }).finally(() =>
    connection.close(),
  );
}

/** Reports the permissions that our user lacks for a named queue. Returns true if it lacks none. */
export function reportPermissions(
  { report, read: { queue }, connection, target, user }: Connected,
  missing: readonly string[],
): boolean {
  const name = realName(connection, queue.name);
  if (missing.length > 0) {
    const command = missing.every((one) => one.startsWith(TOPIC)) ? 'set_topic_permissions' : 'set_permissions';
    const advice = `add them to its current patterns, and set all of these with rabbitmqctl ${command} -p ${target.name || '/'} ${user}`;
    report.problem('permissions', `user ${user} lacks permissions (${missing.join(', ')}): ${advice}`);
    return false;
  }
  report.ok('permissions', `user ${user} may ${queue.binding ? 'declare, bind and read' : 'read'} queue ${name}`);
  return true;
}

/** Checks that a named queue exists, and reports its hazards. `readersIn` describes its other readers. */
export async function checkNamedQueue(
  connected: Connected,
  readersIn?: (view: View) => Reading['readers'],
): Promise<void> {
  const { report, kind, kinds, rabbitmq, run, read, connection, target } = connected;
  const { queue } = read;
  const name = realName(connection, queue.name);
  if (queue.binding) await checkExchange(report, connection, queue.binding.exchange, target);
  const view = await surveyorOf(run, queue, rabbitmq).read();
  // For an ordered kind, at most one of our consumers subscribes.
  const own =
    view.survey || queue.isBrokerless ? undefined : await countOwnConsumers(rabbitmq, lanesOf(kinds).of(kind.name));
  const use = { ...useBy(read, readersIn?.(view)), ownConsumers: own && needsSendOrder(kind) ? 1 : own };
  const found = await inspectQueue(connection, queue, view, use).catch(unlessMissing);
  const hazards = found?.hazards ?? (queue.binding ? bindingHazards(view, queue.binding.exchange) : []);
  for (const one of hazards) report[statusOf(one)](one.topic ?? 'queue', describeHazard(one));
  if (hazards.some(({ verdict }) => verdict === 'refuse')) return;
  if (found?.counts) report.ok('queue', `queue ${name} exists, and has ${found.counts.ready} messages ready`);
  else if (found)
    report[needsSendOrder(kind) ? 'problem' : 'warning']('queue', `queue ${name} exists, but ${NO_COUNTS}`);
  else if (queue.binding) report.ok('queue', `no consumer has declared queue ${name} yet; they do so when they start`);
  else report.problem('queue', `queue ${name} ${isMissing(target)}`);
}

const statusOf = ({ verdict, topic }: Hazard) =>
  verdict === 'refuse' ? 'problem' : topic === 'management' ? 'skipped' : 'warning';

const isMissing = ({ name }: Target): string =>
  `does not exist in virtual host "${name || '/'}": correct its name or url in the config, or start the program that declares it`;

function unlessMissing(error: unknown): undefined {
  if (replyCodeOf(error) !== 404) throw error;
  return undefined;
}

async function checkExchange(
  report: Report,
  connection: BrokerConnection,
  name: string,
  target: Target,
): Promise<void> {
  const exists = await onChannel(connection, (channel) => channel.checkExchange(name).then(() => true))
    .catch(unlessRefused)
    .catch(unlessMissing);
  // Skip the check if access is refused. Consumers will report a missing exchange when they bind their queue.
  if (exists === 'refused') return;
  if (exists) report.ok('exchange', `exchange ${name} exists`);
  else report.problem('exchange', `exchange ${name} ${isMissing(target)}`);
}

/** Estimates how many of an external queue's consumers are ours by counting the lane's consumers, since the same processes read both. */
async function countOwnConsumers(rabbitmq: BrokerAccess, lane: string): Promise<number> {
  const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name: 'doctor' });
  const reading = readQueue(connection, laneQueue(lane)).finally(() => connection.close());
  return (await reading.catch(unlessMissing))?.consumers ?? 0;
}
