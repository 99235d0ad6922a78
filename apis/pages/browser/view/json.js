/** To round-trip JSON losslessly, numbers that JavaScript would round or reformat are held as strings with this prefix. */

const MARK = `number-${Math.random().toString(36).slice(2)}:`;
const MARKED = new RegExp(`"${MARK}([^"]*)"`, 'g');
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Returns undefined for invalid JSON. @param {string} text @returns {unknown} */
export function parseJson(text) {
  try {
    // Validate the original text first, because the next step turns some numbers into strings, which would hide malformed ones.
    JSON.parse(text);
    const marked = text.replace(STRING_OR_NUMBER, (token) =>
      token.startsWith('"') || String(Number(token)) === token ? token : `"${MARK}${token}"`,
    );
    return /** @type {unknown} */ (JSON.parse(marked));
  } catch {
    return undefined;
  }
}

/** @param {unknown} value @param {number} [indent] */
export const writeJson = (value, indent) => JSON.stringify(value, undefined, indent).replace(MARKED, '$1');
