import type { KeptMessage, Message } from '../../messages/message.ts';
import type { Position } from '../../messages/steps.ts';

/** A source of work for a lane: its queue in the broker, or the scheduler. `Raw` is its unit of work, a delivery or a lease. */
export interface Feed<Raw = unknown> {
  /** True if its messages count against shared limits from the moment they are handed out, so that they must not wait in the limiter. */
  isRationed: boolean;
  /** True if its running attempts must be claimed, because no lease tells other consumers about them. */
  needsClaims?: boolean;
  /** Passes work to the pipeline until the feed or the consumer stops. */
  run(): Promise<void>;
  /** Whether a message may run in this lane. If not, it goes to `retryLater`. */
  belongsHere(message: Message): boolean;
  /** Returns false while a message must not start. The feed then calls the limiter's `startNext`, or takes the message back. */
  isReady?(message: Message): boolean;
  /** Whether the feed has taken this work back, so that another consumer may have it. */
  isReturned(raw: Raw): boolean;
  /** Called for work whose messages are all done. */
  done(finished: readonly Raw[]): void;
  /** Takes back a message whose attempt was interrupted. It keeps its place. */
  giveBack(message: Message): void;
  /** Takes back messages that cannot start now, and queues them again. */
  retryLater(messages: readonly Message[]): void;
  /** Stops taking new work. */
  stop(failure?: Error): void;
  /** Called after all work has ended. Never rejects. */
  close?(): Promise<void> | void;
}

/** What a feed passes to the pipeline. */
export interface Work<Raw = unknown> {
  raw: Raw;
  /** True if another consumer has had this work, and may have crashed halfway through. */
  redelivered: boolean;
  members: Member[];
}

/** The rows of messages in the destination, by their IDs. */
export type Rows = Map<string, KeptMessage>;

/** Names a message, and the right to run it: either a lease, or the position (the last finished attempt) that it must still be at. */
export interface Member extends Partial<Position> {
  messageId: string;
  hasLease?: boolean;
  /** Only set if the delivery contains the message itself. */
  message?: Message;
  /** When the application sent the message, in Unix microseconds, or 0 if the header is missing. */
  issued?: number;
  /** The other ID of the message's key. See `idsOfKey`. */
  alias?: string | undefined;
  /** True if the ticket came from an untrusted user, in which case the last attempt may not have been recorded yet. */
  isForeign?: boolean;
  /** True if a previous consumer may have run an attempt for this message. Cleared by `late-attempts.ts`. */
  mayHaveRun?: boolean;
}

export const idOf = ({ messageId }: { messageId: string }): string => messageId;
