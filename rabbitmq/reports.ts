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
  /** If undefined, reports only go through `write`. */
  rabbitmq: BrokerSettings | undefined;
  /** Writes a report to the destination. */
  write?: SendReport;
}

/** Reports until the host closes. It connects to the broker only when it has something to send. */
export function startReporting({ rabbitmq, write, ...options }: Options, { logger, closers }: Host) {
  const publish = rabbitmq && openRoute(rabbitmq, options.role, { logger, closers });
  const { task, current } = createReporter({ ...options, routes: [write, publish].filter((route) => !!route) });
  const tasks = createTasks(logger);
  closers.push('reports', tasks.stop);
  tasks.start(task);
  return {
    current,
    /** Detects a memory or disk alarm. The broker may confirm a connection's first message before it blocks it, so this sends two. */
    findAlarm: async (): Promise<string | undefined> => (await publish?.({})) ?? publish?.({}),
  };
}

function openRoute(rabbitmq: BrokerSettings, role: string, { logger, closers }: Pick<Host, 'logger' | 'closers'>) {
  const sessions = reconnecting(async () => {
    const state: { alarm?: string | undefined } = {};
    const onBlocked = (reason: string | undefined) => (state.alarm = reason);
    const name = `${role}: reports`;
    return { ...(await openPublisher({ ...rabbitmq, name, topologyOf: reportsTopology, onBlocked, logger })), state };
  });
  closers.push('the connection for reports', () => inTime(sessions.close(), CLOSE_TIMEOUT));
  /** Resolves with the broker's alarm, if any. A blocked connection is kept, because the broker would not notice that it has closed. */
  return (report: Partial<ProcessReport>) =>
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
}
