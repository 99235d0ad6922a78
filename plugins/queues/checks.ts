// `doctor` checks for other programs' queues. They consume no messages and change nothing.
import pLimit from 'p-limit';
import { explainConnectionError } from '../../doctor/connection-errors.ts';
import { type Target, targetOf } from '../../runtime/connection-errors.ts';
import type { PluginChecks } from '../../doctor/doctor.ts';
import type { Report } from '../../doctor/finding.ts';
import { type AnyKind, type Kinds, needsSendOrder } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import {
  type BrokerAccess,
  type BrokerConnection,
  onChannel,
  openConnection,
  replyCodeOf,
} from '../../rabbitmq/connection.ts';
import { type BrokerSettings, brokerOf } from '../../rabbitmq/declare.ts';
import { describeHazard, type Hazard } from '../../rabbitmq/hazards/hazard.ts';
import { bindingHazards } from '../../rabbitmq/hazards/reading.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { deskMarkerOf } from '../../rabbitmq/markers.ts';
import { findMissingToRead, findMissingToRoute, mayPublish, TOPIC } from '../../rabbitmq/permissions.ts';
import { laneQueue, realName } from '../../rabbitmq/topology.ts';
import {
  isRefusedVirtualHost,
  listVirtualHosts,
  matchesNoVirtualHost,
  mayNotEnter,
  unmatchedAmong,
} from '../../rabbitmq/virtual-hosts.ts';
import { inTime } from '../../runtime/abort.ts';
import { readConfiguration, splitUrls } from '../../runtime/configuration.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { redriveExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import {
  inspectQueue,
  managementOfQueue,
  NO_COUNTS,
  surveyorOf,
  unlessRefused,
  useBy,
} from '../../rabbitmq/foreign/inspect.ts';
import { candidatesIn, unmatchedIn } from '../../desk/plan/candidates.ts';
import type { Look } from '../../desk/plan/look.ts';
import { matchesNothing, needsManagement, type Selection } from '../../desk/plan/matches.ts';
import { observeOnce } from '../../desk/plan/read.ts';
import { matchesOfKind, readersOf, selectionOf } from '../../desk/plan/selection.ts';
import {
  brokerUrlOf,
  faultOfQueue,
  type ForeignQueue,
  kindIn,
  queuesOf,
  type ReadQueue,
  readQueueOf,
  virtualHostNameOf,
} from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';

/** The test publish timeout, in milliseconds. During a resource alarm, the broker stops responding to connections that publish. */
const PUBLISH_TIMEOUT = 3_000;

const HOSTS_AT_ONCE = 4;

export const checksOfQueues: PluginChecks = (env, kinds) =>
  queuesOf(kinds).map(({ kind, queue }, _, run) => ({
    subject: queue.source,
    needs: ['RABBITMQ_URL', 'RABBITMQ_MANAGEMENT_URL'],
    async run(report) {
      const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
      const fault = faultOfQueue(queue, rabbitmq, kinds);
      if (fault !== undefined) report.problem('config', fault);
      else if (queue.virtualHosts) await checkVirtualHosts(report, kind, queue, { env, kinds, rabbitmq, run });
      else await checkQueue(report, kind, { env, kinds, rabbitmq, run });
    },
  }));

interface Checking {
  env: NodeJS.ProcessEnv;
  kinds: Kinds;
  rabbitmq: BrokerSettings;
  /** The checks of one run share their surveys. */
  run: object;
}

async function checkVirtualHosts(
  report: Report,
  base: AnyKind,
  queue: ForeignQueue,
  checking: Checking,
): Promise<void> {
  const { kinds, rabbitmq } = checking;
  const { virtualHosts: patterns = [] } = queue;
  const names = await listVirtualHosts(managementOfQueue(queue, rabbitmq), patterns).catch((error: unknown) =>
    report.problem('management', needsManagement(reasonOf(error))),
  );
  if (!names) return;
  for (const pattern of unmatchedAmong(patterns, names)) report.warning('virtual host', matchesNoVirtualHost(pattern));
  await pLimit(HOSTS_AT_ONCE).map(names, (name) => {
    const about = (status: keyof Report) => (check: string, message: string) =>
      report[status](check, `virtual host ${name}: ${message}`);
    const own = { ok: about('ok'), warning: about('warning'), problem: about('problem'), skipped: about('skipped') };
    return checkQueue(own, kindIn(kinds, base, name, rabbitmq), checking);
  });
}

async function checkQueue(report: Report, kind: AnyKind, { env, kinds, rabbitmq, run }: Checking): Promise<void> {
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
  try {
    if (queue.patterns) {
      const { survey, error } = await surveyorOf(run, queue, rabbitmq).read();
      if (!survey) report.problem('management', needsManagement(error));
      else await reportMatches(report, read, selectionOf(read, rabbitmq), { env, survey, connection }, target);
      return;
    }
    const name = realName(connection, queue.name);
    const user = target.user || 'guest';
    const missing = await findMissingToRead(connection, name, queue.binding);
    if (kind.sendsBack && (await inTime(mayPublish(connection, ''), responseTimeout(PUBLISH_TIMEOUT))) === false)
      missing.push('write exchange amq.default, to send dead letters back');
    if (missing.length > 0) {
      const command = missing.every((one) => one.startsWith(TOPIC)) ? 'set_topic_permissions' : 'set_permissions';
      const advice = `add them to its current patterns, and set all of these with rabbitmqctl ${command} -p ${target.name || '/'} ${user}`;
      report.problem('permissions', `user ${user} lacks permissions (${missing.join(', ')}): ${advice}`);
      return;
    }
    report.ok('permissions', `user ${user} may ${queue.binding ? 'declare, bind and read' : 'read'} queue ${name}`);
    if (kind.sendsBack && (await findMissingToRoute(connection, redriveExchangeOf(name, '').name)).length > 0)
      report.warning(
        'redrive',
        `user ${user} cannot send back dead letters whose exchange also leads to other queues: give it all three permissions on ` +
          'names that contain ingestion-redrive. The dry run of a redrive says what else it needs',
      );
    if (queue.binding) await checkExchange(report, connection, queue.binding.exchange, target);
    const view = await surveyorOf(run, queue, rabbitmq).read();
    // For an ordered kind, at most one of our consumers subscribes.
    const own =
      view.survey || queue.isBrokerless ? undefined : await countOwnConsumers(rabbitmq, lanesOf(kinds).of(kind.name));
    const use = {
      ...useBy(read, readersOf(read, rabbitmq, view)),
      ownConsumers: own && needsSendOrder(kind) ? 1 : own,
    };
    const found = await inspectQueue(connection, queue, view, use).catch(unlessMissing);
    const hazards = found?.hazards ?? (queue.binding ? bindingHazards(view, queue.binding.exchange) : []);
    for (const one of hazards) report[statusOf(one)](one.topic ?? 'queue', describeHazard(one));
    if (hazards.some(({ verdict }) => verdict === 'refuse')) return;
    if (found?.counts) report.ok('queue', `queue ${name} exists, and has ${found.counts.ready} messages ready`);
    else if (found)
      report[needsSendOrder(kind) ? 'problem' : 'warning']('queue', `queue ${name} exists, but ${NO_COUNTS}`);
    else if (queue.binding)
      report.ok('queue', `no consumer has declared queue ${name} yet; they do so when they start`);
    else report.problem('queue', `queue ${name} ${isMissing(target)}`);
  } finally {
    await connection.close();
  }
}

async function reportMatches(
  report: Report,
  read: ReadQueue,
  selection: Selection,
  look: Pick<Look, 'env' | 'survey' | 'connection'>,
  target: Target,
): Promise<void> {
  const { survey, connection } = look;
  const { patterns = [], virtualHosts } = read.queue;
  const evidenceOf = await observeOnce({ ...selection, place: read.queue }, look);
  const matches = matchesOfKind(read, survey, selection, evidenceOf);
  // A pattern need not match in each of several virtual hosts.
  for (const pattern of virtualHosts ? [] : unmatchedIn(candidatesIn(survey, patterns), patterns))
    report.warning('queue', matchesNothing(pattern));
  for (const { queue, obstacle, hazards } of matches)
    if (obstacle) report.warning('queue', `we leave ${queue.name} alone: ${describeHazard(obstacle)}`);
    else for (const one of hazards) report.warning('queue', describeHazard(one));
  const taken = matches.filter(({ obstacle }) => !obstacle);
  report.ok('queue', `we can take ${taken.length} dead-letter queues`);
  if (taken.length === 0) return;

  const [toRead, toRoute]: [string[], string[]] = [[], []];
  for (const { queue } of taken) toRead.push(...(await findMissingToRead(connection, queue.name)));
  if ((await inTime(mayPublish(connection, ''), responseTimeout(PUBLISH_TIMEOUT))) === false)
    toRead.push('write exchange amq.default');
  for (const name of [deskMarkerOf(connection.prefix, 'ID'), redriveExchangeOf('QUEUE', 'EXCHANGE').name])
    toRoute.push(...(await findMissingToRoute(connection, name)));
  const user = target.user || 'guest';
  const missing = [...toRead, ...toRoute];
  if (missing.length === 0) report.ok('permissions', `user ${user} may read these queues, and declare our exchanges`);
  else
    report[toRead.length > 0 ? 'problem' : 'warning'](
      'permissions',
      `user ${user} lacks permissions (${missing.join(', ')}): "order-ingestion desk" prints those that it needs`,
    );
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
