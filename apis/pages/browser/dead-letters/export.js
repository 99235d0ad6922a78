// Saves letters as JSON lines, in the format of `dead-letters export`, so that `dead-letters edit` can read the file.
import { ask, download, RequestFailed, saveBlob } from '../view/request.js';

/** @import { ExportedLetter, ExportPage } from '../../../web/dead-letters/export.ts' */
/** @import { Query } from '../view/request.js' */
/** @import { Desk } from './components.js' */

/** Resolves with null if the body is no longer kept. @param {ExportedLetter} letter */
async function bytesOf({ message_id: id, body, body_bytes: size }) {
  if (body?.encoding === 'utf8') return new TextEncoder().encode(body.text);
  if (body) return Uint8Array.from(atob(body.text), (byte) => byte.charCodeAt(0));
  if (size === null) return null;
  try {
    return new Uint8Array(await (await download(`/v0/dead-letters/${id}/body`)).arrayBuffer());
  } catch (error) {
    if (error instanceof RequestFailed && error.status === 404) return null;
    throw error;
  }
}

/** A JSON body is embedded as it was written, so that its numbers stay exact. @param {Uint8Array | null} bytes */
function bodyField(bytes) {
  if (bytes === null) return '"body":null';
  try {
    const json = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    JSON.parse(json);
    // Valid JSON only has line breaks between its tokens.
    return `"body":${json.replaceAll(/[\n\r]/g, ' ')}`;
  } catch {
    return `"body_base64":"${btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))}"`;
  }
}

/** @param {ExportedLetter} letter */
const lineOf = async (letter) =>
  `${JSON.stringify({ ...letter, body: undefined }).slice(0, -1)},${bodyField(await bytesOf(letter))}}\n`;

/** Returns a function that exports the letters of some queries. A new export cancels the previous one. @param {Desk} page */
export function createExport(page) {
  const { text, count } = page.text;
  let running = new AbortController();

  /** @param {Query[]} queries @param {string} name @param {AbortSignal} signal */
  async function save(queries, name, signal) {
    const action = { text: text('export.cancel'), run: () => running.abort() };
    /** @type {Blob[]} */
    const parts = [];
    let letters = 0;
    for (const query of queries) {
      /** @type {string | undefined} */
      let after;
      do {
        const countdown = page.formats.number(letters);
        page.notices.show('exporting', { tone: 'info', text: text('export.running'), countdown, action });
        const read = () => ask('/v0/dead-letters/export', { ...query, after }, signal);
        const { dead_letters: found, next } = /** @type {ExportPage} */ (await page.withLogin(read));
        parts.push(new Blob(await Promise.all(found.map(lineOf))));
        letters += found.length;
        after = next ?? undefined;
      } while (after !== undefined);
    }
    saveBlob(new Blob(parts, { type: 'application/x-ndjson' }), `${name}.jsonl`);
    page.announce(count('export.done', letters));
  }

  return async (/** @type {Query[]} */ queries, name = 'dead-letters') => {
    running.abort();
    const { signal } = (running = new AbortController());
    const unlessCanceled = (/** @type {unknown} */ error) => {
      if (!signal.aborted) throw error;
    };
    const explain = (/** @type {string} */ why) => text('export.failed', { why });
    await page.attempt('export', () => save(queries, name, signal).catch(unlessCanceled), explain);
    if (signal === running.signal) page.notices.hide('exporting');
  };
}
