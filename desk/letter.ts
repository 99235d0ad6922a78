// The parts of another program's dead letter that we save in the envelope in order to send it back later.
import type { LetterHashes, Route } from './store/sent-back.ts';
import { fieldsOf } from '../messages/body.ts';
import { type Metadata, receivedOf } from '../messages/received.ts';

/** The envelope's `received` field. */
export interface StoredLetter extends Metadata {
  /** `bytes` (the body) and `rawProperties` (the AMQP properties) hold the original wire bytes, Base64-encoded. */
  bytes: string;
  rawProperties: string;
  /** The ID of the virtual host from which we took it. If it is missing, see `UNRECORDED`. */
  virtualHost?: string | undefined;
  /** The automatic retry that this death has led to. `dueAt` is in epoch milliseconds. */
  retry?: { cycle: number; dueAt: number } | undefined;
  /** The queue that an operator has chosen for it. */
  sendTo?: string | undefined;
  /** Set if the redrive of this cycle has chosen that queue. `before` is the value that `sendTo` had until then. */
  redirect?: { cycle: number; before?: string | undefined } | undefined;
  death: Omit<Route, 'queue'> & {
    queue?: string | undefined;
    inferredQueue?: string | undefined;
    expiration?: string | undefined;
    hashes: LetterHashes;
  };
}

export function keptLetterOf(body: unknown): StoredLetter | undefined {
  const received = receivedOf(body);
  const { bytes, rawProperties, death } = fieldsOf(received);
  const isComplete = typeof bytes === 'string' && typeof rawProperties === 'string' && fieldsOf(death).hashes;
  return isComplete ? (received as StoredLetter) : undefined;
}
