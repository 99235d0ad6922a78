// Finds the dead-letter queue in which a letter would die again. A letter that goes to a different queue often gets a different
// dead-letter queue, too. A kind recognizes its letters in all the queues that it reads.
import { claimsIn, isOfDesk } from '../../rabbitmq/claims.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { isOurs } from '../../rabbitmq/hazards/hazard.ts';
import { queuesAfterDeath, type Sending } from '../../rabbitmq/hazards/sending.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import type { FailedMessage } from '../frameworks/framework.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { deskOf } from '../plan/selection.ts';
import { frameworkReportOf } from '../read/death.ts';

/** Says who reads a dead-letter queue, from the point of view of one kind. */
export interface Readers {
  isOwn: (name: string, survey: Survey) => boolean;
  isOfOtherKind: (name: string) => boolean;
}

export function readersOf({ kind, readerOf }: ReadQueue, rabbitmq: BrokerSettings): Readers {
  // A pattern also matches the queues that the plan has left, so the broker must show that we have taken this one.
  const isTaken = (name: string, survey: Survey) =>
    survey.queues.get(name)?.consumers?.some(isOurs) === true ||
    (claimsIn(survey).get(name) ?? []).some((claim) => isOfDesk(claim, deskOf(rabbitmq)));
  return {
    isOwn: (name, survey) => readerOf(name)?.name === kind.name && isTaken(name, survey),
    isOfOtherKind(name) {
      const reader = readerOf(name);
      return reader?.sendsBack !== undefined && reader.name !== kind.name;
    },
  };
}

/** Some frameworks have an error queue for each queue, such as `billing_error`. Returns that of `target`, if the message died elsewhere. */
export function errorQueueFor(message: FailedMessage, diedIn: string | undefined, target: string): string | undefined {
  if (diedIn === undefined || diedIn === target) return undefined;
  const suffix = message.queue.replace(diedIn, '');
  return /^[._-][a-z]+$/i.test(suffix) && frameworkReportOf(message) ? target + suffix : undefined;
}

/** Returns `sending.deadLetterQueue`, unless the letter would die in another queue that its kind reads. */
export function nextDeadLetterQueue(letter: StoredLetter, sending: Sending, survey: Survey, readers: Readers): string {
  const { name, deadLetterQueue: usual, death, isRedirected } = sending;
  const diedIn = letter.death.queue;
  const errorQueue = errorQueueFor(messageOfLetter(letter), diedIn, name);
  if (errorQueue !== undefined && readers.isOwn(errorQueue, survey)) return errorQueue;

  // A service that has parked the letter will park it in the same place, even if its queue has a dead-letter exchange.
  const returnsToParker = death === undefined && !isRedirected && (diedIn ?? name) === name;
  const queue = survey.queues.get(name);
  if (returnsToParker || !queue) return usual;
  const reached = queuesAfterDeath(survey, queue, sending, 'rejected');
  if (reached === 'unknown' || reached.has(usual)) return usual;
  return [...reached].find((one) => readers.isOwn(one, survey)) ?? usual;
}
