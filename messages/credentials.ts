// Hides the headers of a received message that look like credentials. That needs no option, and the stored message keeps them.
import { isUtf8 } from 'node:buffer';
import { HIDDEN } from '../runtime/added-values.ts';
import { rememberingAll } from '../runtime/remembering.ts';
import { BodyError, DEEPEST_NESTING, fieldsOf } from './body.ts';
import { createFinder, maskSpans, mergeSpans } from './find-values.ts';
import { inheritLongNumbers } from './json.ts';
import { looksSecret } from './secret-names.ts';

const NAME = /(authori[sz]ation|authentication|cookies?|bearer|(^|[-_.])auth|subscription-key)$/i;
/** A bearer token or a JSON Web Token is a credential under any name. */
const VALUE = /^(Bearer \S{8,}|eyJ[\w-]+\.[\w-]+\.[\w.-]*)$/;
/** A shorter value would be found in other text by chance. */
const SHORTEST = 8;

/** Each letter has about the same headers, but their senders choose the names. */
const REMEMBERED_NAMES = 1_000;

export const isCredentialName = rememberingAll(
  (name: string): boolean => NAME.test(name) || looksSecret(name.replaceAll('.', '-')),
  REMEMBERED_NAMES,
);

const isCredential = (name: string, value: unknown): boolean =>
  value !== null && value !== undefined && (isCredentialName(name) || (typeof value === 'string' && VALUE.test(value)));

const headersIn = (envelope: unknown): unknown => fieldsOf(fieldsOf(envelope).received).headers;

/** Copies a JSON value. `replace` returns undefined for the parts that it leaves as they are. */
function replaceIn(value: unknown, replace: (name: string, part: unknown) => unknown, depth = 0): unknown {
  if (typeof value !== 'object' || value === null || depth > DEEPEST_NESTING) return value;
  const entries = Object.entries(value).map(([name, part]: [string, unknown]): [string, unknown] => [
    name,
    replace(name, part) ?? replaceIn(part, replace, depth + 1),
  ]);
  const copy = Array.isArray(value) ? entries.map(([, part]) => part) : Object.fromEntries(entries);
  return inheritLongNumbers(copy, value);
}

/** Returns the headers of an envelope as readers see them, and the values that they don't see. */
function splitHeaders(envelope: unknown): { headers: unknown; hidden: unknown[] } {
  const hidden: unknown[] = [];
  const headers = replaceIn(headersIn(envelope), (name, value) => {
    if (!isCredential(name, value)) return undefined;
    hidden.push(value);
    return HIDDEN;
  });
  return { headers, hidden };
}

/** Unlike `splitHeaders`, this does not copy the headers, because it runs for each message that we read. */
function holdsCredential(table: unknown, depth = 0): boolean {
  if (typeof table !== 'object' || table === null || depth > DEEPEST_NESTING) return false;
  return Object.entries(table).some(([name, value]) => isCredential(name, value) || holdsCredential(value, depth + 1));
}

export const hasCredentials = (envelope: unknown): boolean => holdsCredential(headersIn(envelope));

/** Lists the credentials of an envelope. An error may quote a token without its scheme, or one of several cookies, so it lists those, too. */
export const credentialsOf = (envelope: unknown): string[] =>
  splitHeaders(envelope)
    .hidden.flat()
    .filter((value) => typeof value === 'string')
    .flatMap((value) => [value, ...value.split(';').map((part) => part.replace(/^\s*[\w.-]+[ =]/, ''))])
    .filter((value) => value.length >= SHORTEST);

/** Returns the same envelope if it has no credentials. Frameworks copy headers into their wrappers, so the payload of a letter is masked, too. */
export function hideCredentials(envelope: unknown): unknown {
  const { headers, hidden } = splitHeaders(envelope);
  if (hidden.length === 0) return envelope;
  const find = createFinder(credentialsOf(envelope));
  const maskPayload = (text: string) => maskSpans(text, find(text, 'whole'));
  const maskMetadata = (text: string) => maskSpans(text, find(text));
  const { received, ...rest } = fieldsOf(envelope);
  const { bytes, text, ...metadata } = fieldsOf(received);
  const isLetter = metadata.death !== undefined;
  const shown = inheritLongNumbers(rest, envelope);
  return Object.assign(fieldsOf(isLetter ? maskStrings(shown, maskPayload) : shown), {
    received: {
      ...fieldsOf(maskStrings({ ...metadata, headers, rawProperties: undefined }, maskMetadata)),
      text: typeof text === 'string' ? maskPayload(text) : text,
      bytes: isLetter && typeof bytes === 'string' ? maskBase64(bytes, maskPayload) : bytes,
    },
  });
}

const maskStrings = (value: unknown, mask: (text: string) => string): unknown =>
  replaceIn(value, (_, part) => (typeof part === 'string' ? mask(part) : undefined));

function maskBase64(base64: string, mask: (text: string) => string): string {
  const bytes = Buffer.from(base64, 'base64');
  return isUtf8(bytes) ? Buffer.from(mask(bytes.toString())).toString('base64') : base64;
}

/** Puts the credentials back into the edited text of a payload. Throws a `BodyError` if we cannot tell which one belongs where. */
export function restoreCredentials(envelope: unknown, original: string, edited: string): string {
  const spans = mergeSpans(createFinder(credentialsOf(envelope))(original, 'whole'));
  const parts = edited.split(HIDDEN);
  if (spans.length === 0 || parts.length === 1) return edited;
  if (parts.length !== spans.length + 1)
    throw new BodyError(`the body repeats the credentials of its headers, so keep each ${HIDDEN}, or replace them all`);
  const values = spans.map(({ from, to }) => original.slice(from, to));
  return parts.map((part, n) => part + (values[n] ?? '')).join('');
}
