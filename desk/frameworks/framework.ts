// What we can ask about a framework. Each framework has one file, and `all.ts` lists them. Kind definitions import these files, so they
// must not import a driver.
import type { QueueDelivery } from '../../messages/from.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';

export type Headers = QueueDelivery['headers'];

/** A message in a dead-letter queue. All of it is another program's input, so check the type of each value. */
export interface FailedMessage extends QueueDelivery {
  body: Buffer;
  /** The parsed body, or undefined if that is not JSON. */
  readonly data: unknown;
  /** The queue in which it died. Only a stored letter has this, and only if we know that queue. */
  diedIn?: string | undefined;
  /** Set if this is the message inside a wrapper. Its route is still that of the wrapper, which is either in the body or in a header. */
  wrapper?: Unwrapped & { framework: Framework };
}

/** What a service has recorded about a failure. */
export interface Report {
  /** Becomes the letter's cause. */
  error?: string | undefined;
  stack?: string | undefined;
  /** In epoch milliseconds. */
  time?: number | undefined;
  /** The queue in which the message has failed. */
  queue?: string | undefined;
  /** `routingKey` if `queue` is only the key of a message that came through the default exchange, and `guess` if it is less certain. */
  basis?: 'named' | 'routingKey' | 'guess' | undefined;
  /** How the message had reached that queue. */
  exchange?: string | undefined;
  routingKey?: string | undefined;
  /** How often the service had received it. */
  deliveries?: number | undefined;
}

/** The message inside a wrapper. */
export interface Unwrapped {
  body: Buffer;
  properties: Partial<Record<keyof QueueDelivery['properties'] | 'clusterId', unknown>>;
  /** The values are in wire format, see `wireValueOf`. */
  headers: [name: string, value: Buffer][];
  report: Report;
  /** Set if the message may differ from the one that was published. It says why, and what to do. Such a letter is not sent. */
  doubt?: string | undefined;
}

export interface Identity {
  /** Stays the same from one failure to the next, and differs between messages. */
  id?: string | undefined;
  /** The part of the body that does not change when the message fails. */
  content?: Buffer | undefined;
}

/** Every answer is optional. If a function throws, the message is an ordinary letter without that answer. */
export interface Framework {
  name: string;
  /** Returns the message inside the framework's wrapper, or undefined if this is not one. */
  unwrap?: (message: FailedMessage) => Unwrapped | undefined;

  /** Whether the framework has sent or handled the message. The rest of this group applies to those, and to the ones that it has wrapped. */
  recognizes?: (message: FailedMessage) => boolean;
  identityOf?: (message: FailedMessage) => Identity | undefined;
  /** The name of its task or class, for the title. The message has `data`, but may lack its `body`. */
  typeOf?: (message: FailedMessage) => unknown;
  reportOf?: (message: FailedMessage) => Report | undefined;
  /** Lists the queues in which the message may have failed, if its report names none. A single one is where it goes back to. */
  queuesOf?: (message: FailedMessage, survey: Survey | undefined) => string[];
  /** What a rejection means: the framework never wants the message again, or it has kept a copy of its own. */
  rejectionOf?: (message: FailedMessage) => 'given up' | 'copied' | undefined;
  /** If the framework rejects every failed attempt, returns how many came before this copy of the message. */
  retriesOf?: (message: FailedMessage) => number | undefined;
  /** Returns the route by which the message had reached `queue`, if no header records it but the framework's conventions show it. */
  routeOf?: (
    message: FailedMessage,
    queue: SurveyedQueue | undefined,
  ) => Pick<Report, 'exchange' | 'routingKey'> | undefined;
  /** The headers that it adds when it parks a message. We remove them from those letters only, because a publisher can use the same names. */
  failureHeaders?: RegExp;
  /** The headers in which it counts its retries. We remove them however the message has died. */
  retryHeaders?: RegExp;
  /** Returns the value that a counter of retries has after a redrive, or undefined for other headers. Both values are in wire format. */
  resetHeader?: (name: string, value: Buffer) => Buffer | undefined;
  /** Returns the body after a redrive. `mark` differs for each redrive. */
  resetBody?: (message: FailedMessage, mark: string) => Buffer;
  /** Whether its service may drop a message that it has parked as a duplicate, unless that comes back with a new `message_id`. */
  needsNewId?: (message: FailedMessage) => boolean;
  /** Says why the framework would not process the message properly, and what to do instead. */
  whyUseless?: (message: FailedMessage) => string | undefined;

  /** If the framework would park its failures in this queue, returns the pattern that takes such queues. */
  errorQueuePattern?: (queue: SurveyedQueue) => string | undefined;
  /** The names of the queues in which its messages wait for a retry. */
  delayQueues?: RegExp;
  /** Returns the advice for one of its services' queues, if a dead-letter policy would be wrong there. */
  adviceOn?: (queue: SurveyedQueue, survey: Survey) => string | undefined;
}
