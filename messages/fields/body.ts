// The body of another program's letter, as people read it. We decode the stored bytes each time, so that a change of `decode` or `hide` also
// applies to old letters, and an erasure leaves no copy.
import { fieldsOf } from '../body.ts';
import type { Hide } from '../hide.ts';
import { inheritLongNumbers } from '../json.ts';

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

/** How the desk reads the letters of a kind from `deadLettersOf`. The functions take a parsed envelope. */
export interface ShowingLetters {
  /** Returns undefined if the message was not read from a queue. Never throws. */
  bodyOf: (envelope: unknown, parse?: (json: string) => unknown) => LetterBody | undefined;
  /** Lists the fields that the deaths and retries of a letter have changed. */
  changedFieldsOf: (envelope: unknown) => string[];
  /** Maps an exchange that we have declared for a redrive to the service's own. */
  exchangeOf: (name: string) => string;
  /** Whether the kind has `decode`, so that the stored JSON says nothing about a body. */
  hasDecoder: boolean;
  links: Readonly<Record<string, string>>;
}

/** Adds a body to the parsed envelope of its letter, so that `hide` finds the values in it. */
export function withBody(envelope: unknown, body: LetterBody): unknown {
  const fields = fieldsOf(envelope);
  const received = fieldsOf(fields.received);
  if (body.format !== 'json')
    return 'text' in body ? { ...fields, received: { ...received, text: body.text } } : envelope;
  // A service may have ignored the declared character set, so its errors can quote the values that we have stored as UTF-8.
  const other = fields.data !== body.json.data && { received: { ...received, storedData: fields.data } };
  return inheritLongNumbers({ ...fields, ...other, data: body.json.data }, body.json);
}

/** Call this before you mask with an envelope. It only changes the letters of a kind that has both `sendsBack` and `hide`. */
export function withDecodedBody(
  kind: { hide?: Hide; sendsBack?: ShowingLetters } | undefined,
  envelope: unknown,
): unknown {
  const body = kind?.hide && kind.sendsBack?.bodyOf(envelope);
  return body ? withBody(envelope, body) : envelope;
}
