// Lists the frameworks, and asks them about a message or a queue.
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import { celery } from './celery.ts';
import { dramatiq } from './dramatiq.ts';
import { easyNetQ } from './easynetq.ts';
import type { FailedMessage, Framework } from './framework.ts';
import { handmade } from './handmade.ts';
import { kicks } from './kicks.ts';
import { massTransit } from './masstransit.ts';
import { nestJs } from './nestjs.ts';
import { nServiceBus } from './nservicebus.ts';
import { rascal } from './rascal.ts';
import { rebus } from './rebus.ts';
import { spring } from './spring.ts';
import { symfony } from './symfony.ts';
import { watermill } from './watermill.ts';
import { wolverine } from './wolverine.ts';

/**
 * Several frameworks can recognize one message, and the first answer wins. Spring comes late, because other programs also use its header
 * names.
 */
export const FRAMEWORKS: readonly Framework[] = [
  celery,
  massTransit,
  nServiceBus,
  rebus,
  wolverine,
  rascal,
  symfony,
  dramatiq,
  watermill,
  kicks,
  easyNetQ,
  spring,
  nestJs,
  handmade,
];

/** Asks each framework in turn, and returns the first answer. Malformed input must not stop a reader, so an error counts as no answer. */
export function firstAnswer<Answer>(
  frameworks: readonly Framework[],
  question: (framework: Framework) => Answer | undefined,
): Answer | undefined {
  for (const framework of frameworks)
    try {
      const answer = question(framework);
      if (answer !== undefined) return answer;
    } catch {
      // The next framework may have an answer.
    }
  return undefined;
}

const frameworksOfMessages = new WeakMap<FailedMessage, readonly Framework[]>();

/** Reading or sending a letter asks this many times, so the answer is cached. */
export function frameworksOf(message: FailedMessage): readonly Framework[] {
  const known = frameworksOfMessages.get(message);
  if (known) return known;
  const found = FRAMEWORKS.filter(
    (framework) =>
      framework === message.wrapper?.framework || firstAnswer([framework], ({ recognizes }) => recognizes?.(message)),
  );
  frameworksOfMessages.set(message, found);
  return found;
}

export const isDelayQueue = (name: string): boolean => FRAMEWORKS.some(({ delayQueues }) => delayQueues?.test(name));

export const errorQueuePatternOf = (queue: SurveyedQueue): string | undefined =>
  firstAnswer(FRAMEWORKS, ({ errorQueuePattern }) => errorQueuePattern?.(queue));

export const adviceOn = (queue: SurveyedQueue, survey: Survey): string | undefined =>
  firstAnswer(FRAMEWORKS, (framework) => framework.adviceOn?.(queue, survey));
