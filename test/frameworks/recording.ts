// The format of the files in `recordings/`. Each one shows what a framework declares, what it publishes, and what its failures look like.
import { isUtf8 } from 'node:buffer';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Message, Options } from 'amqplib';

export const RECORDINGS = join(import.meta.dirname, '../../desk/frameworks/recordings');

type Table = Record<string, unknown>;

/** The properties have amqplib's names. A binary header is written as `{ "base64": "..." }`. */
export interface RecordedMessage {
  exchange: string;
  routingKey: string;
  properties: Omit<Options.Publish, 'headers'> & { headers?: Table };
  body?: string;
  bodyBase64?: string;
}

export interface Topology {
  exchanges: { name: string; type: string; arguments: Table }[];
  queues: { name: string; arguments: Table }[];
  bindings: { source: string; destination: string; destination_type: string; routing_key: string; arguments: Table }[];
}

/** The acceptance test expects these results of a framework. */
export interface Expectations {
  name: string;
  /** The queue of the service. */
  queue: string;
  /** The queue in which its failures end. */
  errorQueue: string;
  /** A pattern for `--take`. */
  take: string;
  /** A text that the desk must show, or null if the framework records no error. */
  error: string | null;
  failsBy: 'rejecting' | 'parking';
  /** How often the framework runs the handler before it gives up. Default: 1. */
  attempts?: number;
  /** Whether `--retry` applies to its letters. Default: true if it fails by rejecting. */
  getsRetries?: boolean;
  /** Set if it also rejects an attempt after it has scheduled a retry. */
  rejectsEachAttempt?: boolean;
}

export interface Recording extends Expectations {
  source: string;
  topology: Topology;
  /** Whether a header that the framework does not know gets from a delivery into its letter. */
  keepsHeaders: boolean;
  /** Set if the service drops a message whose `message_id` it has seen. */
  hasInbox?: boolean;
  /** Set if the service reads its queue with `basic.get`. */
  polls?: boolean;
  /** The other queues that have consumers. */
  alsoRead?: string[];
  messages: {
    published: RecordedMessage;
    /** The letters of the earlier attempts, with `rejectsEachAttempt`. */
    copies?: RecordedMessage[];
    /** The delivery from `errorQueue`. */
    letter: RecordedMessage;
  }[];
}

export const readRecordings = (): Recording[] =>
  readdirSync(RECORDINGS)
    .filter((file) => file.endsWith('.json'))
    .map((file) => JSON.parse(readFileSync(join(RECORDINGS, file), 'utf8')) as Recording);

export const bodyOf = ({ body = '', bodyBase64 }: RecordedMessage): Buffer =>
  bodyBase64 === undefined ? Buffer.from(body) : Buffer.from(bodyBase64, 'base64');

export const propertiesOf = ({ properties }: RecordedMessage): RecordedMessage['properties'] =>
  JSON.parse(JSON.stringify(properties), (_, value: { base64?: unknown } | null) =>
    typeof value?.base64 === 'string' ? Buffer.from(value.base64, 'base64') : value,
  ) as RecordedMessage['properties'];

export function toRecorded({ fields: { exchange, routingKey }, properties, content }: Message): RecordedMessage {
  const text = JSON.stringify(properties, (_, value: { type?: unknown; data: number[] } | null) =>
    value?.type === 'Buffer' ? { base64: Buffer.from(value.data).toString('base64') } : value,
  );
  return {
    exchange,
    routingKey,
    properties: JSON.parse(text) as RecordedMessage['properties'],
    ...(isUtf8(content) ? { body: content.toString() } : { bodyBase64: content.toString('base64') }),
  };
}
