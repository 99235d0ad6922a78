// `doctor` checks for other programs' queues. They consume no messages and change nothing.
import { explainConnectionError, type Target, targetOf } from '../../doctor/connection-errors.ts';
import type { PluginChecks } from '../../doctor/doctor.ts';
import type { Report } from '../../doctor/finding.ts';
import { type Kinds, needsSendOrder } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import {
  type BrokerAccess,
  type BrokerConnection,
  onChannel,
  openConnection,
  replyCodeOf,
} from '../../rabbitmq/connection.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { describeHazard, type Hazard } from '../../rabbitmq/hazards/hazard.ts';
import { bindingHazards } from '../../rabbitmq/hazards/reading.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { findMissingToRead, findMissingToRoute, mayPublish, TOPIC } from '../../rabbitmq/permissions.ts';
import { laneQueue, realName } from '../../rabbitmq/topology.ts';
import { inTime } from '../../runtime/abort.ts';
import { readConfiguration, splitUrls } from '../../runtime/configuration.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { redriveExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import { inspectQueue, NO_COUNTS, surveyorOf, unlessRefused, useBy } from './inspect.ts';
import { candidatesIn, unmatchedIn } from './plan/candidates.ts';
import { matchesNothing, needsManagement, type Selection } from './plan/matches.ts';
import { type Look, observeOnce } from './plan/read.ts';
import { matchesOfKind, readersOf, selectionOf } from './plan/selection.ts';
import { brokerUrlOf, faultOfQueue, queuesOf, type ReadQueue } from './queue.ts';
import { connectTo } from './reader.ts';

/** The test publish timeout, in milliseconds. During a resource alarm, the broker stops responding to connections that publish. */
const PUBLISH_TIMEOUT = 3_000;

export const checksOfQueues: PluginChecks = (env, kinds) =>
  queuesOf(kinds).map((one, _, all) => ({
    subject: one.queue.source,
    needs: ['RABBITMQ_URL'],
    run: (report) => checkQueue(report, one, env, kinds, all),
  }));

/** The checks of one `run` share their surveys. */
async function checkQueue(
  report: Report,
  read: ReadQueue,
  env: NodeJS.ProcessEnv,
  kinds: Kinds,
  run: object,
): Promise<void> {
  const { queue, kind } = read;
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const fault = faultOfQueue(queue, rabbitmq, kinds);
  if (fault !== undefined) {
    report.problem('config', fault);
    return;
  }
  const url = brokerUrlOf(queue, rabbitmq);
  const setting = queue.url === undefined ? 'RABBITMQ_URL' : 'its url in the config';
  const target = targetOf(queue.url === undefined ? env : { [setting]: url }, setting, splitUrls(url)[0] ?? '', 5672);
  const connection = await connectTo(queue, rabbitmq, 'doctor').catch((error: unknown) =>
    report.problem('connection', explainConnectionError(error, target)),
  );
  if (!connection) return;
  try {
    if (queue.patterns) {
      const { survey, error } = await surveyorOf(run, queue, rabbitmq).read();
      if (!survey) report.problem('management', needsManagement(error));
      else await reportMatches(report, read, selectionOf(read, rabbitmq), { env, survey, connection });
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
    const own = view.survey ? undefined : await countOwnConsumers(rabbitmq, lanesOf(kinds).of(kind.name));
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

async function reportMatches(report: Report, read: ReadQueue, selection: Selection, look: Look): Promise<void> {
  const { patterns = [], url } = read.queue;
  const evidenceOf = await observeOnce({ ...selection, url }, look);
  const matches = matchesOfKind(read, look.survey, selection, evidenceOf);
  for (const pattern of unmatchedIn(candidatesIn(look.survey, patterns), patterns))
    report.warning('queue', matchesNothing(pattern));
  for (const { queue, obstacle, hazards } of matches)
    if (obstacle) report.warning('queue', `we leave ${queue.name} alone: ${describeHazard(obstacle)}`);
    else for (const one of hazards) report.warning('queue', describeHazard(one));
  report.ok('queue', `we can take ${matches.filter(({ obstacle }) => !obstacle).length} dead-letter queues`);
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
