import { missedAddressIn, remedyForRefusal, withHostedAddress } from '../management-refusals.ts';
import { CONSUMER_TAG } from '../subscription.ts';
import type { SurveyedQueue } from '../survey.ts';
/** A risk of reading another program's queue, or of sending to it. */
export interface Hazard {
  /** `go on` is only reported. `wait` ends automatically, and `refuse` needs an operator. */
  verdict: 'go on' | 'wait' | 'refuse';
  /** Begins in lowercase, and has no period. */
  text: string;
  /** A sentence without a period. */
  remedy: string;
  /** The name of the check in `doctor`, unless it is `queue`. */
  topic?: 'consumers' | 'management' | 'copies';
}

export const hazard = (verdict: Hazard['verdict'], text: string, remedy: string): Hazard => ({ verdict, text, remedy });

export const describeHazard = ({ text, remedy }: Hazard): string => `${text}. ${remedy}`;

/** Returns the hazard that keeps us from going on, if any. */
export const obstacleIn = <T extends Hazard>(hazards: readonly T[]): T | undefined =>
  hazards.find(({ verdict }) => verdict === 'refuse') ?? hazards.find(({ verdict }) => verdict === 'wait');

/** Takes the message of a `ManagementError`. The result has no final period. */
export const remedyForManagement = (error: string): string =>
  remedyForRefusal(error) ??
  (missedAddressIn(error)
    ? withHostedAddress(
        'Check that RabbitMQ is running. Enable the plugin rabbitmq_management, or set RABBITMQ_MANAGEMENT_URL to its address',
        error,
      )
    : 'Set RABBITMQ_MANAGEMENT_URL, and give our user the tag monitoring');

export const unchecked = (what: string, error = 'it does not list the queue'): Hazard => ({
  verdict: 'go on',
  text: `${what} could not be checked without the management API (${error})`,
  remedy: remedyForManagement(error),
  topic: 'management',
});

/** Lists up to three names. */
export const listOf = (names: readonly string[]): string =>
  names.length > 3 ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more` : names.join(', ');

export const isOurs = (consumerTag: string): boolean => consumerTag.startsWith(CONSUMER_TAG);

/** Whether another program consumes the queue. */
export const isServed = (queue: SurveyedQueue | undefined): boolean => queue?.consumers?.every(isOurs) === false;
