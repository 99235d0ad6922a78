import { writeJson } from './json.js';
import { recall } from './remembered.js';

/** The session token's local storage key. A cookie would leak the token to every other port on the host. */
export const DESK_TOKEN = 'desk-token';

/** `status` is undefined if there was no response; `code` is the error's stable name. */
export class RequestFailed extends Error {
  /** @param {number | undefined} status @param {string | undefined} message @param {string} [code] */
  constructor(status, message, code) {
    super(message);
    this.status = status;
    this.code = code;
  }

  /** True if the request was a POST, and we cannot tell whether the server has carried it out. */
  mayHaveActed = false;
}

/** Whether the error is retryable. @param {unknown} error */
export const mayPass = (error) => error instanceof RequestFailed && (error.status === undefined || error.status >= 500);

/** Whether the API responded that a login is required. @param {unknown} error */
export const needsLogin = (error) => error instanceof RequestFailed && error.status === 401;

/** @typedef {Record<string, string | readonly string[] | undefined>} Query */
/** @typedef {{ method?: string, signal: AbortSignal, headers?: Record<string, string>, body?: string }} Options */

/** A list becomes a repeated parameter. @param {Query} query */
export const parametersOf = (query) =>
  new URLSearchParams(Object.entries(query).flatMap(([name, value]) => [value ?? []].flat().map((one) => [name, one])));

/** Sends a GET request. Throws `RequestFailed` on failure or abort. @param {string} path @param {Query} query @param {AbortSignal} signal */
export async function ask(path, query, signal) {
  const parameters = parametersOf(query);
  return answerOf(`${path}${parameters.size > 0 ? `?${parameters}` : ''}`, { signal });
}

/** Sends a POST request, without retries. @param {string} path @param {unknown} [body] @param {Record<string, string>} [headers] */
export const post = (path, body, headers = {}) =>
  answerOf(path, {
    method: 'POST',
    signal: AbortSignal.timeout(60_000),
    headers: { ...headers, ...(body !== undefined && { 'content-type': 'application/json' }) },
    ...(body !== undefined && { body: writeJson(body) }),
  });

/** Downloads a file. A plain link would not send the token. Throws `RequestFailed`. @param {string} path */
export const download = async (path) => (await answerTo(path, { signal: AbortSignal.timeout(60_000) })).blob();

/** @param {string} path @param {string} name */
export const saveFile = async (path, name) => saveBlob(await download(path), name);

/** @param {Blob} content @param {string} name */
export function saveBlob(content, name) {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** Our server may send these errors after a commit, as when the database does not confirm it. @type {Set<string | undefined>} */
const UNSURE = new Set([undefined, 'ENDPUT_UNAVAILABLE', 'UNEXPECTED']);

/** A proxy answers with its own errors, which have no code. @param {Options} options @param {RequestFailed} error */
function failed({ method }, error) {
  const { status = 500, code } = error;
  error.mayHaveActed = method === 'POST' && (status >= 500 || status === 408) && UNSURE.has(code);
  return error;
}

/** @param {string} address @param {Options} options @returns {Promise<unknown>} */
async function answerOf(address, options) {
  const answer = await answerTo(address, options);
  if (answer.status === 204) return undefined;
  return answer.json().catch(() => Promise.reject(failed(options, new RequestFailed(undefined, undefined))));
}

/** Sends an API request. The URL is made relative, because the pages may be served under a prefix. @param {string} address @param {Options} options */
async function answerTo(address, options) {
  const token = recall(DESK_TOKEN);
  const headers = { ...options.headers, ...(token && { 'x-desk-token': token }) };
  const answer = await fetch(`.${address}`, { ...options, headers }).catch(() => undefined);
  if (answer?.ok) return answer;
  const body = /** @type {unknown} */ (await answer?.json().catch(() => undefined));
  const { message, code } = /** @type {{ message?: string, code?: unknown }} */ (body ?? {});
  throw failed(options, new RequestFailed(answer?.status, message, typeof code === 'string' ? code : undefined));
}

/**
 * Returns a user-facing message for a failed request. Prefers our translation of the error code. Without one, it uses the server's
 * message for a 4xx status, and a generic message for a 5xx status.
 * @param {unknown} error @param {Pick<import('../text/language.js').Text, 'text' | 'known'>} text
 */
export function whyItFailed(error, { text, known }) {
  if (!(error instanceof RequestFailed) || error.status === undefined) return text('error.network');
  const { status, code, message } = error;
  const otherwise = text('error.status', { status });
  return known(`error.code.${code}`, (status < 500 && message) || otherwise);
}

/**
 * Like `whyItFailed`, for a request that changes something. `ifUnchanged` words the message, and is only used if we know that it has failed.
 * @param {unknown} error @param {Parameters<typeof whyItFailed>[1]} texts @param {(why: string) => string} [ifUnchanged]
 */
export function whyNotChanged(error, texts, ifUnchanged = (why) => why) {
  const why = whyItFailed(error, texts);
  return error instanceof RequestFailed && error.mayHaveActed ? texts.text('error.unknown', { why }) : ifUnchanged(why);
}
