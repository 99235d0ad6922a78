// Keeps the bytes of a request while the host application's parser reads them. Its parsed body is of no use to us, because it has rounded
// long numbers, and a webhook's signature covers the exact bytes.
import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { MAX_PAYLOAD_BYTES } from '../../messages/body.ts';

const copies = new WeakMap<IncomingMessage, { chunks: unknown[]; onData: (chunk: Buffer) => void }>();
const recovered = new WeakMap<IncomingMessage, Readable>();

/** Call this before the host reads the body. A copy ends just above the largest limit of any route, which then rejects it. */
export function copyBody(raw: IncomingMessage): void {
  if (copies.has(raw) || raw.readableDidRead) return;
  const chunks: Buffer[] = [];
  let size = 0;
  const onData = (chunk: Buffer) => {
    if (size <= MAX_PAYLOAD_BYTES) chunks.push(chunk);
    size += chunk.length;
  };
  copies.set(raw, { chunks, onData });
  // Unlike `on`, this does not make the stream flow.
  raw.prependListener('data', onData);
}

/** Ends the copying. Resolves with false if the host has read the body and there is no exact copy. Rejects if the client disconnects. */
export async function recoverBody(raw: IncomingMessage): Promise<boolean> {
  const copy = copies.get(raw);
  const isTouched = raw.readableDidRead || raw.readableFlowing === true;
  if (!copy) return !raw.readableDidRead;
  if (isTouched && !raw.readableEnded) await finished(raw.resume());
  raw.off('data', copy.onData);
  if (isTouched) recovered.set(raw, Readable.from(copy.chunks));
  // After `setEncoding`, the chunks are decoded text.
  return copy.chunks.every((chunk) => Buffer.isBuffer(chunk));
}

/** The stream from which to read the body of a request. */
export const bodyOf = (raw: IncomingMessage): Readable => recovered.get(raw) ?? raw;
