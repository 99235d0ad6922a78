// Exports and downloads show a letter as a JSON document, in the shape of a job that we have received from a queue.
import { isUtf8 } from 'node:buffer';
import { jsonTextOf } from '../../messages/fields/view.ts';
import { inheritLongNumbers } from '../../messages/json.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { bodyOf, plainJsonOf, plainJsonTextOf } from './body.ts';
import { type LetterValues, maskOfCredentials, withoutCredentials, withoutHiddenFields } from './hide.ts';
import { hasLetterCredentials, receivedOfLetter, type Showing, valuesOfLetter } from './mask.ts';
import { readBytes } from './read-bytes.ts';

/** No part has a hidden value or a credential. */
export interface LetterDocument {
  /** The JSON of the document, without the field `received`. */
  envelope: string;
  received: LetterValues['received'];
  /** The body as it arrived. Undefined if the kind hides fields. */
  original?: Buffer;
  /** Undefined if the kind hides fields, or if the letter has credentials. */
  rawProperties?: Buffer;
}

const dataIn = (values: { data: unknown } | undefined): string | undefined =>
  values?.data === undefined ? undefined : jsonTextOf(inheritLongNumbers({ data: values.data }, values));

/** Returns the fields of a body that is not plain JSON, such as a compressed one. */
function unpackedJsonOf(letter: StoredLetter): { data: unknown } | undefined {
  const body = readBytes(messageOfLetter(letter));
  return body.format === 'json' ? body.json : undefined;
}

/** `source` is the one in the letter's row of `messages`. */
export function documentOf({ hide, sendsBack }: Showing, letter: StoredLetter, source: string): LetterDocument {
  const { messageId, body, rawProperties } = letter;
  const start = JSON.stringify({ message_id: messageId, origin: { system: source } });
  const envelopeWith = (data: string | undefined) =>
    data === undefined ? start : `${start.slice(0, -1)},"data":${data}}`;
  if (hide) {
    const shown = withoutHiddenFields(hide, valuesOfLetter(letter, bodyOf(letter, sendsBack?.decode)));
    return { envelope: envelopeWith(dataIn(shown)), received: shown.received };
  }
  const received = receivedOfLetter(letter);
  if (!hasLetterCredentials(letter)) {
    const data = plainJsonTextOf(letter) ?? dataIn(unpackedJsonOf(letter));
    return { envelope: envelopeWith(data), received, original: body, rawProperties };
  }
  const json = plainJsonOf(letter) ?? unpackedJsonOf(letter);
  const shown = withoutCredentials(inheritLongNumbers({ data: json?.data, received }, json));
  const original = isUtf8(body) ? Buffer.from(maskOfCredentials(received)(body.toString())) : body;
  return { envelope: envelopeWith(dataIn(shown)), received: shown.received, original };
}

/** Writes the field `received`. It has the original body in `bytes`, as Base64. */
export function writeReceived({ received, original, rawProperties }: LetterDocument): string {
  const encoded = { rawProperties: rawProperties?.toString('base64'), bytes: original?.toString('base64') };
  return JSON.stringify(Object.assign({}, received, encoded));
}

export const writeDocument = (document: LetterDocument): Buffer =>
  Buffer.from(`${document.envelope.slice(0, -1)},"received":${writeReceived(document)}}`);
