// Decoding turns every invalid UTF-8 byte into this character, which could make different message keys collide.
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';

export const REPLACEMENT = '\uFFFD';
/** Valid UTF-8 never decodes to a lone surrogate, so a string with this marker cannot collide with valid text. */
const MARK = '\uDC00';

/** Decodes UTF-8. If the input is invalid, its non-ASCII bytes are escaped, so that different inputs always give different strings. */
export const losslessText = (bytes: Buffer): string =>
  isUtf8(bytes)
    ? bytes.toString()
    : bytes.toString('latin1').replace(/[\x80-\xff]/g, (byte) => MARK + byte.charCodeAt(0).toString(16));

/**
 * Prevents collisions between keys that user code decoded lossily. If the key contains a replacement character, appends a hash of each
 * non-UTF-8 input, so that only identical inputs produce the same key.
 */
export function distinctKey(key: string | undefined, inputs: () => Buffer[]): string | undefined {
  if (!key?.includes(REPLACEMENT)) return key;
  return [key, ...inputs().flatMap((input) => (isUtf8(input) ? [] : hash('sha256', input, 'hex')))].join(MARK);
}
