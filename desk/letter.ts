// Describes another program's dead letter as we store it. Kind definitions import this module, so it must not import a driver.
import type { QueueDelivery } from '../messages/from.ts';

/** Hashes, formatted as UUIDs. */
export interface LetterHashes {
  body: string;
  /** Undefined if the message has no ID. */
  id: string | undefined;
  /** Identifies one death. It stays the same if RabbitMQ redelivers the letter. */
  death: string;
}

/** Says which queue a message has died in or goes to, and how it is routed there. */
export interface Route {
  queue: string;
  /** How we know the queue: from a header, from the routing key, from where the message expired, or by a guess. */
  basis?: 'named' | 'routingKey' | 'expiry' | 'guess' | undefined;
  exchange?: string | undefined;
  routingKey?: string | undefined;
  /** Further routing keys, from the header `CC`. */
  cc?: readonly string[] | undefined;
}

/** Where a letter has last died, as far as we could tell when we read it. */
export interface PlaceOfDeath extends Omit<Route, 'queue'> {
  queue?: string | undefined;
  /** Set if nothing names the queue, but the survey has left only one. */
  inferredQueue?: string | undefined;
  /** The property `expiration`, which RabbitMQ removes when it dead-letters a message. */
  expiration?: string | undefined;
}

/**
 * `queue`, `exchange` and `routingKey` say how the letter has reached its dead-letter queue. `headers` and `properties` are decoded from
 * `rawProperties`. If a framework has wrapped the message, they describe the message inside, and the bytes are still those of the wrapper.
 */
export interface StoredLetter extends QueueDelivery {
  messageId: string;
  body: Buffer;
  rawProperties: Buffer;
  /** The ID of the virtual host from which we took it, or `UNRECORDED`. */
  virtualHost: string;
  death: PlaceOfDeath;
  hashes: LetterHashes;
  /** The queue that an operator has chosen for it. */
  sendTo?: string | undefined;
}
