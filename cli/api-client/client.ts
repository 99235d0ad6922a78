// The web API client used by CLI commands.
import { refuseOtherSystem } from '../../config/refused-settings.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { CodedError, isError, reasonOf } from '../../runtime/errors.ts';
import { webSettings } from '../../runtime/settings.ts';
import { faultOfLogin, splitLogin } from '../../runtime/url-login.ts';
import { launcherSettings } from '../../runtime/launcher-settings.ts';

/** Exit codes for commands that call the web API. `failed` means that the server was unreachable or rejected the command. */
export const EXIT = { ok: 0, wrong: 1, inProgress: 2, failed: 3 } as const;

/** Request timeouts in milliseconds. A POST is allowed more time, because it may have to count millions of dead letters. */
const TIMEOUTS = { GET: 60_000, POST: 240_000 };

/** A failed request. `code` is the API's error code, if available. The message tells the user what to do. */
export class WebError extends CodedError {
  override readonly name = 'WebError';
  /** Undefined if there was no response. */
  readonly status: number | undefined;
  /** Whether a retry may succeed, for example after a server restart. */
  readonly isTemporary: boolean;
  constructor(code: string, message: string, status?: number) {
    super(code, message);
    this.status = status;
    this.isTemporary = status === undefined || [429, 502, 503, 504].includes(status);
  }
}

export type Query = Record<string, string | number | boolean | readonly string[] | undefined>;

/** All methods reject with a `WebError` on failure. Paths must start with a slash. */
export interface WebClient {
  /** The base URL, without credentials or a trailing slash. */
  url: string;
  get: <Answer>(path: string, query?: Query) => Promise<Answer>;
  /** A string body is sent verbatim, so that large numbers don't lose precision. */
  post: <Answer>(path: string, body?: unknown, options?: { timeout?: number }) => Promise<Answer>;
  download: (path: string) => Promise<Buffer>;
  /** Logs in if it can, for a route that would otherwise give a reduced answer. Resolves with whether requests now have a token. */
  tryLogin: () => Promise<boolean>;
}

interface Asked {
  method: keyof typeof TIMEOUTS;
  path: string;
  body?: unknown;
  timeout?: number;
}

/** Returns the web process URL from the settings. Defaults to localhost. */
export function webUrlIn(env: NodeJS.ProcessEnv): string {
  refuseOtherSystem(env);
  const { WEB_PORT } = launcherSettings;
  return env.INGESTION_URL || `http://127.0.0.1:${readConfiguration({ WEB_PORT }, env).WEB_PORT}`;
}

/**
 * The client sends INGESTION_TOKEN with each request. If the token is missing or rejected, the client falls back to logging in with
 * DESK_OPERATOR_PASSWORD. Throws if the URL or the token is malformed.
 */
export function createWebClient(env: NodeJS.ProcessEnv, given = webUrlIn(env)): WebClient {
  const { url, proxyLogin } = readUrl(given);
  let token = readToken(env.INGESTION_TOKEN);

  async function send({ method, path, body, timeout = TIMEOUTS[method] }: Asked) {
    try {
      const response = await fetch(`${url}${path}`, {
        method,
        headers: {
          accept: 'application/json',
          ...(token && (proxyLogin ? { 'x-desk-token': token } : { authorization: `Bearer ${token}` })),
          ...(proxyLogin && { authorization: proxyLogin }),
          ...(body !== undefined && { 'content-type': 'application/json' }),
        },
        ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
        // Following a redirect could leak the token or password to another server.
        redirect: 'manual',
        signal: AbortSignal.timeout(timeout),
      });
      return { method, response, bytes: Buffer.from(await response.arrayBuffer()) };
    } catch (error) {
      throw unreachable(url, error, method, timeout);
    }
  }

  async function logIn(password: string): Promise<string> {
    const { DESK_OPERATOR_NAME } = webSettings;
    const { DESK_OPERATOR_NAME: name } = readConfiguration({ DESK_OPERATOR_NAME }, env);
    token = undefined;
    const answer = await send({ method: 'POST', path: '/v0/login', body: { name, password } });
    if (answer.response.ok) return (jsonIn(answer, url) as { token: string }).token;
    const { code, message, status } = refusalIn(answer, url);
    const reason = status === 401 ? 'Check DESK_OPERATOR_PASSWORD, or set INGESTION_TOKEN.' : message;
    throw new WebError(code, `The login as ${name} failed. ${reason}`, status);
  }

  async function tryLogin(): Promise<boolean> {
    if (token === undefined && env.DESK_OPERATOR_PASSWORD) token = await logIn(env.DESK_OPERATOR_PASSWORD);
    return token !== undefined;
  }

  async function ask(asked: Asked): Promise<Received> {
    // The audit log would record a change without a login as a refusal. A proxy may log us in.
    if (asked.method === 'POST' && !proxyLogin) await tryLogin();
    let answer = await send(asked);
    if (answer.response.status === 401 && env.DESK_OPERATOR_PASSWORD) {
      token = await logIn(env.DESK_OPERATOR_PASSWORD);
      answer = await send(asked);
    }
    if (answer.response.ok) return answer;
    throw refusalIn(answer, url, token !== undefined);
  }

  return {
    url,
    get: async <Answer>(path: string, query: Query = {}) =>
      jsonIn(await ask({ method: 'GET', path: `${path}${searchOf(query)}` }), url) as Answer,
    post: async <Answer>(path: string, body?: unknown, options: { timeout?: number } = {}) =>
      jsonIn(await ask({ method: 'POST', path, body, ...options }), url) as Answer,
    download: async (path) => (await ask({ method: 'GET', path })).bytes,
    tryLogin,
  };
}

/** Parses the URL, and treats any credentials in it as a proxy login. Errors omit the URL to avoid leaking those credentials. */
function readUrl(text: string): { url: string; proxyLogin: string | undefined } {
  const fault = faultOfLogin(text);
  if (fault) throw new CodedError('INGESTION_URL_INVALID', `The URL of the web process ${fault}.`);
  if (!/^https?:\/\//.test(text) || !URL.canParse(text))
    throw new CodedError(
      'INGESTION_URL_INVALID',
      'The URL of the web process is not valid. Set --url or INGESTION_URL to a URL such as https://ingestion.example.',
    );
  const { origin, pathname } = new URL(text);
  return { url: `${origin}${pathname.replace(/\/+$/, '')}`, proxyLogin: splitLogin(text).authorization };
}

/** Validates the token up front, because `fetch` would include a malformed token in its error message. */
function readToken(text = ''): string | undefined {
  const token = text.trim();
  if (/^[!-~]*$/.test(token)) return token || undefined;
  throw new CodedError(
    'INGESTION_TOKEN_INVALID',
    'INGESTION_TOKEN contains a space or another character that no token has. Set it to the token alone.',
  );
}

function searchOf(query: Query): string {
  const given = Object.entries(query).flatMap(([name, value]): [string, string][] =>
    [value ?? []].flat().map((one) => [name, String(one)]),
  );
  return given.length === 0 ? '' : `?${new URLSearchParams(given).toString()}`;
}

const MAY_HAVE_ACTED = 'It may have carried out the command. Check that before you repeat it.';

function unreachable(url: string, error: unknown, method: Asked['method'], timeout: number): WebError {
  const isLate = isError(error) && error.name === 'TimeoutError';
  const reason = isLate ? `no response within ${timeout / 1_000} s` : reasonOf(error);
  const wasNotSent = /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|certificate|bad port/.test(reason);
  const advice = /certificate/.test(reason)
    ? 'If your company signs its own certificates, set NODE_EXTRA_CA_CERTS to the file of its authority.'
    : method === 'POST' && !wasNotSent
      ? MAY_HAVE_ACTED
      : 'Start the system, or select another one with --url or INGESTION_URL.';
  return new WebError('WEB_UNREACHABLE', `The web process at ${url} cannot be reached: ${reason}\n${advice}`);
}

interface Received {
  method: Asked['method'];
  response: Response;
  bytes: Buffer;
}

function parsed({ bytes }: Received): object | undefined {
  try {
    const value: unknown = JSON.parse(bytes.toString());
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

function jsonIn(answer: Received, url: string): object {
  const json = parsed(answer);
  if (json) return json;
  throw foreign(answer, url);
}

function refusalIn(answer: Received, url: string, hasToken = false): WebError {
  const { status } = answer.response;
  const { code, message = '' } = (parsed(answer) ?? {}) as { code?: unknown; message?: unknown };
  if (typeof code !== 'string' || typeof message !== 'string') return foreign(answer, url);
  const refused = (text: string) => new WebError(code, text, status);
  const create = '"order-ingestion token create" makes one.';
  if (status === 401 && !hasToken)
    return refused(
      `The web process at ${url} requires a login. Set INGESTION_TOKEN to a token of that system. ${create} Or set DESK_OPERATOR_PASSWORD.`,
    );
  if (status === 401)
    return refused(
      `The web process at ${url} does not accept INGESTION_TOKEN: ${message}\nSet it to a valid token. ${create}`,
    );
  if (code === 'ROLE_REFUSED') return refused(`${message}\nSet INGESTION_TOKEN to a token with that role. ${create}`);
  if (code === 'NOT_FOUND')
    return refused(`${message}\nCheck the path in ${url}, and that the web process has the version of this command.`);
  return refused(message || `The web process at ${url} responds with status ${status} (${code}).`);
}

/** Builds the error for a response that did not come from our API. */
function foreign({ method, response: { status, headers } }: Received, url: string): WebError {
  const fail = (text: string) => new WebError('WEB_RESPONSE_FOREIGN', `${url} ${text}`, status);
  const atProxy = 'If a proxy asks for its own login, let it pass requests to /v0 that have a token.';
  const [target] = headers.get('location')?.split('?') ?? [];
  if (target !== undefined && status >= 300 && status < 400)
    return fail(
      `redirects to ${target}. Commands follow no redirects, so that the token stays secret.\n` +
        `If the web process has moved, correct --url or INGESTION_URL. ${atProxy}`,
    );
  const what = headers.get('content-type')?.includes('html') ? 'a web page' : 'something other than the API';
  const remedy = method === 'POST' ? MAY_HAVE_ACTED : 'Try again, or check that it runs.';
  const advice =
    status >= 500
      ? `The web process is probably stopping, or the proxy in front of it cannot reach it. ${remedy}`
      : `Check --url or INGESTION_URL, including its path. ${atProxy}`;
  return fail(`responds with ${what} (status ${status}).\n${advice}`);
}
