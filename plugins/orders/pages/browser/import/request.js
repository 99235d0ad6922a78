import { RequestFailed } from '../../../../../apis/pages/browser/view/request.js';

/**
 * @import { DryRun, ImportProgress, ImportResult } from '../../../import/answers.ts'
 * @import { Note } from '../../../import/notes.ts'
 * @typedef {ImportResult['understood']} Understood
 * @typedef {Omit<ImportResult, 'import_id'>} Result
 * @typedef {DryRun} Preview
 * @typedef {{ parameter: string, choices: string[] }} Question
 * @typedef {{ message: string, questions: Question[], notes: Note[], understood: Understood | null }} Refusal
 * @typedef {ImportProgress & { result: Result | null }} Progress
 */

export const IMPORTS = '/v0/orders/import';

/**
 * Uploads a file. Resolves if the server accepts it or reports it as unreadable, and rejects with `RequestFailed` on any other
 * error. Uses XMLHttpRequest, because `fetch` does not report upload progress.
 * @param {File} file @param {Record<string, string>} parameters
 * @param {{ key?: string, signal?: AbortSignal, onProgress: (share: number) => void }} options `share` goes from 0 to 1
 * @returns {Promise<{ accepted: unknown, refused?: undefined } | { accepted?: undefined, refused: Refusal }>}
 */
export const upload = (file, parameters, { key, signal, onProgress }) =>
  new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('POST', `.${IMPORTS}?${new URLSearchParams(parameters)}`);
    request.responseType = 'json';
    // Let the server detect the format. Browsers only guess the content type from the file extension and installed programs.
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
