import { isRecord, written } from '../../../../../apis/pages/browser/dead-letters/message-text.js';
import { parseJson, writeJson } from '../../../../../apis/pages/browser/view/json.js';

/** @import { LetterDetails } from '../../../../../apis/pages/browser/dead-letters/components.js' */

/** Whether a dead letter is an order. Orders get form fields for product and price. @param {Pick<LetterDetails, 'template'>} letter */
export const isOrder = ({ template }) => isRecord(template?.order);

/** Returns product and price as text; undefined if the draft is not a JSON object. @param {string} text */
export function fieldsOf(text) {
  const message = parseJson(text);
  if (!isRecord(message)) return undefined;
  const { product, price } = orderOf(message);
  return { product: shown(product), price: shown(price) };
}

/** @param {string} text @param {'product' | 'price'} field @param {string} value */
export function setField(text, field, value) {
  const message = parseJson(text);
  if (!isRecord(message)) return text;
  return written({ ...message, order: { ...orderOf(message), [field]: value } });
}

/** @param {Record<string, unknown>} message */
const orderOf = ({ order }) => (isRecord(order) ? order : {});

/** @param {unknown} value */
function shown(value) {
  const json = value === undefined ? '' : writeJson(value);
  return typeof value === 'string' && json.startsWith('"') ? value : json;
}

/** Maps an API error message to a form field. @param {string} said @returns {'product' | 'price' | 'json'} */
export function fieldOfRefusal(said) {
  if (/\bproduct\b/i.test(said)) return 'product';
  return /\bprice\b/i.test(said) ? 'price' : 'json';
}
