// Watches for what the counts don't show: processes that are not ready, servers that respond but take no writes, and work that stands still.
import { Value } from 'typebox/value';
import { readConfigs } from '../../../db/destination/configs.ts';
import { readCrashes } from '../../../db/destination/status/crashes.ts';
import { readDisagreement } from '../../../db/destination/status/presence.ts';
import { createWriteProbe, readReports, writeReport } from '../../../db/destination/status/reports.ts';
import { readStandstills } from '../../../db/destination/status/waiting-work.ts';
import { parsedOf } from '../../../messages/body.ts';
import { type BrokerConnection, replyCodeOf } from '../../../rabbitmq/connection.ts';
import { type BrokerSettings, declareTopology } from '../../../rabbitmq/declare.ts';
import { startReporting } from '../../../rabbitmq/reports.ts';
import { subscribeToExchange } from '../../../rabbitmq/subscription.ts';
import { REPORTS_EXCHANGE, reportsTopology } from '../../../rabbitmq/topology.ts';
import { inTime, shareReading, unlessAborted } from '../../../runtime/abort.ts';
import type { Host } from '../../../runtime/lifecycle.ts';
import { ProcessReport, REPORT_TTL } from '../../../runtime/reports.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import type { Task } from '../../../runtime/tasks.ts';
import type { Monitored, Services } from '../services.ts';
import { readPolicyLosses } from './hazards.ts';
import { watchSnapshots } from './old-snapshots.ts';
import { lookForWork } from './standstills.ts';

/** In milliseconds. */
const INTERVAL = 5_000;
const ALARM_TIMEOUT = 3_000;
const POLICY_INTERVAL = 10_000;
const POLICY_TIMEOUT = 1_000;
const MAX_REPORTS = 200;
/** After this many failed searches in a row, their last result is too old. */
const MAX_FAILURES = 3;

interface Options extends Pick<Services, 'pool' | 'queues' | 'lanes'> {
  rabbitmq: BrokerSettings | undefined;
  notReady: () => string | undefined;
}

/** `pool` must not be that of requests, whose connections can all hang in commits. */
export function createMonitor(options: Options, host: Host) {
  const { pool, rabbitmq, notReady } = options;
  const { logger } = host;
  const write = (report: ProcessReport) => writeReport(pool, report);
  const { findAlarm } = startReporting({ role: 'web', rabbitmq, notReady, write }, host);
  const probeWrites = createWriteProbe(pool);
  const snapshots = watchSnapshots(pool);
  const received = new Map<string, { report: ProcessReport; at: number }>();
  let failures = 0;
  const readLosses = shareReading(
    async () => (policyLosses = rabbitmq && (await readPolicyLosses(rabbitmq, options.lanes))),
    () => POLICY_INTERVAL,
  );
  let policyLosses: string[] | undefined;

  function forgetExpired(): void {
    for (const [id, { at }] of received) if (performance.now() - at > REPORT_TTL) received.delete(id);
  }

  async function receiveReports(connection: BrokerConnection): Promise<never> {
    await declareTopology(connection, reportsTopology(connection), logger);
    const subscription = await subscribeToExchange(connection, REPORTS_EXCHANGE);
    for (;;) {
      const deliveries = await subscription.next(MAX_REPORTS, 0);
      forgetExpired();
      for (const report of deliveries.map(({ content }) => parsedOf(content))) {
        if (!Value.Check(ProcessReport, report)) continue;
        received.delete(report.id);
        if (report.reason && received.size < MAX_REPORTS) received.set(report.id, { report, at: performance.now() });
      }
      subscription.acknowledge(deliveries);
    }
  }

  return {
    probeWrites,
    /** Receives reports until the connection closes. */
    onConnection: (connection: BrokerConnection): void =>
      void receiveReports(connection).catch((err: unknown) => {
        if (replyCodeOf(err) === undefined) return;
        logger.warn({ err }, 'status misses alarms and some processes. Give this RabbitMQ user access to the exchange');
      }),
    snapshotsTask: snapshots.task,
    task: {
      name: 'standstills',
      interval: INTERVAL,
      waitsFirst: true,
      warning: 'the search for work that stands still failed and will be repeated',
      async runOnce(stop) {
        failures += 1;
        // The schema may still be incomplete.
        if (notReady() !== undefined) return;
        await unlessAborted(lookForWork(options, rabbitmq?.prefix ?? ''), stop);
        failures = 0;
      },
    } satisfies Task,
    /** Rejects if the destination cannot be read. */
    async read(): Promise<Monitored> {
      // A broker that does not respond is a problem of its own.
      const alarm = inTime(findAlarm(), responseTimeout(ALARM_TIMEOUT)).catch(() => undefined);
      // If the management API is slow, its previous answer is used.
      const policies = inTime(readLosses(), POLICY_TIMEOUT).catch(() => undefined);
      const unwritable = await probeWrites();
      forgetExpired();
      const reports = [...(await readReports(pool)), ...[...received.values()].map(({ report }) => report)];
      const standstills = failures > MAX_FAILURES ? undefined : await readStandstills(pool);
      const disagreement = await readDisagreement(pool);
      return {
        unwritable,
        alarm: await alarm,
        policyLosses: (await policies) ?? policyLosses,
        reports,
        crashes: await readCrashes(pool),
        standstills,
        disagreement,
        configs: await readConfigs(pool),
        oldSnapshots: await snapshots.read(),
      };
    },
  };
}
