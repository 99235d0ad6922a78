// Answers the questions of `messages/fields` that need a letter's framework. Kind definitions import this module.
import { isAscii } from 'node:buffer';
import { fieldsOf } from '../../messages/body.ts';
import { encodingOf } from '../../messages/charsets.ts';
import { textOf } from '../../messages/failure.ts';
import type { LetterBody } from '../../messages/fields/body.ts';
import { declaredCharset, readBytes } from './read-bytes.ts';
import { inheritLongNumbers, parseAsWritten, writeJson } from '../../messages/json.ts';
import { originalExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import { type Decoding, decodeBody } from '../../rabbitmq/foreign/decode.ts';
import { type StoredLetter, keptLetterOf } from '../letter.ts';
import { LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER } from '../read/identity.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import { headersAfterRedrive } from '../send/properties.ts';

/** Whether the data of the envelope, which we have read as UTF-8, is what the letter declares. */
function readsAsUtf8(letter: StoredLetter): boolean {
  const charset = declaredCharset(letter.properties ?? {}, '');
  if (charset === undefined || /^utf-?8$/i.test(charset)) return true;
  const { body } = messageOfLetter(letter);
  return isAscii(body) || encodingOf(body, charset) === 'utf-8';
}

/** Returns undefined if the message was not read from a queue. */
export function bodyOf(envelope: unknown, decode: Decoding['decode'], parse = parseAsWritten): LetterBody | undefined {
  const letter = keptLetterOf(envelope);
  if (!letter) return undefined;
  const withoutDecode = (): LetterBody => {
    const { data } = fieldsOf(envelope);
    const bytes = Buffer.byteLength(letter.bytes, 'base64');
    if (data !== undefined && readsAsUtf8(letter))
      return { format: 'json', json: inheritLongNumbers({ data }, envelope), bytes };
    return readBytes(messageOfLetter(letter), parse);
  };
  if (!decode) return withoutDecode();
  const message = messageOfLetter(letter);
  const { body, headers, properties } = message;
  const { queue = message.queue, exchange = message.exchange, routingKey = message.routingKey } = letter.death;
  try {
    const delivery = { queue, exchange: originalExchangeOf(exchange), routingKey, headers, properties };
    const content = decodeBody(body, delivery, decode);
    const text = 'json' in content ? content.json : writeJson(content.data);
    return { format: 'json', json: parse(`{"data":${text}}`) as { data: unknown }, bytes: body.length };
  } catch (error) {
    return { ...withoutDecode(), decodeError: textOf(error).replace(/^from\./, '') };
  }
}

/** Lists the fields that a letter's deaths and retries have changed. They differ between dead and recovered letters, but explain nothing. */
export function changedFieldsOf(envelope: unknown, errorHeader: string | undefined): string[] {
  const letter = keptLetterOf(envelope);
  if (!letter) return [];
  const message = messageOfLetter(letter);
  const kept = headersAfterRedrive(message, errorHeader);
  const changed = Object.keys(message.headers).filter((name) => kept[name] !== message.headers[name]);
  const headers = [...changed, LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER].map((name) => `header.${name}`);
  return ORIGINAL_USER in message.headers ? [...headers, 'user_id'] : headers;
}
