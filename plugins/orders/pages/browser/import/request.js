import { RequestFailed } from '../../../../../apis/pages/browser/view/request.js';

/**
 * One column of the file: its name, the value that selects it in a query parameter, and what it is used as.
 * @typedef {{ name: string, parameter: string, used_as: string[], examples: string[] }} Column
 * @typedef {{ format: string, encoding: string | null, delimiter: string | null, quotes: string | null, decimal: string | null,
 *   dates: string | null, columns: Column[] }} Understood
 * @typedef {{ product: string, price: string, security_check: boolean, created_at: string | null }} NewOrder
 * @typedef {{ line: number, given: { product?: string | null }, order: NewOrder | null, reason: string | null }} PreviewRow
 * @typedef {{ rows: number, rejected_count: number, rejected: { line: number, reason: string }[], already_imported: number,
 *   warnings: string[], understood: Understood }} Result
 * @typedef {Result & { preview: PreviewRow[] }} Preview
 * @typedef {{ parameter: string, choices: string[] }} Question
 * @typedef {{ message: string, questions: Question[], understood: Understood | null }} Refusal
 * @typedef {{ import_id: string, state: 'receiving' | 'running' | 'finished' | 'interrupted', rows: number, progress: number,
 *   result: Result | null }} Progress
 */

export const IMPORTS = '/v0/orders/import';

/**
 * Uploads a file. Resolves with the response to a file that was accepted or refused as a whole, and throws `RequestFailed`
 * otherwise. `fetch` does not report the progress of an upload, so this uses XMLHttpRequest.
 * @param {File} file @param {Record<string, string>} parameters
 * @param {{ key?: string, signal?: AbortSignal, onProgress: (share: number) => void }} options `share` goes from 0 to 1
 * @returns {Promise<{ accepted: unknown, refused?: undefined } | { accepted?: undefined, refused: Refusal }>}
 */
export const upload = (file, parameters, { key, signal, onProgress }) =>
  new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('POST', `.${IMPORTS}?${new URLSearchParams(parameters)}`);
    request.responseType = 'json';
    // The server recognizes the format. Browsers name it after the file extension and the programs that are installed.
    request.setRequestHeader('content-type', 'application/octet-stream');
    if (key !== undefined) request.setRequestHeader('idempotency-key', key);
    request.upload.onprogress = ({ loaded, total }) => onProgress(total === 0 ? 1 : loaded / total);
    request.onload = () => {
      const body = /** @type {unknown} */ (request.response);
      const { message, code } = /** @type {{ message?: string, code?: string }} */ (body ?? {});
      if (request.status < 300) resolve({ accepted: body });
      else if (code === 'IMPORT_UNREADABLE') resolve({ refused: /** @type {Refusal} */ (body) });
      else reject(new RequestFailed(request.status, message, code));
    };
    request.onerror = request.onabort = () => reject(new RequestFailed(undefined, undefined));
    signal?.addEventListener('abort', () => request.abort());
    request.send(file);
  });
