// Unpacks, decodes and parses the body of another program's letter, as its properties declare it.
import zlib from 'node:zlib';
import { fieldsOf, isDeeperThan } from '../../messages/body.ts';
import { charsetOf, decodeText, encodingNamed } from '../../messages/charsets.ts';
import type { QueueDelivery } from '../../messages/from.ts';
import { DEEPEST_NESTING, parseAsWritten } from '../../messages/json.ts';
import { type Content, type LetterBody, MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { FORM_TYPE, isForm, parseForm } from './form.ts';

type Properties = QueueDelivery['properties'];
export type Unread = Pick<QueueDelivery, 'properties' | 'headers'> & { body: Buffer };
type Parse = (json: string) => unknown;

/** The default quality of Brotli is meant for static files, and is many times slower. */
const BROTLI = { params: { [zlib.constants.BROTLI_PARAM_QUALITY]: 5 } };

const ARCHIVES = [
  {
    compression: 'gzip',
    unpack: zlib.gunzipSync,
    pack: zlib.gzipSync,
    fits: (bytes: Buffer) => bytes.readUInt16BE() === 0x1f8b,
  },
  // This is the header of zlib, which Celery and Spring write. Text rarely passes both it and the checksum.
  {
    compression: 'deflate',
    unpack: zlib.inflateSync,
    pack: zlib.deflateSync,
    fits: (bytes: Buffer) => (bytes.readUInt8() & 0x8f) === 8 && bytes.readUInt16BE() % 31 === 0,
  },
  // Raw deflate, which .NET writes, and Brotli have no header.
  {
    compression: 'deflate',
    unpack: zlib.inflateRawSync,
    pack: zlib.deflateRawSync,
    fits: (_: Buffer, said: string) => /deflate/i.test(said),
  },
  {
    compression: 'br',
    unpack: zlib.brotliDecompressSync,
    pack: (bytes: Buffer) => zlib.brotliCompressSync(bytes, BROTLI),
    fits: (_: Buffer, said: string) => /\bbr(otli)?\b/i.test(said),
  },
] as const;

export interface Archive {
  compression: NonNullable<LetterBody['compression']>;
  /** Undefined if the content is too large. */
  content: Buffer | undefined;
  /** Compresses other content in the same format. */
  pack: (content: Buffer) => Buffer;
}

/** Returns undefined if the body is not compressed, or is damaged. Celery names its compression in a header. */
export function archiveOf({ body: bytes, properties, headers }: Unread): Archive | undefined {
  const said = [properties.contentEncoding, headers.compression].filter((one) => typeof one === 'string').join();
  for (const { compression, unpack, pack, fits } of ARCHIVES) {
    if (bytes.length < 2 || !fits(bytes, said)) continue;
    try {
      return { compression, pack, content: unpack(bytes, { maxOutputLength: MAX_UNPACKED_BYTES }) };
    } catch (error) {
      if (fieldsOf(error).code === 'ERR_BUFFER_TOO_LARGE') return { compression, pack, content: undefined };
    }
  }
  return undefined;
}

/** Never throws. A damaged archive counts as binary. */
export function readBytes(message: Unread, parse = parseAsWritten): LetterBody {
  const { body, properties } = message;
  const archive = archiveOf(message);
  if (!archive) return { ...contentOf(body, properties, parse), bytes: body.length };
  const { content, compression } = archive;
  if (!content) return { format: 'too_large', bytes: body.length, compression };
  return { ...contentOf(content, properties, parse), bytes: body.length, compression };
}

const XML_DECLARATION = /^<\?xml\s[^>]*?\bencoding\s*=\s*["']([^"']+)/;

/** Returns the label of the character set that a letter declares, if any. `start` is the beginning of its body. */
export function declaredCharset({ contentType, contentEncoding = '' }: Properties, start: string): string | undefined {
  return (
    charsetOf(contentType) ??
    // Spring and Celery write it into the encoding, as in `gzip:UTF-8`.
    contentEncoding.split(/[\s,:;=]+/).find(encodingNamed) ??
    XML_DECLARATION.exec(start)?.[1]
  );
}

/** Like `declaredCharset`, for a body that is still undecoded. */
export function charsetOfBytes(bytes: Buffer, properties: Properties): string | undefined {
  // A declaration that is legible as ASCII is not in UTF-16, although .NET often says so.
  return declaredCharset(properties, bytes.toString('latin1', 0, 200).replace(/utf-16/i, 'utf-8'));
}

/** Formats such as Protobuf are often valid UTF-8, but have control characters. */
const CONTROL = /[^\P{Cc}\t\n\r\f]/u;
/** UTF-32 and undeclared UTF-16 begin like this. */
const WIDE = /^.?\0/s;
const JSON_LINES_TYPE = /ndjson|json-?l/i;

function contentOf(bytes: Buffer, properties: Properties, parse: Parse): Content {
  const { contentType = '' } = properties;
  const charset = charsetOfBytes(bytes, properties);
  const text = bytes.length === 0 ? '' : decodeText(bytes, charset);
  if (text === undefined) return { format: 'binary' };
  // JSON comes first, because some clients send it with the type of a form.
  const json =
    jsonIn(text, parse) ?? (JSON_LINES_TYPE.test(contentType) ? jsonIn(listOfLines(text), parse) : undefined);
  if (json) return json === 'too_deep' ? { format: 'too_deep', text } : { format: 'json', json };
  if (FORM_TYPE.test(contentType) && isForm(text)) {
    const data = parseForm(bytes, charset);
    return data ? { format: 'json', json: { data } } : { format: 'binary' };
  }
  const isBinary = (/^text\/|xml|php/i.test(contentType) ? WIDE : CONTROL).test(text);
  return isBinary ? { format: 'binary' } : { format: 'text', text };
}

const listOfLines = (text: string): string => text.trim() && `[${text.trim().split(/\n\s*/).join()}]`;

function jsonIn(text: string, parse: Parse): { data: unknown } | 'too_deep' | undefined {
  try {
    // Check the text alone, because a text such as `1,"a":2` would be valid inside the wrapper.
    if (isDeeperThan(JSON.parse(text), DEEPEST_NESTING - 1)) return 'too_deep';
    return parse(`{"data":${text}}`) as { data: unknown };
  } catch {
    return undefined;
  }
}
