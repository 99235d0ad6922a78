// Applies an operator's correction to another program's dead letter.
import { BodyError } from '../../messages/body.ts';
import { HIDDEN } from '../../messages/hide.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { headerValueOf, isNumberType, wireNameOf, wireNumberOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import { describeProperties } from '../../rabbitmq/foreign/headers.ts';
import { joinProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { hasLetterCredentials } from '../fields/mask.ts';
import { viewOfLetter } from '../fields/view.ts';
import { messageOf, messageOfLetter, propertiesOfLetter, withMessageInside } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { contentHashesOf, LETTER_HEADER } from '../read/identity.ts';
import { headersAfterRedrive } from '../send/properties.ts';
import { isShortText } from '../send/target.ts';
import { type BodyDraft, draftOfBody, editedBytes } from './body.ts';

export interface Changes {
  text?: string;
  /** Null removes a header. */
  headers?: Readonly<Record<string, string | null>>;
  /** The broker's name for the queue to which the letter should go. */
  queue?: string | undefined;
}

export const typeOf = (wire: Buffer | undefined): string => wire?.toString('latin1', 0, 1) ?? 'S';

/** Whether a header would arrive as the operator has set it. A redrive sets, resets or removes the others. */
export function isFree({ sendsBack }: AnyKind, letter: StoredLetter, name: string): boolean {
  const message = messageOfLetter(letter);
  const probe = { ...message, data: message.data, headers: { ...message.headers, [name]: 'probe' } };
  return name !== LETTER_HEADER && headersAfterRedrive(probe, sendsBack?.errorHeader)[name] === 'probe';
}

/** Returns the parts that an operator may edit. */
export function draftOf(kind: AnyKind, letter: StoredLetter): BodyDraft & { headers: Record<string, string> } {
  const wires = new Map(propertiesOfLetter(letter).headers);
  const isEditable = (name: string, type = typeOf(wires.get(wireNameOf(name)))) =>
    'St'.includes(type) || (isNumberType(type) && type !== 'T');
  // The view also has the attributes of a CloudEvent, which need not be real headers.
  const headers = Object.entries(viewOfLetter(kind, letter).headers).flatMap(([name, value]): [string, string][] =>
    Object.hasOwn(letter.headers, name) && isFree(kind, letter, name) && isEditable(name) && typeof value !== 'object'
      ? [[name, String(value as string | number | boolean)]]
      : [],
  );
  return { ...draftOfBody(kind, letter), headers: Object.fromEntries(headers) };
}

/** A header keeps its wire type, because services in typed languages depend on it. */
export function wireOf(name: string, text: string, before: Buffer | undefined): Buffer {
  const type = typeOf(before);
  if (type === 'S' || type === 'V') return headerValueOf(text);
  if (type === 'x') return headerValueOf(text, type);
  if (type === 't' && /^(true|false)$/.test(text)) return wireValueOf(text === 'true');
  const wire = wireNumberOf(type, text);
  if (wire) return wire;
  const wanted =
    type === 't' ? 'must be true or false' : isNumberType(type) ? 'must be a number that fits its type' : undefined;
  throw new BodyError(`the header ${name} ${wanted ?? 'has a type that cannot be edited, so it can only be removed'}`);
}

/** Returns the letter's own properties in wire format, with the changed headers. */
function editedProperties(kind: AnyKind, letter: StoredLetter, headers: NonNullable<Changes['headers']>): Buffer {
  const properties = splitProperties(letter.rawProperties);
  const wires = new Map(properties.headers);
  const { wrapper } = messageOfLetter(letter);
  const current = new Map(propertiesOfLetter(letter).headers);
  for (const [name, value] of Object.entries(headers)) {
    if (!isShortText(name) || name === '') throw new BodyError('the name of a header must have 1 to 255 bytes');
    if (!isFree(kind, letter, name))
      throw new BodyError(`the header ${name} cannot be edited, because a redrive changes it`);
    if ((kind.hide ?? hasLetterCredentials(letter)) && value?.includes(HIDDEN))
      throw new BodyError(`replace ${HIDDEN} in the header ${name}`);
    if (value === null) {
      if (wrapper?.headers.some(([inner]) => inner === name))
        throw new BodyError(
          `the header ${name} is inside a wrapper of ${wrapper.framework.name}, so it can only be changed`,
        );
      if (!wires.delete(wireNameOf(name))) throw new BodyError(`there is no header ${name} to remove`);
    } else wires.set(wireNameOf(name), wireOf(name, value, current.get(wireNameOf(name))));
  }
  return joinProperties({ ...properties, headers: [...wires] });
}

/** Returns the edited letter. Throws a `BodyError` if a change is not allowed. */
export function applyChanges(kind: AnyKind, letter: StoredLetter, changes: Changes): StoredLetter {
  const { text, headers = {}, queue: sendTo = letter.sendTo } = changes;
  const body = text === undefined ? letter.body : editedBytes(kind, letter, text);
  return withContent(letter, { body, rawProperties: editedProperties(kind, letter, headers), sendTo });
}

type Content = Pick<StoredLetter, 'body' | 'rawProperties' | 'sendTo'>;

/** Returns a copy of the letter with this content, and with its hashes. Throws a `BodyError` if that has damaged a wrapper. */
export function withContent(letter: StoredLetter, content: Content): StoredLetter {
  const { body, rawProperties } = content;
  const { wrapper } = messageOfLetter(letter);
  const isDescribed = rawProperties === letter.rawProperties && !wrapper;
  const outer = Object.assign({}, letter, isDescribed ? undefined : describeProperties(rawProperties), content);
  const message = messageOf(outer, body);
  // The properties of the message are inside the wrapper, too.
  if (wrapper && !message.wrapper)
    throw new BodyError(`the body must remain a wrapper of ${wrapper.framework.name}. Change the message inside it`);
  outer.hashes = { ...letter.hashes, ...contentHashesOf(message, splitProperties(rawProperties).messageId) };
  return withMessageInside(outer, message);
}
