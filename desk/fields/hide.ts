// Applies `hide` to a letter, and hides its credentials. We don't know its format, so we hide more than we would in a job.
import { BodyError, fieldsOf } from '../../messages/body.ts';
import { credentialsOf, hideCredentials, maskStrings } from '../../messages/credentials.ts';
import { createFinder, maskSpans, mergeSpans } from '../../messages/find-values.ts';
import {
  HIDDEN,
  type Hide,
  hiddenValuesIn,
  jsonIn,
  lazyMask,
  type Mask,
  maskUnknown,
  replaceHidden,
  type Shape,
  SHAPE_OF_JOBS,
  valuesOfText,
} from '../../messages/hide.ts';
import { inheritLongNumbers } from '../../messages/json.ts';
import type { Metadata } from '../../messages/received.ts';
import type { PlaceOfDeath } from '../letter.ts';

/** The values of a letter. `data` and `received` have the same paths as in a job that we have received from a queue. */
export interface LetterValues {
  /** Undefined if the body has no fields. */
  data: unknown;
  received: Metadata & { death?: PlaceOfDeath; sendTo?: string | undefined };
  /** The body, if it is a text without fields. */
  text?: string | undefined;
  /** A service may have ignored the declared character set, so its errors can quote the data as UTF-8 gives it. */
  dataAsUtf8?: unknown;
}

/** Programs wrap a failed message in many ways, and often encode it. These are the ways in which `{` and `[` can begin in Base64. */
const jsonInBase64 = (text: string): object | undefined =>
  /^(e[wy3]|W[wy-z0-3])[\w+/=\s-]+$/.test(text) ? jsonIn(Buffer.from(text, 'base64').toString()) : undefined;

function shapeOf(hide: Hide, { data }: LetterValues): Shape {
  if (hide.length === 0) return SHAPE_OF_JOBS;
  // Some frameworks write their errors into the data.
  const mayRepeat = (path: string) => path.startsWith('.data') || SHAPE_OF_JOBS.mayRepeat(path);
  return {
    // A positional argument of a task could be any hidden field.
    isUnnamed: (path) => typeof data === 'object' && /^\.data(.*\.args)?$/.test(path),
    mayRepeat,
    jsonIn: (text, path) => jsonIn(text) ?? (mayRepeat(path) ? jsonInBase64(text) : undefined),
  };
}

/** Lists the hidden values and the credentials that we can find in a letter. */
export function hiddenValuesOf(hide: Hide, values: LetterValues): unknown[] {
  const { data, received, text, dataAsUtf8 } = values;
  const forms = [
    { data, received },
    { data: dataAsUtf8, received: {} },
  ];
  const found = forms.flatMap((form) => hiddenValuesIn(hide, form, shapeOf(hide, form)));
  return hide.length > 0 && text !== undefined ? [...found, valuesOfText(text)] : found;
}

export const maskOfFound = (hide: Hide, values: LetterValues): Mask =>
  lazyMask(hide, () => hiddenValuesOf(hide, values));

/** Like `maskOfFound`. If the body has no fields, we don't know its hidden values, so the mask also removes all that looks like a value. */
export function maskOfAll(hide: Hide, values: LetterValues): Mask {
  const mask = maskOfFound(hide, values);
  return values.data === undefined ? (text) => maskUnknown(mask(text)) : mask;
}

/** Returns a mask for the body. Frameworks copy the headers into their wrappers, so it may repeat the credentials. */
export function maskOfCredentials(received: Metadata): (text: string) => string {
  const find = createFinder(credentialsOf({ received }));
  return (text) => maskSpans(text, find(text, 'whole'));
}

export function withoutCredentials(values: LetterValues): LetterValues {
  const { data, received, text } = values;
  const mask = maskOfCredentials(received);
  const shown = fieldsOf(maskStrings(inheritLongNumbers({ data }, values), mask));
  const metadata = fieldsOf(hideCredentials({ received })).received as LetterValues['received'];
  return inheritLongNumbers({ data: shown.data, received: metadata, text: text && mask(text) }, shown);
}

/** Also hides the credentials. The result has no `text`, because we cannot tell where the hidden fields are in it. */
export function withoutHiddenFields(hide: Hide, values: LetterValues): LetterValues {
  const given = Object.assign(withoutCredentials(values), { text: undefined });
  const shown = replaceHidden(
    hide,
    given,
    () => HIDDEN,
    shapeOf(hide, values),
    maskOfAll(hide, values),
  ) as LetterValues;
  if (hide.length > 0 && typeof shown.data === 'string') shown.data = HIDDEN;
  return shown;
}

/** Puts the credentials back into the edited text of a body. Throws a `BodyError` if we cannot tell which one belongs where. */
export function restoreCredentials(received: Metadata, original: string, edited: string): string {
  const spans = mergeSpans(createFinder(credentialsOf({ received }))(original, 'whole'));
  const parts = edited.split(HIDDEN);
  if (spans.length === 0 || parts.length === 1) return edited;
  if (parts.length !== spans.length + 1)
    throw new BodyError(`the body repeats the credentials of its headers, so keep each ${HIDDEN}, or replace them all`);
  const values = spans.map(({ from, to }) => original.slice(from, to));
  return parts.map((part, n) => part + (values[n] ?? '')).join('');
}
