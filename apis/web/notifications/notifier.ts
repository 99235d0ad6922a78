// Runs the web process's notifier. Each channel has its own tasks, so a slow channel doesn't delay the rest.
import { type ConfiguredChannel, faultsOfCredentials } from '../../../messages/channels.ts';
import { readChannels } from '../../../db/destination/notifications/outbox.ts';
import { deleteAbandonedChannels } from '../../../db/destination/notifications/problems.ts';
import { inTime, shareReading, unlessAborted } from '../../../runtime/abort.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { createTasks, type Task } from '../../../runtime/tasks.ts';
import type { Services } from '../services.ts';
import type { Facts } from '../status/facts.ts';
import { timingOf } from './decide.ts';
import { deliverNext } from './deliver.ts';
import { type Outage, watchDestination } from './outage.ts';
import { planNotifications } from './plan.ts';
import { selectProblems } from './select.ts';

interface NotifierOptions extends Pick<
  Services,
  'pool' | 'monitor' | 'masking' | 'kinds' | 'metrics' | 'logger' | 'env'
> {
  channels: readonly ConfiguredChannel[];
  deskUrl: () => string | undefined;
  /** False until the destination has been migrated. */
  isReady: () => boolean;
  readFacts: () => Promise<Facts>;
}

export const NO_DESK_URL =
  'the links in notifications will not work on other machines: set DESK_URL to the address at which people reach the web process';

/** How often to check for problems, in milliseconds. */
const INTERVAL = 3_000;
/** Health check timeout in milliseconds. Keeps a hung check from delaying dead-letter digests. */
const CHECK_TIMEOUT = 10_000;

/** Throws a `ConfigurationError` if a channel lacks a valid URL or secret. */
export function checkChannels(channels: readonly ConfiguredChannel[]): void {
  const faults = channels.flatMap(faultsOfCredentials);
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** The returned `stop` waits up to `timeout` milliseconds for in-flight posts, then aborts them. */
export function startNotifier(options: NotifierOptions): { stop: (timeout: number) => Promise<void> } {
  const { pool, channels, metrics, logger } = options;
  const interrupting = new AbortController();
  async function checkHealth() {
    const timeout = AbortSignal.timeout(responseTimeout(CHECK_TIMEOUT));
    const log = (err: unknown): undefined => {
      logger.warn({ err }, 'the health check failed');
    };
    return selectProblems(await unlessAborted(options.readFacts(), timeout).catch(log));
  }
  async function findOutage(): Promise<Outage | undefined> {
    try {
      const detail = await unlessAborted(
        options.monitor.probeWrites(),
        AbortSignal.timeout(responseTimeout(CHECK_TIMEOUT)),
      );
      return detail ? { type: 'destination_unwritable', detail } : undefined;
    } catch {
      return { type: 'destination_unavailable' };
    }
  }
  const probe = shareReading(findOutage, () => 0);
  const context = { ...options, checkHealth, stop: interrupting.signal };

  const tasks = createTasks(logger);
  function startOnceReady(name: string, interval: number, work: Task['runOnce']) {
    const runOnce = (stop: AbortSignal) => (options.isReady() ? work(stop) : Promise.resolve());
    tasks.start({ name, interval, maxBackoff: 15_000, warning: `could not ${name}`, runOnce });
  }
  const names = channels.map(({ name }) => name);
  startOnceReady('maintain the notification channels', 15_000, async () => {
    for (const { name, oldest } of await readChannels(pool))
      if (names.includes(name)) metrics.notificationAge.set({ channel: name }, oldest);
    await deleteAbandonedChannels(pool, names);
  });
  for (const channel of channels) {
    const { name, every } = channel;
    // Initialize the counters to zero, or Prometheus's `increase()` would miss the first event.
    for (const outcome of ['sent', 'failed', 'dropped']) metrics.notifications.inc({ channel: name, outcome }, 0);
    startOnceReady(`plan notifications for ${name}`, INTERVAL, async () => {
      const health = await checkHealth();
      const began = performance.now();
      await planNotifications(context, channel, health, { ...timingOf(every), interval: INTERVAL / 2 });
      // If planning was slow, wait longer to spare the database. The health check is not timed, because a hung server would then delay notifications.
      return { nextIn: INTERVAL + Math.min(4 * (performance.now() - began), 30_000) };
    });
    startOnceReady(`deliver notifications for ${name}`, 1_000, () => deliverNext(context, channel));
    // An outage is not the problem of a queue.
    if (channel.queues) continue;
    const runOnce = watchDestination(context, channel, probe);
    tasks.start({ name: `watch the destination for ${name}`, interval: INTERVAL, runOnce });
  }
  return {
    async stop(timeout) {
      const stopped = tasks.stop();
      await inTime(stopped, timeout);
      interrupting.abort();
      await inTime(stopped, timeout);
    },
  };
}
