// Builds and parses the names that include a virtual host. A kind of dead letters can read several virtual hosts. Each of them, except that
// of its URL, gets a separate kind, such as `dead-letters@staging`, so everything that we store by kind is also stored by virtual host. We
// show their queues as `billing@staging`.
import { fits } from '../runtime/wildcards.ts';

/** The kind of the command `desk`. */
export const DESK_KIND = 'dead-letters';

export const kindNameIn = (name: string, virtualHost: string): string => `${name}@${encodeURIComponent(virtualHost)}`;

/** Reverses `kindNameIn`. Returns undefined for any other name. */
export function splitKindName(name: string): { base: string; virtualHost: string } | undefined {
  const at = name.lastIndexOf('@');
  try {
    const parts = { base: name.slice(0, at), virtualHost: decodeURIComponent(name.slice(at + 1)) };
    return parts.virtualHost !== '' && kindNameIn(parts.base, parts.virtualHost) === name ? parts : undefined;
  } catch {
    return undefined;
  }
}

/** Returns `dead-letters` for `dead-letters@staging`, and any other name unchanged. It also works for a kind that the config lacks. */
export const baseKindName = (name: string): string => splitKindName(name)?.base ?? name;

/** Returns " in virtual host staging" for the kind `dead-letters@staging`. Returns an empty string for other kinds, and without a kind. */
export function inVirtualHost(kind = ''): string {
  const parts = splitKindName(kind);
  return parts ? ` in virtual host ${parts.virtualHost}` : '';
}

/** A kind or a queue. `virtualHost` is only set outside the virtual host of the URL. */
export interface Placed {
  virtualHost?: string | undefined;
}

/** Returns the name under which we store and show a queue. */
export const shownName = (queue: string, place: Placed | undefined): string =>
  place?.virtualHost === undefined ? queue : `${queue}@${place.virtualHost}`;

/** Returns the broker's name for a shown queue, or undefined if that belongs to another virtual host. */
export function nameInBroker(shown: string, place: Placed | undefined): string | undefined {
  const suffix = shownName('', place);
  return shown.endsWith(suffix) ? shown.slice(0, shown.length - suffix.length) : undefined;
}

/** A queue as its broker knows it. */
export interface QueueAddress {
  name: string;
  virtualHost: string;
}

/** `billing.*` matches those queues in all virtual hosts, and `*@staging` all queues in that one. */
export const matchesQueue = (pattern: string, { name, virtualHost }: QueueAddress): boolean =>
  fits(pattern.split('*'), name) || (pattern.includes('@') && fits(pattern.split('*'), `${name}@${virtualHost}`));
