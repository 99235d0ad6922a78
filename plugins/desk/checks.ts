// The checks of `doctor` for dead-letter queues. They consume no messages and change nothing.
import pLimit from 'p-limit';
import { candidatesIn, unmatchedIn } from '../../desk/plan/candidates.ts';
import { matchesNothing, needsManagement } from '../../desk/plan/matches.ts';
import { observeOnce } from '../../desk/plan/read.ts';
import { matchesOfKind, readersOf, selectionOf } from '../../desk/plan/selection.ts';
import type { Report } from '../../doctor/finding.ts';
import {
  type Checking,
  checkNamedQueue,
  checksOfQueues,
  type Connected,
  reportPermissions,
  whileConnected,
} from '../../doctor/foreign-queues.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { managementOfQueue, surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { type ForeignQueue, kindIn } from '../../rabbitmq/foreign/queue.ts';
import { describeHazard } from '../../rabbitmq/hazards/hazard.ts';
import { deskMarkerOf } from '../../rabbitmq/markers.ts';
import { findMissingToRead, findMissingToRoute, mayPublish } from '../../rabbitmq/permissions.ts';
import { redriveExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { listVirtualHosts, matchesNoVirtualHost, unmatchedAmong } from '../../rabbitmq/virtual-hosts.ts';
import { inTime } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';

/** The test publish timeout, in milliseconds. During a resource alarm, the broker stops responding to connections that publish. */
const PUBLISH_TIMEOUT = 3_000;

const HOSTS_AT_ONCE = 4;

export const deskChecks = checksOfQueues('dead letters', (checking, queue) =>
  queue.virtualHosts
    ? checkVirtualHosts(checking, queue)
    : whileConnected(checking, queue.patterns ? checkPatterns : checkQueue),
);

async function checkVirtualHosts(checking: Checking, queue: ForeignQueue): Promise<void> {
  const { report, kind, kinds, rabbitmq } = checking;
  const { virtualHosts: patterns = [] } = queue;
  const names = await listVirtualHosts(managementOfQueue(queue, rabbitmq), patterns, queue.leave).catch(
    (error: unknown) => report.problem('management', needsManagement(reasonOf(error))),
  );
  if (!names) return;
  for (const pattern of unmatchedAmong(patterns, names)) report.warning('virtual host', matchesNoVirtualHost(pattern));
  await pLimit(HOSTS_AT_ONCE).map(names, (name) => {
    const about = (status: keyof Report) => (check: string, message: string) =>
      report[status](check, `virtual host ${name}: ${message}`);
    const own = { ok: about('ok'), warning: about('warning'), problem: about('problem'), skipped: about('skipped') };
    return whileConnected({ ...checking, report: own, kind: kindIn(kinds, kind, name, rabbitmq) }, checkPatterns);
  });
}

const mayNotPublish = async (connection: BrokerConnection): Promise<boolean> =>
  (await inTime(mayPublish(connection, ''), responseTimeout(PUBLISH_TIMEOUT))) === false;

async function checkQueue(connected: Connected): Promise<void> {
  const { report, rabbitmq, read, connection, user } = connected;
  const name = realName(connection, read.queue.name);
  const missing = await findMissingToRead(connection, name);
  if (await mayNotPublish(connection)) missing.push('write exchange amq.default, to send dead letters back');
  if (!reportPermissions(connected, missing)) return;
  if ((await findMissingToRoute(connection, redriveExchangeOf(name, '').name)).length > 0)
    report.warning(
      'redrive',
      `user ${user} cannot send back dead letters whose exchange also leads to other queues: give it all three permissions on ` +
        'names that contain ingestion-redrive. The dry run of a redrive says what else it needs',
    );
  await checkNamedQueue(connected, (view) => readersOf(read, rabbitmq, view));
}

async function checkPatterns({ report, env, rabbitmq, run, read, connection, user }: Connected): Promise<void> {
  const { survey, error } = await surveyorOf(run, read.queue, rabbitmq).read();
  if (!survey) {
    report.problem('management', needsManagement(error));
    return;
  }
  const selection = selectionOf(read, rabbitmq);
  const { patterns = [], virtualHosts } = read.queue;
  const evidenceOf = await observeOnce({ ...selection, place: read.queue }, { env, survey, connection });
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
  if (await mayNotPublish(connection)) toRead.push('write exchange amq.default');
  for (const name of [deskMarkerOf(connection.prefix, 'ID'), redriveExchangeOf('QUEUE', 'EXCHANGE').name])
    toRoute.push(...(await findMissingToRoute(connection, name)));
  const missing = [...toRead, ...toRoute];
  if (missing.length === 0) report.ok('permissions', `user ${user} may read these queues, and declare our exchanges`);
  else
    report[toRead.length > 0 ? 'problem' : 'warning'](
      'permissions',
      `user ${user} lacks permissions (${missing.join(', ')}): "order-ingestion desk" prints those that it needs`,
    );
}
