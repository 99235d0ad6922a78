// Sends a request to the management API with Node's HTTP client. `fetch` cannot take certificates.
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { rememberingAll } from '../runtime/remembering.ts';
import type { TlsParameters } from '../runtime/tls-parameters.ts';
import { readTlsOptions } from './tls.ts';

export interface Question {
  headers: Record<string, string>;
  /** Neither the password nor the client certificate follows a redirect to another origin. */
  redirect: 'follow' | 'manual';
  signal: AbortSignal;
}

export interface Answer {
  status: number;
  headers: IncomingHttpHeaders;
  text: string;
  /** The other origin to which the server has redirected us, if any. */
  elsewhere?: string;
}

/** How long we keep an idle connection, in milliseconds. RabbitMQ closes it after 5 s, which could hit a request that reuses it. */
const IDLE_TIMEOUT = 4_000;
const MAX_REDIRECTS = 20;
const HEADERS = { 'accept-encoding': 'gzip', 'user-agent': 'order-ingestion' };

const clientFor = rememberingAll((protocol: string) => {
  // Applications bundle the publisher, which makes no HTTP requests, so it must not import these modules.
  const { Agent, get } = process.getBuiltinModule(protocol === 'https:' ? 'node:https' : 'node:http');
  // The agent keeps connections apart by their certificates, so a renewed one gets a new connection.
  return { get, agent: new Agent({ keepAlive: true, timeout: IDLE_TIMEOUT, maxCachedSessions: 0 }) };
});

export async function send(first: URL, tls: TlsParameters, { headers, redirect, signal }: Question): Promise<Answer> {
  const { get, agent } = clientFor(first.protocol);
  const options = { ...(await readTlsOptions(tls)), agent, headers: { ...HEADERS, ...headers }, signal };
  for (let url = first, redirects = 0; redirects <= MAX_REDIRECTS; redirects += 1) {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, options, resolve).on('error', reject);
    });
    const answer = await answerOf(response);
    const { location } = answer.headers;
    if (redirect === 'manual' || answer.status < 300 || answer.status >= 400 || location === undefined) return answer;
    url = new URL(location, url);
    if (url.origin !== first.origin) return { ...answer, elsewhere: url.origin };
  }
  throw new Error('it redirects too often');
}

async function answerOf(response: IncomingMessage): Promise<Answer> {
  const { statusCode: status = 0, headers } = response;
  const bytes = await buffer(response);
  const body = headers['content-encoding'] === 'gzip' && bytes.length > 0 ? await promisify(gunzip)(bytes) : bytes;
  return { status, headers, text: body.toString() };
}
