import { parseJson, writeJson } from '../view/json.js';

/** @import { LetterDetails } from './components.js' */

/** Formats JSON; returns any other text unchanged. @param {string} text */
export function readable(text) {
  const parsed = parseJson(text);
  return parsed === undefined ? text : written(parsed);
}

/** @param {unknown} value @returns {value is Record<string, unknown>} */
export const isRecord = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

/** @param {NonNullable<LetterDetails['body']>} body */
export function kindOfBody({ encoding, text }) {
  if (encoding === 'base64') return 'base64';
  return parseJson(text) === undefined ? 'text' : 'json';
}

/**
 * Returns the initial JSON for the edit form. It always contains the stored message ID, because an edit cannot change the ID.
 * @param {Pick<LetterDetails, 'message_id' | 'body' | 'template' | 'received'>} letter
 * @returns {{ text: string, is: 'as_it_was' | 'given_its_id' | 'empty' | 'too_large' }}
 */
export function draftOf({ message_id, body, template, received }) {
  const parsed = body?.encoding === 'utf8' ? parseJson(body.text) : undefined;
  // A received payload that could not be decoded has an envelope, but no data.
  if (!isRecord(parsed) || (received && !('data' in parsed)))
    return { text: written(template ?? { message_id }), is: body?.cut ? 'too_large' : 'empty' };
  if (parsed.message_id === message_id) return { text: written(parsed), is: 'as_it_was' };
  return { text: written({ ...parsed, message_id }), is: 'given_its_id' };
}

/** @param {unknown} value */
export const written = (value) => writeJson(value, 2);
