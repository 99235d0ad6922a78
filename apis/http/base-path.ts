// Lets a server work under a path, such as /ops. Its routes do not know that path, and the URLs in its pages are relative.
import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyRequest } from 'fastify';

/** The paths that were removed from the URLs of requests. */
const removed = new WeakMap<IncomingMessage, string>();
/** Requests for the base path without its slash, from which relative URLs would lead elsewhere. */
const lacksSlash = new WeakSet<IncomingMessage>();

/** Returns the URL of a request without `base`, which has no trailing slash. A URL outside of it stays as it is. */
export function withoutBase(raw: IncomingMessage, base: string): string {
  const { url = '/' } = raw;
  const rest = url.slice(base.length);
  if (base === '' || !url.startsWith(base) || !/^(?:[/?]|$)/.test(rest)) return url;
  removed.set(raw, base);
  if (rest.startsWith('/')) return rest;
  lacksSlash.add(raw);
  return `/${rest}`;
}

/** The path of the public URL, for requests that arrived under its host name. */
const configured = new WeakMap<IncomingMessage, string>();

/** Redirects from `/ops` to `/ops/`. `publicUrl` is where people reach the server. */
export function registerBasePath(app: FastifyInstance, publicUrl: string | undefined): void {
  const known = publicUrl !== undefined && URL.canParse(publicUrl) ? new URL(publicUrl) : undefined;
  app.addHook('onRequest', ({ raw, url, headers }, reply, done) => {
    if (known && (headers['x-forwarded-host'] ?? headers.host) === known.host) configured.set(raw, known.pathname);
    if (lacksSlash.has(raw)) void reply.redirect(`./${removed.get(raw)?.split('/').at(-1) ?? ''}${url}`, 307);
    else done();
  });
}

/** A matching path cannot point to another host, because it has no empty segment and no backslash. */
const PLAIN_PATH = /^(?:\/[\w.~%@-]+)+$/;

/**
 * The path under which the client reaches the server, without a trailing slash. If a proxy removes it, it comes from the public
 * URL or from `X-Forwarded-Prefix`. Any client may send that header, since that only changes the response to its own request.
 */
export function publicPathOf({ raw, headers }: Pick<FastifyRequest, 'raw' | 'headers'>): string {
  const forwarded = String(headers['x-forwarded-prefix'] ?? configured.get(raw) ?? '').replace(/\/$/, '');
  const own = removed.get(raw) ?? '';
  // Some proxies send the header although they leave the path as it is.
  const path = forwarded.endsWith(own) ? forwarded : forwarded + own;
  return PLAIN_PATH.test(path) ? path : '';
}

/** The relative URL of the server's root, with a trailing slash. */
export function rootOf({ url }: Pick<FastifyRequest, 'url'>): string {
  const depth = (url.split('?', 1)[0] ?? '').split('/').length - 2;
  return depth > 0 ? '../'.repeat(depth) : './';
}
