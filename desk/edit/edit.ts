// Applies an operator's correction to another program's dead letter.
import type { LetterChanges, LetterDraft } from '../../apis/web/desk/editor.ts';
import { BodyError } from '../../messages/body.ts';
import { hasCredentials, hideCredentials } from '../../messages/credentials.ts';
import { withDecodedBody } from '../../messages/fields/body.ts';
import { HIDDEN, hideInBody } from '../../messages/hide.ts';
import { envelopeOf } from '../../messages/incoming.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { metadataOf, receivedOf } from '../../messages/received.ts';
import { headerValueOf, isNumberType, wireNameOf, wireNumberOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { type StoredLetter, keptLetterOf } from '../letter.ts';
import { LETTER_HEADER } from '../read/identity.ts';
import { messageOfLetter, payloadOf, propertiesOfLetter } from '../frameworks/message.ts';
import { headersAfterRedrive } from '../send/properties.ts';
import { isShortText } from '../send/target.ts';
import { draftOfBody, editedBytes } from './body.ts';

const typeOf = (wire: Buffer | undefined): string => wire?.toString('latin1', 0, 1) ?? 'S';

export function letterIn(envelope: unknown): StoredLetter {
  const letter = keptLetterOf(envelope);
  if (!letter) throw new BodyError('it was not read from a queue');
  return letter;
}

/** Whether a header would arrive as the operator has set it. A redrive sets, resets or removes the others. */
function isFree({ sendsBack }: AnyKind, letter: StoredLetter, name: string): boolean {
  const message = messageOfLetter(letter);
  const probe = { ...message, headers: { ...message.headers, [name]: 'probe' } };
  return name !== LETTER_HEADER && headersAfterRedrive(probe, sendsBack?.errorHeader)[name] === 'probe';
}

/** Returns the parts that an operator may edit. Throws a `BodyError` if the message was not read from a queue. */
export function draftOf(kind: AnyKind, envelope: unknown): Omit<LetterDraft, 'queues'> {
  const letter = letterIn(envelope);
  const wires = new Map(propertiesOfLetter(letter).headers);
  const isEditable = (name: string, type = typeOf(wires.get(wireNameOf(name)))) =>
    'St'.includes(type) || (isNumberType(type) && type !== 'T');
  const shown = kind.hide ? hideInBody(kind.hide, withDecodedBody(kind, envelope)) : hideCredentials(envelope);
  const headers = Object.entries(receivedOf(shown)?.headers ?? {}).flatMap(([name, value]): [string, string][] =>
    isFree(kind, letter, name) && isEditable(name) && typeof value !== 'object'
      ? [[name, String(value as string | number | boolean)]]
      : [],
  );
  return { ...draftOfBody(kind, letter, envelope), headers: Object.fromEntries(headers) };
}

/** A header keeps its wire type, because services in typed languages depend on it. */
function valueOf(name: string, text: string, before: Buffer | undefined): { wire: Buffer; shown: unknown } {
  const type = typeOf(before);
  if (type === 'S' || type === 'V') return { wire: headerValueOf(text), shown: text };
  if (type === 't' && /^(true|false)$/.test(text))
    return { wire: wireValueOf(text === 'true'), shown: text === 'true' };
  const wire = wireNumberOf(type, text);
  if (wire) return { wire, shown: 'fd'.includes(type) || Number.isSafeInteger(Number(text)) ? Number(text) : text };
  const wanted =
    type === 't' ? 'must be true or false' : isNumberType(type) ? 'must be a number that fits its type' : undefined;
  throw new BodyError(`the header ${name} ${wanted ?? 'has a type that cannot be edited, so it can only be removed'}`);
}

/** Returns the new envelope. Throws a `BodyError` if a change is not allowed. */
export function applyChanges(
  kind: AnyKind,
  { messageId, source }: { messageId: string; source: string },
  envelope: unknown,
  changes: LetterChanges,
): Buffer {
  const letter = letterIn(envelope);
  const { text, queue = letter.sendTo } = changes;
  const bytes = text === undefined ? Buffer.from(letter.bytes, 'base64') : editedBytes(kind, letter, envelope, text);
  const properties = splitProperties(Buffer.from(letter.rawProperties, 'base64'));
  const [wires, shown] = [new Map(properties.headers), new Map(Object.entries(letter.headers ?? {}))];
  const { wrapper } = messageOfLetter(letter);
  const current = new Map(propertiesOfLetter(letter).headers);
  for (const [name, value] of Object.entries(changes.headers ?? {})) {
    if (!isShortText(name) || name === '') throw new BodyError('the name of a header must have 1 to 255 bytes');
    if (!isFree(kind, letter, name))
      throw new BodyError(`the header ${name} cannot be edited, because a redrive changes it`);
    if ((kind.hide ?? hasCredentials(envelope)) && value?.includes(HIDDEN))
      throw new BodyError(`replace ${HIDDEN} in the header ${name}`);
    if (value === null) {
      if (wrapper?.headers.some(([inner]) => inner === name))
        throw new BodyError(
          `the header ${name} is inside a wrapper of ${wrapper.framework.name}, so it can only be changed`,
        );
      if (!wires.delete(wireNameOf(name))) throw new BodyError(`there is no header ${name} to remove`);
      shown.delete(name);
    } else {
      const changed = valueOf(name, value, current.get(wireNameOf(name)));
      wires.set(wireNameOf(name), changed.wire);
      shown.set(name, changed.shown);
    }
  }
  const headers = Object.fromEntries(shown);
  const edited = messageOfLetter({ ...letter, headers, bytes: bytes.toString('base64') });
  // The properties of the message are inside the wrapper, too.
  if (wrapper && !edited.wrapper)
    throw new BodyError(`the body must remain a wrapper of ${wrapper.framework.name}. Change the message inside it`);
  const metadata: Omit<StoredLetter, 'bytes'> = {
    ...metadataOf(letter),
    headers,
    rawProperties: joinProperties({ ...properties, headers: [...wires] }).toString('base64'),
    death: letter.death,
    virtualHost: letter.virtualHost,
    sendTo: queue,
  };
  const payload = payloadOf(edited, kind);
  return envelopeOf(messageId, { kind, source, payload, bytes, keepsBytes: true, metadata });
}
