// Carries the reports of processes that cannot write to the destination. Sources and the Kafka relay never can.
import { inTime } from '../runtime/abort.ts';
import type { Host } from '../runtime/lifecycle.ts';
import { createReporter, type ProcessReport, type SendReport } from '../runtime/reports.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { createTasks } from '../runtime/tasks.ts';
import type { BrokerSettings } from './declare.ts';
import { openPublisher, PROBE } from './publisher.ts';
import { reconnecting } from './reconnect.ts';
import { REPORTS_EXCHANGE, reportsTopology } from './topology.ts';

/** In milliseconds. */
const CONFIRM_TIMEOUT = 3_000;
const CLOSE_TIMEOUT = 500;

interface Options extends Omit<Parameters<typeof createReporter>[0], 'routes'> {
  rabbitmq: BrokerSettings;
  /** Writes a report to the destination. */
  write?: SendReport;
}

/** Reports until the host closes. It connects to the broker only when it has something to send. */
export function startReporting({ rabbitmq, write, ...options }: Options, { logger, closers }: Host) {
  const sessions = reconnecting(async () => {
    const state: { alarm?: string | undefined } = {};
    const onBlocked = (reason: string | undefined) => (state.alarm = reason);
    const name = `${options.role}: reports`;
    return { ...(await openPublisher({ ...rabbitmq, name, topologyOf: reportsTopology, onBlocked, logger })), state };
  });
  /** Resolves with the broker's alarm, if any. A blocked connection is kept, because the broker would not notice that it has closed. */
  const publish = (report: Partial<ProcessReport>) =>
    sessions.use(async ({ publisher, connection, state }) => {
      const publication = { ...PROBE, exchange: REPORTS_EXCHANGE, body: Buffer.from(JSON.stringify(report)) };
      const blocked = new AbortController();
      const onBlocked = () => blocked.abort();
      connection.model.once('blocked', onBlocked);
      try {
        // With nothing to publish, this still rejects if the connection has closed.
        await publisher.publishAll(state.alarm ? [] : [publication], responseTimeout(CONFIRM_TIMEOUT), blocked.signal);
      } catch (error) {
        if (!blocked.signal.aborted) throw error;
      } finally {
        connection.model.off('blocked', onBlocked);
      }
      return state.alarm;
    });

  const { task, current } = createReporter({ ...options, routes: write ? [write, publish] : [publish] });
  const tasks = createTasks(logger);
  closers.push('reports', () => tasks.stop().then(() => inTime(sessions.close(), CLOSE_TIMEOUT)));
  tasks.start(task);
  return {
    current,
    /** Detects a memory or disk alarm. The broker may confirm a connection's first message before it blocks it, so this sends two. */
    findAlarm: async (): Promise<string | undefined> => (await publish({})) ?? publish({}),
  };
}
