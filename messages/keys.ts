// Decoding replaces all bytes that are not UTF-8 with the same character, which would merge the keys of different messages.
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';

export const REPLACEMENT = '\uFFFD';
/** Valid UTF-8 never decodes to half of a surrogate pair, so a string with this mark cannot equal a valid one. */
const MARK = '\uDC00';

/** Decodes UTF-8. If the input is invalid, its non-ASCII bytes are escaped, so that different inputs always give different strings. */
export const losslessText = (bytes: Buffer): string =>
  isUtf8(bytes)
    ? bytes.toString()
    : bytes.toString('latin1').replace(/[\x80-\xff]/g, (byte) => MARK + byte.charCodeAt(0).toString(16));

/**
 * Keeps keys distinct when user code has decoded them lossily. If the key has a replacement character, this appends the hashes of the inputs that
 * are not UTF-8, so that only identical inputs give the same key.
 */
export function distinctKey(key: string | undefined, inputs: () => Buffer[]): string | undefined {
  if (!key?.includes(REPLACEMENT)) return key;
  return [key, ...inputs().flatMap((input) => (isUtf8(input) ? [] : hash('sha256', input, 'hex')))].join(MARK);
}
