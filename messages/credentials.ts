// Hides the headers of a received message that look like credentials. That needs no option, and the stored message keeps them.
import { HIDDEN } from '../runtime/added-values.ts';
import { rememberingAll } from '../runtime/remembering.ts';
import { DEEPEST_NESTING, fieldsOf } from './body.ts';
import { createFinder, maskSpans } from './find-values.ts';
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

/** Returns the same envelope if it has no credentials. */
export function hideCredentials(envelope: unknown): unknown {
  const { headers, hidden } = splitHeaders(envelope);
  if (hidden.length === 0) return envelope;
  const find = createFinder(credentialsOf(envelope));
  const { received, ...rest } = fieldsOf(envelope);
  const { bytes, ...metadata } = fieldsOf(received);
  const shown = maskStrings({ ...metadata, headers }, (text) => maskSpans(text, find(text)));
  return inheritLongNumbers({ ...rest, received: { ...fieldsOf(shown), bytes } }, envelope);
}

/** Copies a JSON object, and masks each string in it. */
export const maskStrings = (value: unknown, mask: (text: string) => string): unknown =>
  replaceIn(value, (_, part) => (typeof part === 'string' ? mask(part) : undefined));
