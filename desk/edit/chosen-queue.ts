// Checks the queue that an operator has chosen in an edit or a redrive. The sender checks its hazards for each letter.
import { claimsIn } from '../../rabbitmq/claims.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { isOwnQueue } from '../../rabbitmq/topology.ts';
import { targetsIn } from '../plan/candidates.ts';

export interface KnownQueues {
  survey: Survey | undefined;
  /** The prefix of our own queues. Undefined if they are in another virtual host. */
  prefix: string | undefined;
  /** The dead-letter queues that the config names. */
  deadLetterQueues: readonly string[];
}

/** Lists the queues that an operator can choose. Without a survey, there are more. */
export function choicesIn({ survey, deadLetterQueues }: KnownQueues): string[] {
  const claims = survey && claimsIn(survey);
  return targetsIn(survey).filter((queue) => !claims?.has(queue) && !deadLetterQueues.includes(queue));
}

/** `exists` is the answer of AMQP, or undefined if the broker has refused to give one. */
export function faultOfChoice(queue: string, exists: boolean | undefined, known: KnownQueues): string | undefined {
  const { survey, prefix, deadLetterQueues } = known;
  const surveyed = survey?.queues.get(queue);
  const refuse = (why: string) => `queue ${queue} ${why}. Choose the queue that the service consumes`;
  if (exists === false || (exists === undefined && survey && !surveyed))
    return `queue ${queue} does not exist. Check its name, or start the service that declares it`;
  if (prefix !== undefined && queue.startsWith(prefix) && isOwnQueue(queue.slice(prefix.length)))
    return refuse('is one of our own');
  if (deadLetterQueues.includes(queue)) return refuse('holds dead letters');
  if (!surveyed || choicesIn(known).includes(queue)) return undefined;
  return refuse('holds dead letters, or belongs to a desk');
}
