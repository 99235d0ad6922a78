// Finds the JSON text behind the field `body` of a letter, and turns it back into the bytes that we store.
import { isDeepStrictEqual } from 'node:util';
import { BodyError, fieldsOf, MAX_BODY_BYTES } from '../../messages/body.ts';
import { encodeLike } from '../../messages/charsets.ts';
import { decodeJson } from '../../messages/incoming.ts';
import { parseJson } from '../../messages/json.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { looksLikeEvent } from '../../rabbitmq/foreign/cloud-events.ts';
import { bodyOf } from '../fields/body.ts';
import { messageOf, messageOfLetter } from '../frameworks/message.ts';
import { fromBase64 } from '../frameworks/values.ts';
import type { StoredLetter } from '../letter.ts';
import { type Editable, encode, openBody } from './body.ts';
import { type JsonNode, membersOf, stringIn, typeOfNode, valueIn, write } from './json-tree.ts';

export interface JsonBody {
  /** The value that conditions know as `body`. */
  node: JsonNode;
  /** Returns the letter's bytes with the changes that were made in `node`. */
  toBytes: () => Buffer;
}

/** Returns the value of a text, and a function that writes it with the whitespace around it. */
function rootOf(text: string): { root: JsonNode; toText: () => string } {
  const root = { text: text.trim() };
  const start = text.length - text.trimStart().length;
  return { root, toText: () => text.slice(0, start) + write(root) + text.slice(start + root.text.length) };
}

/** Returns the part of `root` that is equal to the data that conditions see. */
function nodeWith(data: unknown, root: JsonNode): JsonNode | undefined {
  const whole = decodeJson(root.text);
  if ('error' in whole) {
    const lines = root.text.split(/\n\s*/).map((line) => fieldsOf(decodeJson(line)).data);
    return isDeepStrictEqual(lines, data) ? Object.assign(root, { isLines: true as const }) : undefined;
  }
  if (isDeepStrictEqual(whole.data, data)) return root;
  const isEvent = looksLikeEvent(whole.data) && isDeepStrictEqual(fieldsOf(whole.data).data, data);
  return isEvent ? valueIn(root, 'data') : undefined;
}

/** Puts a new body into the letter's wrapper, which holds the old one as a text or in Base64. */
function wrapped(letter: StoredLetter, body: Buffer): Buffer {
  const { wrapper, body: old } = messageOfLetter(letter);
  if (!wrapper || old === letter.body) return body;
  const { root, toText } = rootOf(letter.body.toString());
  for (const { value } of membersOf(root)) {
    const text = typeOfNode(value) === 'string' ? stringIn(value.text) : undefined;
    if (text === old.toString()) value.text = JSON.stringify(body.toString());
    else if (text && fromBase64(text)?.equals(old)) value.text = JSON.stringify(body.toString('base64'));
  }
  const bytes = Buffer.from(toText());
  if (messageOf(letter, bytes).body.equals(body)) return bytes;
  throw new BodyError(`we cannot put its body back into the wrapper of ${wrapper.framework.name}`);
}

/** Some character sets have two codes for one character, and we could only write one of them. */
const isReversible = ({ bytes, text, charset }: Editable): boolean =>
  charset === undefined || /^utf-?8$/i.test(charset) || encodeLike(bytes, text, charset)?.equals(bytes) === true;

/** Throws a `BodyError` with the reason unless the fields that conditions see are certain to be those of a JSON text. */
export function jsonBodyOf({ sendsBack }: AnyKind, letter: StoredLetter): JsonBody {
  const message = messageOfLetter(letter);
  const body = openBody(message);
  if (typeof body === 'string') throw new BodyError(`its body cannot be edited: ${body}`);
  const seen = bodyOf(letter, sendsBack?.decode, parseJson);
  if (seen.format !== 'json')
    throw new BodyError(seen.format === 'too_deep' ? 'its body is nested too deeply' : 'its body is not JSON');
  if (!isReversible(body)) throw new BodyError(`other parts of its body would change in ${body.charset}`);
  const { root, toText } = rootOf(body.text);
  const node = seen.json.data === message.data ? root : nodeWith(seen.json.data, root);
  if (!node)
    throw new BodyError(
      sendsBack?.decode
        ? 'its fields come from decode, and differ from those in its bytes'
        : 'its fields come from a form or from encoded data, and rules only change JSON',
    );

  const toBytes = (): Buffer => {
    const text = toText();
    if (Buffer.byteLength(text) > MAX_BODY_BYTES)
      throw new BodyError(`its body would have more than ${MAX_BODY_BYTES} bytes`);
    return wrapped(letter, encode(body, text));
  };
  return { node, toBytes };
}
