// Turns bytes into text and back. A byte order mark decides the character set, or else the sender's label, or else it is UTF-8.
import { MIMEType } from 'node:util';
import { getBOMEncoding, normalizeEncoding, TextDecoder } from '@exodus/bytes/encoding.js';
import { createMultibyteEncoder } from '@exodus/bytes/multi-byte.js';
import { createSinglebyteEncoder } from '@exodus/bytes/single-byte.js';

/** Returns the parameter `charset`. The type itself may be malformed, because RabbitMQ accepts any text there. */
export function charsetOf(contentType = ''): string | undefined {
  const at = contentType.indexOf(';');
  return at < 0 ? undefined : (new MIMEType(`text/plain${contentType.slice(at)}`).params.get('charset') ?? undefined);
}

/** Returns the name that the Encoding Standard gives to a label, or undefined. Punctuation may differ, as in Python's `latin-1`. */
export function encodingNamed(label: string): string | undefined {
  const name = normalizeEncoding(label) ?? normalizeEncoding(label.replace(/[^a-z\d]/gi, ''));
  return name === null || name === 'replacement' ? undefined : name;
}

/** Returns the encoding of a text that begins with these bytes, or undefined if its label is unknown. */
export function encodingOf(start: Uint8Array, label = 'utf-8'): string | undefined {
  // This label leaves the byte order open. Only in big-endian order does a text begin with two zeros in these places.
  const isBigEndian = /^utf-16$/i.test(label) && start[0] === 0 && start[2] === 0;
  return getBOMEncoding(start) ?? (isBigEndian ? 'utf-16be' : encodingNamed(label));
}

/** Node's own `TextDecoder` reads Windows-1252 as Latin-1 on Node 20. This one also drops a byte order mark. */
export const decoderOf = (encoding: string, { fatal } = { fatal: true }) => new TextDecoder(encoding, { fatal });

/** Returns undefined if the label is unknown, or if the bytes don't fit the character set. */
export function decodeText(bytes: Uint8Array, label?: string): string | undefined {
  const encoding = encodingOf(bytes, label);
  try {
    return encoding && decoderOf(encoding).decode(bytes);
  } catch {
    return undefined;
  }
}

export const hasByteOrderMark = (bytes: Uint8Array): boolean => getBOMEncoding(bytes) !== null;

const MULTI_BYTE = /^(big5|euc-|gb|iso-2022-jp|shift_jis)/;

function encoderOf(encoding: string): (text: string) => Uint8Array {
  if (encoding === 'utf-8') return (text) => Buffer.from(text);
  if (encoding === 'utf-16le') return (text) => Buffer.from(text, 'utf16le');
  if (encoding === 'utf-16be') return (text) => Buffer.from(text, 'utf16le').swap16();
  return MULTI_BYTE.test(encoding) ? createMultibyteEncoder(encoding) : createSinglebyteEncoder(encoding);
}

/** The Encoding Standard reads ASCII and some ISO sets as their Windows supersets, but services don't know the added characters. */
function isBeyond(label: string, encoding: string, byte: number): boolean {
  if (byte < 0x80 || !encoding.startsWith('windows-') || /125\d|874/.test(label)) return false;
  return byte < 0xa0 || /ascii|ansi/i.test(label);
}

/**
 * Writes a text that replaces `original`, and keeps its byte order and its mark. Returns undefined if the label is unknown, or if a character
 * cannot be written.
 */
export function encodeLike(original: Uint8Array, text: string, label = 'utf-8'): Buffer | undefined {
  const encoding = encodingOf(original, label);
  if (encoding === undefined) return undefined;
  try {
    const bytes = Buffer.from(encoderOf(encoding)(hasByteOrderMark(original) ? `\uFEFF${text}` : text));
    const isForeign = (byte: number) => isBeyond(label, encoding, byte) && !original.includes(byte);
    // Some encoders substitute a similar character, such as a backslash for the yen sign.
    return decoderOf(encoding).decode(bytes) === text && ![...new Set(bytes)].some(isForeign) ? bytes : undefined;
  } catch {
    return undefined;
  }
}
