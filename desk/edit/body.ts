// Offers the body of another program's letter as text, and turns an operator's correction into the bytes that its service expects.
import { isDeepStrictEqual } from 'node:util';
import { BodyError, fieldsOf, MAX_BODY_BYTES } from '../../messages/body.ts';
import { decodeText, encodeLike, encodingNamed, encodingOf, hasByteOrderMark } from '../../messages/charsets.ts';
import { jsonTextOf } from '../../messages/fields/view.ts';
import type { QueueDelivery } from '../../messages/from.ts';
import { restoreHidden } from '../../messages/hide.ts';
import { decodeJson } from '../../messages/incoming.ts';
import { inheritLongNumbers, withSpellings } from '../../messages/json.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { bodyOf, metadataOfLetter } from '../fields/body.ts';
import { maskOfCredentials, restoreCredentials, withoutHiddenFields } from '../fields/hide.ts';
import { valuesOfLetter } from '../fields/mask.ts';
import { type Archive, archiveOf, charsetOfBytes, type Unread } from '../fields/read-bytes.ts';
import type { StoredLetter } from '../letter.ts';
import { messageOfLetter } from '../frameworks/message.ts';

const SIGNATURE = /signature|hmac|digest|checksum|^body-sign$|^content-md5$/i;
const SIGNED_TOKEN = /^eyJ[\w-]+(\.[\w-]*){2,4}$/;

export interface Editable {
  /** The body after unpacking. */
  bytes: Buffer;
  archive: Archive | undefined;
  text: string;
  charset: string | undefined;
  /** The properties that declare its character set. */
  properties: QueueDelivery['properties'];
}

export interface BodyDraft {
  /** Null if the body cannot be edited. `refusal` then says why. */
  text: string | null;
  refusal: string | null;
  charset?: string;
}

const valuesOf = ({ sendsBack }: AnyKind, letter: StoredLetter) =>
  valuesOfLetter(letter, bodyOf(letter, sendsBack?.decode));

const textOfData = (holder: unknown): string => jsonTextOf(inheritLongNumbers({ data: fieldsOf(holder).data }, holder));

/** Unpacks and decodes a body. Returns the reason if we could not write it back, or if its service would reject any change. */
export function openBody(message: Unread): Editable | string {
  const { headers, properties } = message;
  const { contentEncoding = '' } = properties;
  const archive = archiveOf(message);
  if (!archive && headers.compression !== undefined) return 'it is compressed in a format that we cannot read';
  if (!archive && !isPlain(contentEncoding)) return `it is encoded as ${contentEncoding}`;
  const bytes = archive ? archive.content : message.body;
  if (!bytes || bytes.length > MAX_BODY_BYTES) return `it has more than ${MAX_BODY_BYTES} bytes`;
  const charset = charsetOfBytes(bytes, properties);
  if (!encodingOf(bytes, charset)) return `its character set ${charset} is unknown`;
  const text = decodeText(bytes, charset);
  if (text === undefined) return `it is binary, or not in ${charset ?? 'UTF-8'}`;
  if (/[^\t\n\r -\u{10ffff}]/u.test(text)) return 'it is binary';
  const signature = Object.keys(headers).find((name) => SIGNATURE.test(name));
  if (signature !== undefined) return `its header ${signature} would no longer match`;
  if (SIGNED_TOKEN.test(text)) return 'it is signed';
  return { bytes, archive, text, charset, properties };
}

const isPlain = (encoding: string): boolean =>
  /^(identity)?$/i.test(encoding) || (!encoding.includes(':') && encodingNamed(encoding) !== undefined);

/** Like `openBody`, for the bytes that we store, or for bytes that should replace them. */
export function openStoredBody(letter: StoredLetter, body = letter.body): Editable | string {
  // A wrapper is UTF-8, and the properties describe the message inside it.
  const properties = messageOfLetter(letter).wrapper ? {} : letter.properties;
  return openBody({ body, properties, headers: metadataOfLetter(letter).headers });
}

/** Returns the reason if the body cannot be edited as a whole. */
function editableOf(kind: AnyKind, letter: StoredLetter): Editable | string {
  const body = openStoredBody(letter);
  if (typeof body === 'string' || !kind.hide) return body;
  const { data } = valuesOf(kind, letter);
  const isPlainJson = typeof data === 'object' && isDeepStrictEqual(fieldsOf(decodeJson(body.text)).data, data);
  return isPlainJson ? body : 'its kind hides fields, so only plain JSON can be edited';
}

export function draftOfBody(kind: AnyKind, letter: StoredLetter): BodyDraft {
  const body = editableOf(kind, letter);
  if (typeof body === 'string') return { text: null, refusal: body };
  const editable = { refusal: null, ...(body.charset !== undefined && { charset: body.charset }) };
  if (kind.hide) return { ...editable, text: textOfData(withoutHiddenFields(kind.hide, valuesOf(kind, letter))) };
  return { ...editable, text: maskOfCredentials(metadataOfLetter(letter))(body.text) };
}

/** Throws a `BodyError` if the edit is not allowed. */
export function editedBytes(kind: AnyKind, letter: StoredLetter, given: string): Buffer {
  const body = editableOf(kind, letter);
  if (typeof body === 'string')
    throw new BodyError(`the body cannot be edited, because ${body}. Have it published again`);
  // An editor may add a byte order mark. The letter only gets one if it had one.
  const text = given.replace(/^\uFEFF/, '');
  if (!text.isWellFormed() || Buffer.byteLength(text) > MAX_BODY_BYTES)
    throw new BodyError(`the text must be valid Unicode of at most ${MAX_BODY_BYTES} bytes`);
  const decoded = decodeJson(text);
  if ('error' in decoded) {
    if ('data' in decodeJson(body.text)) throw new BodyError(`the body was JSON, but now ${decoded.error}`);
  } else if (fieldsOf(decoded.data).message_id === letter.messageId) {
    throw new BodyError('the text is our envelope. Give only its field data, which the service should receive');
  } else if (kind.hide) {
    const edited = { data: withSpellings(decoded.data, text) };
    const values = valuesOf(kind, letter);
    return encode(body, textOfData(restoreHidden(kind.hide, edited, values, withoutHiddenFields(kind.hide, values))));
  }
  return encode(body, restoreCredentials(metadataOfLetter(letter), body.text, text));
}

/** Writes a text in the character set and the compression of the body that it replaces. Throws a `BodyError` if that set lacks a character. */
export function encode({ bytes: original, archive, properties }: Editable, text: string): Buffer {
  // The operator may have changed the declaration of an XML document.
  const charset = charsetOfBytes(Buffer.from(text.slice(0, 200)), properties);
  const encoding = encodingOf(original, charset);
  if (!encoding) throw new BodyError(`the character set ${charset} is unknown. Declare UTF-8`);
  // UTF-8 has every character, so it does not need the slow checks of `encodeLike`.
  const isPlainUtf8 = encoding === 'utf-8' && !hasByteOrderMark(original) && text.isWellFormed();
  const bytes = isPlainUtf8 ? Buffer.from(text) : encodeLike(original, text, charset);
  if (bytes) return archive ? archive.pack(bytes) : bytes;
  const lacking = [...new Set(text)].find((character) => !encodeLike(original, character, charset));
  throw new BodyError(
    `the letter is in ${charset}, which lacks the character "${lacking}". Replace it, or write it as an escape of JSON or XML`,
  );
}
