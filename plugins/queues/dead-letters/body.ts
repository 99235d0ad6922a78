// Answers the questions of `messages/fields` that need a letter's framework. Kind definitions import this module.
import { fieldsOf } from '../../../messages/body.ts';
import { textOf } from '../../../messages/failure.ts';
import { type LetterBody, readBytes } from '../../../messages/fields/body.ts';
import { inheritLongNumbers, parseJson, writeJson } from '../../../messages/json.ts';
import { originalExchangeOf } from '../../../rabbitmq/redrive-exchange.ts';
import { type Decoding, decodeBody } from '../decode.ts';
import { keptLetterOf } from './kept.ts';
import { LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER } from './letter.ts';
import { messageOfKept } from './message.ts';
import { headersAfterRedrive } from './sending/properties.ts';

/** Returns undefined if the message was not read from a queue. */
export function bodyOf(envelope: unknown, decode: Decoding['decode']): LetterBody | undefined {
  const letter = keptLetterOf(envelope);
  if (!letter) return undefined;
  const withoutDecode = (): LetterBody => {
    const { data } = fieldsOf(envelope);
    const bytes = Buffer.byteLength(letter.bytes, 'base64');
    if (data !== undefined) return { format: 'json', json: inheritLongNumbers({ data }, envelope), bytes };
    const { body, properties } = messageOfKept(letter);
    return readBytes(body, properties);
  };
  if (!decode) return withoutDecode();
  const message = messageOfKept(letter);
  const { body, headers, properties } = message;
  const { queue = message.queue, exchange = message.exchange, routingKey = message.routingKey } = letter.death;
  try {
    const delivery = { queue, exchange: originalExchangeOf(exchange), routingKey, headers, properties };
    const content = decodeBody(body, delivery, decode);
    const text = 'json' in content ? content.json : writeJson(content.data);
    return { format: 'json', json: parseJson(`{"data":${text}}`) as { data: unknown }, bytes: body.length };
  } catch (error) {
    return { ...withoutDecode(), decodeError: textOf(error).replace(/^from\./, '') };
  }
}

/** Lists the fields that a letter's deaths and retries have changed. They differ between dead and recovered letters, but explain nothing. */
export function changedFieldsOf(envelope: unknown, errorHeader: string | undefined): string[] {
  const letter = keptLetterOf(envelope);
  if (!letter) return [];
  const message = messageOfKept(letter);
  const kept = headersAfterRedrive(message, errorHeader);
  const changed = Object.keys(message.headers).filter((name) => kept[name] !== message.headers[name]);
  const headers = [...changed, LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER].map((name) => `header.${name}`);
  return ORIGINAL_USER in message.headers ? [...headers, 'user_id'] : headers;
}
