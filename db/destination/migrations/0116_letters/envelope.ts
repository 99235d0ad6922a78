// Releases 1.3.0 to 1.8.0 stored a letter as a job, whose body was a JSON envelope with the message in Base64.
import { fieldsOf } from '../../../../messages/body.ts';

export interface Hashes {
  body: string;
  id?: string | null;
  death: string;
}

/** The field `received` of an envelope. */
interface Received {
  bytes: string;
  rawProperties: string;
  /** The dead-letter queue, and how the letter has reached it. */
  queue?: string;
  exchange?: string;
  routingKey?: string;
  headers?: Record<string, unknown>;
  virtualHost?: string;
  /** Set if this death has led to the automatic retry of a cycle. */
  retry?: { cycle: number };
  /** The queue that an operator has chosen. */
  sendTo?: string;
  /** Set if the redrive of this cycle has chosen that queue. `before` is the value that `sendTo` had until then. */
  redirect?: { cycle: number; before?: string };
  death: Partial<Record<'queue' | 'inferredQueue' | 'basis' | 'exchange' | 'routingKey' | 'expiration', string>> & {
    cc?: string[];
    hashes: Hashes;
  };
}

export type Envelope = Omit<Received, 'bytes' | 'rawProperties'> & Record<'body' | 'properties', Buffer>;

/** Node skips the characters that are not Base64, so a damaged text would otherwise decode without an error. */
function decode(text: unknown): Buffer | undefined {
  if (typeof text !== 'string') return undefined;
  const bytes = Buffer.from(text, 'base64');
  return bytes.toString('base64') === text ? bytes : undefined;
}

function parse(stored: Buffer): unknown {
  try {
    return JSON.parse(stored.toString());
  } catch {
    return undefined;
  }
}

/** Returns undefined unless the body is the complete envelope of a letter. */
export function openEnvelope(stored: Buffer): Envelope | undefined {
  const { bytes, rawProperties, ...rest } = fieldsOf(fieldsOf(parse(stored)).received);
  const [body, properties] = [decode(bytes), decode(rawProperties)];
  if (!body || !properties || !fieldsOf(rest.death).hashes) return undefined;
  return { ...(rest as Omit<Envelope, 'body' | 'properties'>), body, properties };
}

/** Returns the content of the column `letters.route`. */
export function routeOf({ exchange = '', routingKey = '', death: stored }: Envelope): Buffer {
  const { queue, inferredQueue, basis, cc, expiration } = stored;
  const death = {
    queue,
    inferredQueue,
    basis,
    exchange: stored.exchange,
    routingKey: stored.routingKey,
    cc,
    expiration,
  };
  return Buffer.from(JSON.stringify({ exchange, routingKey, death }));
}

/** Returns the reason for which RabbitMQ has dead-lettered the message from its queue, if it has. */
export function reasonOfBroker({ headers, death }: Envelope): unknown {
  const entries = headers?.['x-death'];
  const reasons = (Array.isArray(entries) ? entries.map(fieldsOf) : [])
    .filter(({ queue }) => queue === death.queue)
    .map(({ reason }) => reason);
  return reasons.find((reason) => reason === 'rejected' || reason === 'delivery_limit') ?? reasons[0];
}
