// The envelope keeps these parts of another program's dead letter, so that it can be sent back.
import type { LetterHashes, Route } from '../../../db/destination/dead-letters/sent-back.ts';
import { fieldsOf } from '../../../messages/body.ts';
import { type Metadata, receivedOf } from '../../../messages/received.ts';

/** The field `received` of the envelope. */
export interface KeptLetter extends Metadata {
  /** The body and the AMQP properties as they were on the wire, in Base64. */
  bytes: string;
  rawProperties: string;
  death: Omit<Route, 'queue'> & { queue?: string | undefined; expiration?: string | undefined; hashes: LetterHashes };
}

export function keptLetterOf(body: unknown): KeptLetter | undefined {
  const received = receivedOf(body);
  const { bytes, rawProperties, death } = fieldsOf(received);
  const isComplete = typeof bytes === 'string' && typeof rawProperties === 'string' && fieldsOf(death).hashes;
  return isComplete ? (received as KeptLetter) : undefined;
}
