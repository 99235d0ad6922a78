// Reads the body of a letter. We decode the stored bytes each time, so that a change of `decode` also applies to old letters.
import { isAscii } from 'node:buffer';
import { encodingOf } from '../../messages/charsets.ts';
import { textOf } from '../../messages/failure.ts';
import type { LetterBody } from '../../messages/fields/body.ts';
import type { Payload } from '../../messages/incoming.ts';
import { inheritLongNumbers, parseAsWritten, parseJson, withSpellings, writeJson } from '../../messages/json.ts';
import { attributesInHeaders, isStructured, looksLikeEvent } from '../../rabbitmq/foreign/cloud-events.ts';
import { type Decoded, type Decoding, decodeBody, decodeDelivery } from '../../rabbitmq/foreign/decode.ts';
import { originalExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import { routeHeadersOf } from '../frameworks/handmade.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER } from '../read/identity.ts';
import { headersAfterRedrive } from '../send/properties.ts';
import { declaredCharset, readBytes } from './read-bytes.ts';

type Json = { data: unknown };

const events = new WeakMap<StoredLetter, Decoded>();

/** Returns undefined unless the letter is a CloudEvent. */
function eventOf(letter: StoredLetter): Decoded | undefined {
  const known = events.get(letter);
  if (known) return known;
  const message = messageOfLetter(letter);
  const { queue, exchange, routingKey, headers, properties, body } = message;
  // The search spares most letters the parsing of their body.
  const isInBody = isStructured(message) || (body.includes('specversion') && looksLikeEvent(message.data));
  if (!isInBody && !attributesInHeaders(message)) return undefined;
  const event = decodeDelivery(body, { queue, exchange, routingKey, headers, properties }, {});
  events.set(letter, event);
  return event;
}

/** Returns a letter's type, route, headers and properties. The attributes of a CloudEvent become headers such as `ce-id`. */
export function metadataOfLetter(letter: StoredLetter): Decoded['metadata'] {
  const { queue, exchange, routingKey, headers, properties } = letter;
  const type = properties.type || undefined;
  return eventOf(letter)?.metadata ?? { type, queue, exchange, routingKey, headers, properties };
}

const textOfPayload = (payload: Exclude<Payload, { error: string }>): string =>
  'json' in payload ? payload.json : writeJson(payload.data);

/** A number only keeps its digits as the field of an object. */
const jsonOfText = (text: string, parse: typeof parseJson): Json => parse(`{"data":${text}}`) as Json;

/** This decoder strips a byte order mark. */
const utf8 = new TextDecoder();

/** Returns the body, or the data of a CloudEvent, if that is JSON in UTF-8. It ignores what the letter declares. */
export function plainJsonTextOf(letter: StoredLetter): string | undefined {
  const payload = eventOf(letter)?.payload;
  if (payload) return 'error' in payload ? undefined : textOfPayload(payload);
  const { data, body } = messageOfLetter(letter);
  return data === undefined ? undefined : utf8.decode(body);
}

/** Parses the result of `plainJsonTextOf`, unless the letter's message has already done so. */
export function plainJsonOf(letter: StoredLetter, parse = parseAsWritten): Json | undefined {
  const { data, body } = messageOfLetter(letter);
  if (typeof data !== 'object' || data === null || eventOf(letter)) {
    const text = plainJsonTextOf(letter);
    return text === undefined ? undefined : jsonOfText(text, parse);
  }
  if (parse !== parseJson) withSpellings(data, utf8.decode(body));
  return inheritLongNumbers({ data }, data);
}

/** Whether UTF-8 gives the same text as the character set that the letter declares. */
function readsAsUtf8(letter: StoredLetter): boolean {
  const charset = declaredCharset(letter.properties, '');
  if (charset === undefined || /^utf-?8$/i.test(charset)) return true;
  const { body } = messageOfLetter(letter);
  return isAscii(body) || encodingOf(body, charset) === 'utf-8';
}

/** Unpacks, decodes and parses the body, with its hidden values. Never throws. */
export function bodyOf(letter: StoredLetter, decode: Decoding['decode'], parse = parseAsWritten): LetterBody {
  const message = messageOfLetter(letter);
  const withoutDecode = (): LetterBody => {
    const json = readsAsUtf8(letter) && plainJsonOf(letter, parse);
    return json ? { format: 'json', json, bytes: letter.body.length } : readBytes(message, parse);
  };
  if (!decode) return withoutDecode();
  const { body, headers, properties } = message;
  const { queue = message.queue, exchange = message.exchange, routingKey = message.routingKey } = letter.death;
  try {
    const delivery = { queue, exchange: originalExchangeOf(exchange), routingKey, headers, properties };
    const json = jsonOfText(textOfPayload(decodeBody(body, delivery, decode)), parse);
    return { format: 'json', json, bytes: body.length };
  } catch (error) {
    return { ...withoutDecode(), decodeError: textOf(error).replace(/^from\./, '') };
  }
}

/** Lists the fields that a letter's deaths and retries have changed. They differ between dead and recovered letters, but explain nothing. */
export function changedFieldsOf(letter: StoredLetter, errorHeader: string | undefined): string[] {
  const message = messageOfLetter(letter);
  const sent = headersAfterRedrive(message, errorHeader);
  const changed = Object.keys(message.headers).filter((name) => sent[name] !== message.headers[name]);
  // After a retry, the recorded route names one of our exchanges. The fields `exchange` and `key` have the original route.
  const route = routeHeadersOf(message.headers);
  const headers = [...changed, ...route, LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER].map((name) => `header.${name}`);
  return ORIGINAL_USER in message.headers ? [...headers, 'user_id'] : headers;
}
