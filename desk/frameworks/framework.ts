// The interface through which we read the conventions of a framework. Each framework has one file, and `all.ts` lists them. Kind
// definitions import these files, so they must not import a driver.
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
  /**
   * Set if the framework has wrapped this message, in a body or in a header. The queue, exchange and routing key are then those of the
   * wrapper.
   */
  wrapper?: Unwrapped & { framework: Framework };
}

/** The details that a service has recorded about a failure. */
export interface Report {
  /** The error becomes the letter's cause. */
  error?: string | undefined;
  stack?: string | undefined;
  /** In epoch milliseconds. */
  time?: number | undefined;
  /** The queue in which the message has failed. */
  queue?: string | undefined;
  /**
   * How certain `queue` is. With `routingKey`, we took it from the key of a message that came through the default exchange. A `guess` is
   * even less certain.
   */
  basis?: 'named' | 'routingKey' | 'guess' | undefined;
  /** The exchange and routing key by which the message had reached that queue. */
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
  /** Set if the message may differ from the one that was published. The text says why, and what to do. We refuse to send such a letter. */
  doubt?: string | undefined;
}

export interface Identity {
  /** The ID stays the same from one failure to the next, and differs between messages. */
  id?: string | undefined;
  /** The part of the body that does not change when the message fails. */
  content?: Buffer | undefined;
}

/** All functions are optional. If one of them throws, we treat the letter as if the framework lacked that function. */
export interface Framework {
  name: string;
  /** Returns the message inside the framework's wrapper, or undefined if this is not one. */
  unwrap?: (message: FailedMessage) => Unwrapped | undefined;

  /**
   * Whether the framework has sent or handled the message. We only call the other functions in this group for messages that it recognizes
   * or has wrapped.
   */
  recognizes?: (message: FailedMessage) => boolean;
  identityOf?: (message: FailedMessage) => Identity | undefined;
  /** Returns the name of the message's task or class, for the title. The message has `data`, but may lack its `body`. */
  typeOf?: (message: FailedMessage) => unknown;
  reportOf?: (message: FailedMessage) => Report | undefined;
  /**
   * Lists the queues in which the message may have failed, if its report names none. If there is only one, a redrive sends the message
   * there.
   */
  queuesOf?: (message: FailedMessage, survey: Survey | undefined) => string[];
  /** Says why the framework has rejected the message: it has given up, or it has published a copy with which it continues. */
  rejectionOf?: (message: FailedMessage) => 'given up' | 'copied' | undefined;
  /** If the framework rejects every failed attempt, returns how many came before this copy of the message. */
  retriesOf?: (message: FailedMessage) => number | undefined;
  /** Returns the route by which the message had reached `queue`, if no header records it but the framework's conventions show it. */
  routeOf?: (
    message: FailedMessage,
    queue: SurveyedQueue | undefined,
  ) => Pick<Report, 'exchange' | 'routingKey'> | undefined;
  /**
   * The headers that the framework adds when it parks a message. We only remove them from parked letters, because a publisher can use the
   * same names.
   */
  failureHeaders?: RegExp;
  /** The headers in which the framework counts its retries. We remove them from all letters. */
  retryHeaders?: RegExp;
  /** Returns the value that a counter of retries has after a redrive, or undefined for other headers. Both values are in wire format. */
  resetHeader?: (name: string, value: Buffer) => Buffer | undefined;
  /** Returns the body after a redrive. `mark` differs for each redrive. */
  resetBody?: (message: FailedMessage, mark: string) => Buffer;
  /** Whether the message needs a new `message_id`, because its service remembers the old one, and would drop the message as a duplicate. */
  needsNewId?: (message: FailedMessage) => boolean;
  /** Says why the framework would not process the message properly, and what to do instead. */
  whyUseless?: (message: FailedMessage) => string | undefined;

  /** If the framework would park its failures in this queue, returns the pattern that takes such queues. */
  errorQueuePattern?: (queue: SurveyedQueue) => string | undefined;
  /** The names of the queues in which the framework's messages wait for a retry. */
  delayQueues?: RegExp;
  /** If the queue belongs to this framework, and a dead-letter policy would be wrong for it, returns what to do instead. */
  adviceOn?: (queue: SurveyedQueue, survey: Survey) => string | undefined;
}
