// The body of a message, as people read it.

/** We stop unpacking a body at this size. */
export const MAX_UNPACKED_BYTES = 8 * 1024 * 1024;

export type Content =
  /** JSON, or the fields of a form. The wrapper keeps a number as it was written, for `writeJson`. */
  | { format: 'json'; json: { data: unknown } }
  | { format: 'text'; text: string }
  /** JSON with more levels than we can handle. */
  | { format: 'too_deep'; text: string }
  /** Also a text that is not in the character set that it declares. */
  | { format: 'binary' }
  | { format: 'too_large' }
  /** The kind hides fields, and we cannot tell where they are in a text. */
  | { format: 'hidden' };

export type LetterBody = Content & {
  /** The size as it arrived. */
  bytes: number;
  compression?: 'gzip' | 'deflate' | 'br' | undefined;
  /** Set if the kind's `decode` has failed. The content is then what we can read without it. */
  decodeError?: string | undefined;
};
