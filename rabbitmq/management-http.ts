// Sends a request to the management API. `fetch` cannot take certificates, so a URL that names some goes through `node:https`.
import type { IncomingMessage } from 'node:http';
import { text as readText } from 'node:stream/consumers';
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
  header: (lowercaseName: string) => string | undefined;
  text: string;
  /** The other origin to which the server has redirected us, if any. */
  elsewhere: string | undefined;
}

export type Send = (url: URL, question: Question) => Promise<Answer>;

/** How long we keep an idle connection, in milliseconds. RabbitMQ closes it after 5 s, which could hit a request that reuses it. */
const IDLE_TIMEOUT = 4_000;
const MAX_REDIRECTS = 20;

export function senderFor(parameters: TlsParameters): Send {
  if (Object.values(parameters).every((value) => value === undefined)) return sendWithFetch;
  // Applications bundle the publisher, so it must not import what only certificates need.
  const { Agent, get } = process.getBuiltinModule('node:https');
  // The agent keeps connections apart by their certificates, so a renewed one gets a new connection.
  const agent = new Agent({ keepAlive: true, timeout: IDLE_TIMEOUT, maxCachedSessions: 0 });
  return async (first, { headers, redirect, signal }) => {
    const options = { ...(await readTlsOptions(parameters)), agent, headers, signal };
    for (let url = first, redirects = 0; redirects <= MAX_REDIRECTS; redirects += 1) {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get(url, options, resolve).on('error', reject);
      });
      const { statusCode: status = 0, headers: received } = response;
      const answer = { status, header: (name: string) => received[name]?.toString(), text: await readText(response) };
      const location = redirect === 'follow' && status >= 300 && status < 400 ? received.location : undefined;
      if (location === undefined) return { ...answer, elsewhere: undefined };
      url = new URL(location, url);
      if (url.origin !== first.origin) return { ...answer, elsewhere: url.origin };
    }
    throw new Error('it redirects too often');
  };
}

async function sendWithFetch(url: URL, question: Question): Promise<Answer> {
  const response = await fetch(url, question);
  const { origin } = response.redirected ? new URL(response.url) : url;
  return {
    status: response.status,
    header: (name) => response.headers.get(name) ?? undefined,
    text: await response.text(),
    elsewhere: origin === url.origin ? undefined : origin,
  };
}
