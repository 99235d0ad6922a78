// A row too large for one delivery is sent in chunks, so brokers do not need a higher `max_message_size`.
import { claimedMessageId, fieldsOf, MAX_KEPT_BYTES, MAX_IN_LIST, parsedOf } from '../messages/body.ts';
import type { Chunk } from '../messages/message.ts';
import { HEADERS } from './headers.ts';
import type { Publication } from './publisher.ts';

export const CHUNK_TYPE = 'ingestion:chunk';
const CHUNK_BYTES = 250_000;

/** Splits a row version's publication into chunks. Each body is a JSON header line followed by the chunk's bytes. */
export function inChunks(whole: Publication): Publication[] {
  const { messageId, type: kind, body } = whole;
  // Chunks are large, so make each one count as a full list of messages toward the prefetch limit of its consumer.
  const headers = { ...whole.headers, [HEADERS.members]: MAX_IN_LIST };
  return Array.from({ length: Math.ceil(body.length / CHUNK_BYTES) }, (_, n) => {
    const start = n * CHUNK_BYTES;
    const line = Buffer.from(`${JSON.stringify({ message_id: messageId, kind, start, size: body.length })}\n`);
    return {
      ...whole,
      type: CHUNK_TYPE,
      headers,
      body: Buffer.concat([line, body.subarray(start, start + CHUNK_BYTES)]),
    };
  });
}

/** Returns undefined if the body is not a chunk. */
export function readChunk(body: Buffer, version: number): Chunk | undefined {
  const end = body.indexOf('\n') + 1;
  const line = parsedOf(body.subarray(0, end));
  const { kind, start, size } = fieldsOf(line);
  const [messageId, bytes] = [claimedMessageId(line), body.subarray(end)];
  if (messageId === undefined || typeof kind !== 'string' || !isOffset(start) || !isOffset(size)) return undefined;
  return start + bytes.length <= size ? { messageId, version, kind, start, size, bytes } : undefined;
}

const isOffset = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= MAX_KEPT_BYTES;
