// Refuses a canary if we would not recognize the letter when it fails again, because it would then always pass. The sending hazards check
// separately that its next death would reach us.
import { type Hazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import type { FailedMessage } from '../frameworks/framework.ts';
import { hasFailureInBody } from '../frameworks/handmade.ts';
import { identityOf, readMark } from '../read/identity.ts';
import { type DeathOptions, deathOf } from '../read/death.ts';
import { errorQueueFor } from './next-death.ts';

const refuse = (why: string, remedy: string): Hazard =>
  hazard('refuse', `${why}, so a canary could not fail`, `${remedy}, or redrive without a canary`);

/** Returns why the message cannot be a canary in `queue`, or undefined if it can. */
export function whyNoCanary(
  message: FailedMessage,
  queue: string,
  options: DeathOptions & { deadLetterQueue?: string },
): Hazard | undefined {
  const death = deathOf(message, options);
  if (death.last === 'copied')
    return refuse('its framework rejects each attempt, whether or not it is the last', 'Follow the advice of the plan');
  if (!death.isParked) return undefined;

  const errorQueue = errorQueueFor(message, death.queue, queue);
  if (errorQueue !== undefined && errorQueue !== options.deadLetterQueue)
    return refuse(
      `queue ${queue} would park it in ${errorQueue}, which its kind does not read`,
      'Redrive one letter and check the service',
    );

  if (message.wrapper || identityOf(message).id !== undefined || !hasFailureInBody(message)) return undefined;
  const keepsName = Boolean(message.properties.messageId) || readMark(message.headers) !== undefined;
  if (keepsName && (death.queue ?? death.inferredQueue) === queue) return undefined;
  return refuse(
    'its service seems to change the body when it fails, and we might not recognize it',
    'Have the service keep a message ID, and name its queue in the header x-original-queue',
  );
}
