// Reads the body of another program's letter for people. We decode the stored bytes each time, so that a change of `decode` or `hide` also
// applies to old letters, and an erasure leaves no copy.
import { gunzipSync, inflateRawSync, inflateSync } from 'node:zlib';
import { fieldsOf, isDeeperThan } from '../body.ts';
import type { QueueDelivery } from '../from.ts';
import type { Hide } from '../hide.ts';
import { DEEPEST_NESTING, inheritLongNumbers, parseJson } from '../json.ts';

/** We stop unpacking a body at this size. */
export const MAX_UNPACKED_BYTES = 8 * 1024 * 1024;

export type Content =
  /** The wrapper keeps a long number exact for `writeJson`. */
  | { format: 'json'; json: { data: unknown } }
  | { format: 'text'; text: string }
  /** JSON with more levels than we can handle. */
  | { format: 'too_deep'; text: string }
  | { format: 'binary' }
  | { format: 'too_large' }
  /** The kind hides fields, and we cannot tell where they are in a text. */
  | { format: 'hidden' };

export type LetterBody = Content & {
  /** The size as it arrived. */
  bytes: number;
  compression?: 'gzip' | 'deflate' | undefined;
  /** Set if the kind's `decode` has failed. The content is then what we can read without it. */
  decodeError?: string | undefined;
};

/** How the desk reads the letters of a kind from `deadLettersOf`. The functions take a parsed envelope. */
export interface ShowingLetters {
  /** Returns undefined if the message was not read from a queue. Never throws. */
  bodyOf: (envelope: unknown) => LetterBody | undefined;
  /** Lists the fields that the deaths and retries of a letter have changed. */
  changedFieldsOf: (envelope: unknown) => string[];
  /** Maps an exchange that we have declared for a redrive to the service's own. */
  exchangeOf: (name: string) => string;
  /** Whether the kind has `decode`, so that the stored JSON says nothing about a body. */
  hasDecoder: boolean;
  links: Readonly<Record<string, string>>;
}

type Properties = QueueDelivery['properties'];

const UNPACKERS = [
  { compression: 'gzip', unpack: gunzipSync, fits: (bytes: Buffer) => bytes.readUInt16BE() === 0x1f8b },
  // This is the header of zlib, which Celery and Spring write. Text rarely passes both it and the checksum.
  {
    compression: 'deflate',
    unpack: inflateSync,
    fits: (bytes: Buffer) => (bytes.readUInt8() & 0x8f) === 8 && bytes.readUInt16BE() % 31 === 0,
  },
  // Raw deflate, which .NET writes, has no header.
  { compression: 'deflate', unpack: inflateRawSync, fits: (_: Buffer, encoding: string) => /deflate/i.test(encoding) },
] as const;

/** Never throws. A damaged archive counts as binary. */
export function readBytes(bytes: Buffer, properties: Properties): LetterBody {
  const size = { bytes: bytes.length };
  for (const { compression, unpack, fits } of UNPACKERS) {
    if (bytes.length < 2 || !fits(bytes, properties.contentEncoding ?? '')) continue;
    try {
      return { ...contentOf(unpack(bytes, { maxOutputLength: MAX_UNPACKED_BYTES }), properties), ...size, compression };
    } catch (error) {
      if (fieldsOf(error).code === 'ERR_BUFFER_TOO_LARGE') return { format: 'too_large', ...size, compression };
    }
  }
  return { ...contentOf(bytes, properties), ...size };
}

function contentOf(bytes: Buffer, properties: Properties): Content {
  const text = textIn(bytes, properties);
  if (text === undefined) return { format: 'binary' };
  try {
    // Check the text alone, because a text such as `1,"a":2` would be valid inside the wrapper.
    if (isDeeperThan(JSON.parse(text), DEEPEST_NESTING - 1)) return { format: 'too_deep', text };
    return { format: 'json', json: parseJson(`{"data":${text}}`) as { data: unknown } };
  } catch {
    return { format: 'text', text };
  }
}

/** Formats such as Protobuf are often valid UTF-8, but have control characters. */
const CONTROL = /[^\P{Cc}\t\n\r\f]/u;

function textIn(bytes: Buffer, { contentType = '', contentEncoding = '' }: Properties): string | undefined {
  // Spring writes the character set into the encoding, as in `gzip:UTF-8`.
  const charset =
    /charset="?([\w-]+)/i.exec(contentType)?.[1] ?? /(?:utf|iso|windows)-[\w-]+/i.exec(contentEncoding)?.[0];
  const isDeclaredText = /^text\/|xml|php/i.test(contentType);
  for (const label of new Set([charset ?? 'utf-8', 'utf-8']))
    try {
      const text = new TextDecoder(label, { fatal: true }).decode(bytes);
      if (isDeclaredText || !CONTROL.test(text)) return text;
    } catch {
      // The character set is unknown, or the bytes don't fit it.
    }
  return undefined;
}

/** Adds a body to the parsed envelope of its letter, so that `hide` finds the values in it. */
export function withBody(envelope: unknown, body: LetterBody): unknown {
  const fields = fieldsOf(envelope);
  if (body.format === 'json') return inheritLongNumbers({ ...fields, data: body.json.data }, body.json);
  return 'text' in body ? { ...fields, received: { ...fieldsOf(fields.received), text: body.text } } : envelope;
}

/** Call this before you mask with an envelope. It only changes the letters of a kind that has both `sendsBack` and `hide`. */
export function withDecodedBody(
  kind: { hide?: Hide; sendsBack?: ShowingLetters } | undefined,
  envelope: unknown,
): unknown {
  const body = kind?.hide && kind.sendsBack?.bodyOf(envelope);
  return body ? withBody(envelope, body) : envelope;
}
