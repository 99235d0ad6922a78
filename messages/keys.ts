// Decoding replaces all bytes that are not UTF-8 with the same character, which would merge the keys of different messages.
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';

export const REPLACEMENT = '\uFFFD';
/** Valid UTF-8 never decodes to half of a surrogate pair, so a text with this mark cannot equal a valid one. */
const MARK = '\uDC00';

/** Decodes UTF-8. In other bytes, those beyond ASCII are spelled out, so different bytes always give different texts. */
export const losslessText = (bytes: Buffer): string =>
  isUtf8(bytes)
    ? bytes.toString()
    : bytes.toString('latin1').replace(/[\x80-\xff]/g, (byte) => MARK + byte.charCodeAt(0).toString(16));

/**
 * Guards a key that the user's code has decoded. If it has lost bytes, it gets the hashes of the inputs that are not UTF-8. It then matches only
 * a repetition of these inputs.
 */
export function distinctKey(key: string | undefined, inputs: () => Buffer[]): string | undefined {
  if (!key?.includes(REPLACEMENT)) return key;
  return [key, ...inputs().flatMap((input) => (isUtf8(input) ? [] : hash('sha256', input, 'hex')))].join(MARK);
}
