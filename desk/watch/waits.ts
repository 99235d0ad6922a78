// Says why a redrive has no outcome yet.
import type { OpenWatch } from '../store/watches.ts';
import { describeHazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import { STATISTICS_LAG } from '../../rabbitmq/survey.ts';
import { longerWaitFor } from './service.ts';

/** Evidence that takes less than this many milliseconds is not worth a note. */
const ORDINARY = { queued: STATISTICS_LAG, delivered: 2.5 * STATISTICS_LAG, watching: STATISTICS_LAG };

const note = (text: string, remedy: string) => describeHazard(hazard('wait', text, remedy));

interface Circumstances {
  now: number;
  /** The kind's `watch`. */
  duration: number;
  hasStatistics: boolean;
  /** Whether the broker has not answered our count of the dead-letter queue. */
  isUnanswered: boolean;
}

/** Maps the IDs of operations to what their letters in this queue wait for. */
export function waitsOf(
  { queue, deadLetterQueue = '', ...firsts }: OpenWatch,
  { now, duration, hasStatistics, isUnanswered }: Circumstances,
): Map<string, string> {
  const seconds = Math.ceil(longerWaitFor(duration) / 1_000);
  const longer = seconds % 60 === 0 ? `${seconds / 60} min` : `${seconds} s`;
  const reasons = {
    queued: note(
      `queue ${queue} still holds a letter that we sent, so its outcome is unknown`,
      'It continues once its service has worked off the backlog',
    ),
    delivered: hasStatistics
      ? note(
          `queue ${queue} has unacknowledged messages, so its service may still be working on the canary`,
          `The step continues once the queue is idle, or after ${longer} if the service finishes other messages`,
        )
      : note(
          `queue ${queue} has no statistics, so we cannot see whether its service is still working on the canary`,
          `Each step waits ${longer} instead`,
        ),
    watching: note(
      `queue ${queue} may have dead-lettered a letter that we sent, but we have not read all of ${deadLetterQueue}`,
      'Run status to see whether that queue is being read',
    ),
  };
  const outage = note(
    `RabbitMQ does not answer, so we cannot see what has become of the letters that we sent to queue ${queue}`,
    'It continues once RabbitMQ is back',
  );
  const waits = new Map<string, string>();
  for (const state of ['watching', 'delivered', 'queued'] as const) {
    const { time, operation } = firsts[state] ?? { time: now };
    const ordinary = state === 'delivered' && !hasStatistics ? 0 : ORDINARY[state];
    if (operation && now - time > ordinary) waits.set(operation, isUnanswered ? outage : reasons[state]);
  }
  return waits;
}
