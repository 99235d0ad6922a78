import type pg from 'pg';
import { ALL_SINKS } from '../tables/copy/write.ts';
import { learnTables } from '../tables/schema/descriptions.ts';
import { readDrift } from '../tables/schema/drift.ts';
import { locateLanes } from '../db/destination/configs.ts';
import { checkPrimaryKind } from '../db/destination/lanes.ts';
import { warnOfOrderChanges } from '../db/destination/scheduler/changes.ts';
import { kindsOf, sampleMoves } from '../db/destination/scheduler/regroup.ts';
import { readRules } from '../db/destination/scheduler/rules.ts';
import { faultOfChange, type PrefixSettings, readPrefix } from '../db/destination/prefix.ts';
import { BrokerInUseError, checkLeaving } from '../db/destination/recovery/leave-broker.ts';
import { describeLoss, readLosses } from '../db/destination/recovery/losses.ts';
import { examinePairing } from '../db/destination/recovery/pairing.ts';
import { probeDestination, probeTable, purposeOf, statementsOf } from '../db/destination/probes.ts';
import { tableExists, tableOf } from '../db/destination/sinks/table.ts';
import { hasRow } from '../db/pool.ts';
import { warnOfSearchPath } from '../db/search-path.ts';
import { appearsLater, hasTable, type Kinds } from '../messages/message-kind.ts';
import { lanesOf } from '../messages/lanes.ts';
import type { AttachedTable } from '../messages/source-table.ts';
import type { BrokerAccess } from '../rabbitmq/connection.ts';
import type { BrokerSettings } from '../rabbitmq/declare.ts';
import { formerBroker } from '../rabbitmq/former-broker.ts';
import { withMarkers } from '../rabbitmq/markers.ts';
import type { Report } from './finding.ts';

/** Checks that consumers can insert rows for every kind, and update or delete rows where needed. Does not modify any data. */
export async function checkTables(
  report: Report,
  client: pg.Client,
  kinds: Kinds,
  attached: readonly AttachedTable[],
): Promise<void> {
  await probeDestination(client);
  let hasFailed = false;
  const targets = [...attached, ...(await learnTables(client, kinds))];
  for (const kind of [...kinds.values()].filter(hasTable)) {
    if (appearsLater(kind) && !(await tableExists(client, tableOf(kind)))) continue;
    for (const [n, how] of statementsOf(ALL_SINKS, kind, targets).entries()) {
      const explanation = await probeTable(client, ALL_SINKS, kind, how);
      if (explanation === undefined) continue;
      hasFailed = true;
      report.problem('tables', `consumers cannot ${purposeOf(kind, how, n === 0)} ${explanation}`);
      break;
    }
  }
  if (!hasFailed)
    report.ok('tables', 'consumers can store every kind of message. The SQL in store and query is not checked');
  for (const { source, table, isStopped, reason } of await readDrift(client, kinds, { withCreated: true }))
    report[isStopped ? 'problem' : 'warning']('drift', `${table} of source ${source}: ${reason}`);
  for (const warning of await warnOfSearchPath(client)) report.warning('search path', warning);
  const { warning } = await checkPrimaryKind(client, kinds);
  if (warning !== undefined) report.warning('primary kind', warning);
  await checkGroups(report, client, kinds);
}

/** Warns if a kind's lane, `group`, `ordered` or `onDead` has changed, and says what will happen when the next consumer starts. */
async function checkGroups(report: Report, client: pg.Client, kinds: Kinds): Promise<void> {
  const lanes = await locateLanes(client, lanesOf(kinds));
  const stored = await readRules(client);
  for (const warning of await warnOfOrderChanges(client, { kinds, lanes, stored })) report.warning('groups', warning);
  const moves = await sampleMoves(client, { kinds, lanes, stored });
  if (moves.length > 0)
    report.warning(
      'groups',
      `the config gives waiting messages of ${kindsOf(moves)} another group or lane. The next consumer that starts moves them. To keep their ` +
        'order, stop all processes that have the previous config first',
    );
}

/** Checks that the configured prefix matches the prefix that other processes have recorded in the destination. */
export async function checkPrefix(report: Report, client: pg.Client, settings: PrefixSettings): Promise<void> {
  const fault = faultOfChange((await readPrefix(client)) ?? settings.prefix, settings);
  if (fault !== undefined) report.problem('prefix', fault);
}

/** Checks that the broker belongs to this destination. The checks of RabbitMQ report a broker that is unavailable. */
export async function checkBroker(report: Report, client: pg.Client, broker: BrokerAccess): Promise<void> {
  const found = await withMarkers(broker, (markers) => examinePairing(client, markers)).catch(() => undefined);
  if (found?.refusal) report.problem('broker', found.refusal.message);
}

/** Checks that processes with `broker: false` would start. It asks a broker only if the destination has used one. */
export async function checkWayBack(report: Report, client: pg.Client, broker: BrokerSettings, isPrivate: boolean) {
  try {
    if (await checkLeaving(client, formerBroker(broker, isPrivate)))
      report.ok('broker', 'RabbitMQ is drained, so the next process that starts leaves it');
  } catch (error) {
    if (!(error instanceof BrokerInUseError)) throw error;
    report.problem('broker', error.message);
  }
}

export async function checkLosses(report: Report, client: pg.Client): Promise<void> {
  for (const loss of await readLosses(client))
    report.warning('broker', `${describeLoss(loss)}: follow docs/recovery.md`);
}

/** Consumers purge expired attempts every minute. If an attempt is this far past its expiry, the purge is not running. */
const LATE = '10 minutes';

/** Checks that expired attempts are being purged from a PostgreSQL attempt log. `ttl` is in milliseconds. */
export async function checkExpiry(report: Report, client: pg.Client, ttl: number): Promise<void> {
  const text = `select from ingestion_log.attempts where processed_at < now() - $1 * interval '1 ms' - interval '${LATE}' limit 1`;
  if (await hasRow(client, text, [ttl]))
    report.warning(
      'expiry',
      'expired attempts are not deleted, because no consumer has been running: start one before the disk is full',
    );
  else report.ok('expiry', 'expired attempts are deleted');
}
