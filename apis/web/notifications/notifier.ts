// Runs the notifications of a web process. Each channel has its own loops, so a slow one delays no other.
import { type ConfiguredChannel, faultsOfCredentials } from '../../../messages/channels.ts';
import { readChannels } from '../../../db/destination/notifications/outbox.ts';
import { deleteAbandonedChannels } from '../../../db/destination/notifications/problems.ts';
import { createCountingPool } from '../../../db/destination/pool.ts';
import { inTime, pause } from '../../../runtime/abort.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { keepRunning } from '../../../runtime/keep-running.ts';
import type { WebMetrics } from '../metrics.ts';
import { timingOf } from './decide.ts';
import { deliverNext } from './deliver.ts';
import { planNotifications } from './plan.ts';
import { createSurvey, type SurveyContext } from './survey.ts';

export interface NotifierOptions extends Omit<SurveyContext, 'pool'> {
  channels: readonly ConfiguredChannel[];
  destinationUrl: string;
  deskUrl: () => string | undefined;
  /** False until the destination has been migrated. */
  isReady: () => boolean;
  metrics: Pick<WebMetrics, 'notifications' | 'notificationAge'>;
}

/** The connections of a web process whose config has channels. */
export const NOTIFIER_CONNECTIONS = 3;

export const NO_DESK_URL =
  'the links in notifications will not work on other machines: set DESK_URL to the address at which people reach the web process';

/** Milliseconds between two looks at the troubles, at the outbox, and at the state of all channels. */
const INTERVALS = { plan: 3_000, deliver: 1_000, upkeep: 15_000 };
/** A slow look is followed by a rest of this many times its duration, up to `LONGEST_REST` milliseconds. */
const RESTS = 4;
const LONGEST_REST = 30_000;

/** Throws a `ConfigurationError` if a channel lacks a valid URL or secret. */
export function checkChannels(channels: readonly ConfiguredChannel[]): void {
  const faults = channels.flatMap(faultsOfCredentials);
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** `stop` gives a post that is in flight `timeout` milliseconds to finish. */
export function startNotifier(options: NotifierOptions): { stop: (timeout: number) => Promise<void> } {
  const { channels, metrics, logger } = options;
  const pool = createCountingPool(options.destinationUrl, { name: 'web: notify', logger, max: NOTIFIER_CONNECTIONS });
  const [stopping, interrupting] = [new AbortController(), new AbortController()];
  const context = { ...options, pool, survey: createSurvey({ ...options, pool }), stop: interrupting.signal };

  const repeat = (what: string, interval: number, work: () => Promise<void>) =>
    keepRunning(
      async (works) => {
        if (options.isReady()) await work();
        works();
      },
      {
        stop: stopping.signal,
        backoff: { shortest: interval, longest: 15_000 },
        onFailure: (err, failures) => logger[failures % 20 === 1 ? 'warn' : 'debug']({ err }, what),
      },
    );
  const plan = async (channel: ConfiguredChannel) => {
    const survey = await context.survey();
    const began = performance.now();
    await planNotifications(context, channel, survey, { ...timingOf(channel.every), interval: INTERVALS.plan / 2 });
    await pause(Math.min(RESTS * (performance.now() - began), LONGEST_REST), stopping.signal);
  };
  const names = channels.map(({ name }) => name);
  const upkeep = async () => {
    for (const { name, oldest } of await readChannels(pool))
      if (names.includes(name)) metrics.notificationAge.set({ channel: name }, oldest);
    await deleteAbandonedChannels(pool, names);
  };

  // A series that starts with its first event would hide that event from increase().
  for (const channel of names)
    for (const outcome of ['sent', 'failed', 'dropped']) metrics.notifications.inc({ channel, outcome }, 0);
  const running = Promise.all([
    repeat('the state of the notification channels could not be read', INTERVALS.upkeep, upkeep),
    ...channels.flatMap((channel) => [
      repeat(`notifications for ${channel.name} could not be prepared`, INTERVALS.plan, () => plan(channel)),
      repeat(`notifications for ${channel.name} could not be read`, INTERVALS.deliver, () =>
        deliverNext(context, channel),
      ),
    ]),
  ]);
  return {
    async stop(timeout) {
      stopping.abort();
      await inTime(running, timeout);
      interrupting.abort();
      await inTime(
        running.then(() => pool.end()),
        timeout,
      );
    },
  };
}
