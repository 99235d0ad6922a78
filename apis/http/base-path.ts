// Serves the app under a base path, such as /ops. Routes are unaware of the prefix, and pages use relative URLs.
import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyRequest } from 'fastify';

/** The base path that was stripped from each request's URL. */
const removed = new WeakMap<IncomingMessage, string>();
/** Requests for the base path with no trailing slash. They need a redirect, or relative URLs would resolve incorrectly. */
const lacksSlash = new WeakSet<IncomingMessage>();

/** Strips the prefix `base` (no trailing slash) from the request URL. URLs without that prefix are returned unchanged. */
export function withoutBase(raw: IncomingMessage, base: string): string {
  const { url = '/' } = raw;
  const rest = url.slice(base.length);
  if (base === '' || !url.startsWith(base) || !/^(?:[/?]|$)/.test(rest)) return url;
  removed.set(raw, base);
  if (rest.startsWith('/')) return rest;
  lacksSlash.add(raw);
  return `/${rest}`;
}

export const segmentsOf = (url = ''): string[] => (url.split('?', 1)[0] ?? '').split('/').filter(Boolean);

/** Whether the URL begins with these segments. A route parameter, such as `:tenant`, matches any segment. */
export function isUnder(segments: readonly string[], url: string | undefined): boolean {
  const asked = segmentsOf(url);
  return segments.every((segment, n) => n < asked.length && (segment.includes(':') || segment === asked[n]));
}

/** For requests addressed to the host of the configured public URL, holds that URL's pathname. */
const configured = new WeakMap<IncomingMessage, string>();

/** Redirects `/ops` to `/ops/`. `publicUrl` is the server's external URL. */
export function registerBasePath(app: FastifyInstance, publicUrl: string | undefined): void {
  const known = publicUrl !== undefined && URL.canParse(publicUrl) ? new URL(publicUrl) : undefined;
  app.addHook('onRequest', ({ raw, url, headers }, reply, done) => {
    if (known && (headers['x-forwarded-host'] ?? headers.host) === known.host) configured.set(raw, known.pathname);
    if (lacksSlash.has(raw)) void reply.redirect(`./${removed.get(raw)?.split('/').at(-1) ?? ''}${url}`, 307);
    else done();
  });
}

/** Matches paths that are safe in links. Empty segments and backslashes are excluded, because they could make a link point to another host. */
const PLAIN_PATH = /^(?:\/[\w.~%@-]+)+$/;

/**
 * Returns the path prefix as the client sees it, without a trailing slash. If a proxy strips the prefix, uses `X-Forwarded-Prefix` or the
 * public URL. The header is safe to trust, because a client can only affect its own response.
 */
export function publicPathOf({ raw, headers }: Pick<FastifyRequest, 'raw' | 'headers'>): string {
  const forwarded = String(headers['x-forwarded-prefix'] ?? configured.get(raw) ?? '').replace(/\/$/, '');
  const own = removed.get(raw) ?? '';
  // Some proxies send the header without stripping the prefix, so avoid adding the prefix twice.
  const path = forwarded.endsWith(own) ? forwarded : forwarded + own;
  return PLAIN_PATH.test(path) ? path : '';
}

/** The relative URL of the server's root, with a trailing slash. */
export function rootOf({ url }: Pick<FastifyRequest, 'url'>): string {
  const depth = (url.split('?', 1)[0] ?? '').split('/').length - 2;
  return depth > 0 ? '../'.repeat(depth) : './';
}
