// Says which letter a line of an export is about. The command and the web process both check their input with this.
import { fieldsOf, isUuid } from '../../messages/body.ts';

export const MAX_UPLOAD = {
  /** In one request. */
  lines: 1_000,
  /** A line has the body twice, so this leaves room for the largest one that can be edited. */
  lineBytes: 4 * 1024 * 1024,
  /** A string in Node cannot be much longer. */
  fileBytes: 500 * 1024 * 1024,
};

/** A `fault` fits after "Line 7". It never quotes the line. */
export function identifyLine(text: string): { messageId: string; cycle: number } | { fault: string } {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    return { fault: 'is not JSON' };
  }
  if (Array.isArray(parsed))
    return { fault: `is an array. Write one letter after the other, as jq -c '.[]' does with an array` };
  const { message_id: id, cycle, body, body_base64: base64 } = fieldsOf(parsed);
  const hasBody = body !== undefined || base64 !== undefined;
  if (typeof id !== 'string' || !isUuid(id) || !Number.isSafeInteger(cycle) || !hasBody)
    return {
      fault: `is not a whole line of an export, with message_id, cycle and body. Change it in place, as in jq -c '.body.data.currency = "CHF"'`,
    };
  return { messageId: id.toLowerCase(), cycle: Number(cycle) };
}
