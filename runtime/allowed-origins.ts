import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';

/** Read-only HTTP methods. */
const SAFE = new Set(['GET', 'HEAD', 'OPTIONS']);

/**
 * Prevents other websites from using a process through a visitor's browser. Returns a function that returns the reason for
 * rejecting a request, or undefined if it is allowed. `allowed` is the result of `listOrigins`.
 * - A website can point its own host name to our address (DNS rebinding), and the browser then treats us as the website's
 *   server. The name in `Host` must therefore be a known name or an IP address, unless every request needs a login (`acceptsAnyHost`).
 * - Any website can send a POST request or open a WebSocket. The browser gives its origin in `Origin`, or at least in
 *   `Sec-Fetch-Site`, which pages cannot forge. Clients other than browsers send neither header and are allowed.
 */
export function createOriginCheck(allowed: readonly string[], { acceptsAnyHost = false } = {}) {
  const names = new Set(['localhost', ...allowed.map((entry) => parseOrigin(entry)?.hostname ?? entry)]);

  return ({ method = 'GET', headers }: Pick<IncomingMessage, 'method' | 'headers'>) => {
    const { host, origin, upgrade, 'sec-fetch-site': site = 'none' } = headers;
    const asked = host === undefined ? undefined : parseOrigin(`http://${host}`);
    if (!acceptsAnyHost && host !== undefined && !(asked && (names.has(asked.hostname) || isAddress(asked.hostname)))) {
      const add = asked ? ` If a proxy serves it under this name, add ${asked.origin} to ALLOWED_ORIGINS.` : '';
      return { code: 'HOST_REFUSED', message: `This process does not serve the host "${host.slice(0, 200)}".${add}` };
    }
    if (SAFE.has(method) && upgrade === undefined) return undefined;
    const isOwnPage =
      origin === undefined
        ? site === 'same-origin' || site === 'none'
        : allowed.includes(origin) || (asked !== undefined && parseOrigin(origin)?.host === asked.host);
    if (isOwnPage) return undefined;
    const page = origin === undefined || origin === 'null' ? 'another origin' : origin.slice(0, 200);
    return {
      code: 'ORIGIN_REFUSED',
      message: `Pages from ${page} are not allowed to do this. To allow it, add their origin to ALLOWED_ORIGINS.`,
    };
  };
}

/** Returns the normalized origins from ALLOWED_ORIGINS, followed by the hostname that the process listens on. */
export const listOrigins = (settings: { ALLOWED_ORIGINS: string; HTTP_HOST: string }): string[] => [
  ...settings.ALLOWED_ORIGINS.split(',').flatMap((entry) => parseOrigin(entry.trim())?.origin ?? []),
  settings.HTTP_HOST,
];

function parseOrigin(text: string): URL | undefined {
  if (!/^https?:\/\/[^/]+$/.test(text) || !URL.canParse(text)) return undefined;
  return new URL(text);
}

const isAddress = (hostname: string): boolean => isIP(hostname.replace(/^\[|\]$/g, '')) !== 0;
