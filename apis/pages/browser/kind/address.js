import { kindLink } from '../view/hash-link.js';
import { STATES } from '../view/states.js';

/** @typedef {import('../text/desk-texts.js').DeskTexts & typeof import('../text/live-texts.js').liveTexts &
 *   typeof import('../text/kind-texts.js').kindTexts} KindTexts */
/** @typedef {Omit<import('../dead-letters/components.js').Desk, 'text'> & import('../view/page.js').Page<KindTexts>} KindPage */
/** @typedef {Parameters<typeof kindLink>[0]} Change */

export const PERIODS = /** @type {const} */ (['hour', 'day', 'week']);

/** Reads what the page shows from its URL, ignoring invalid values. */
export function here() {
  const query = new URLSearchParams(location.search);
  return {
    name: query.get('name') || undefined,
    state: STATES.find((state) => state === query.get('state')),
    q: query.get('q')?.trim() || undefined,
    period: PERIODS.find((period) => period === query.get('period')),
    after: query.get('after') || undefined,
  };
}

/** Returns the current URL with a change. Unless the change has a cursor, the list starts over. @param {Change} change */
export const linkTo = (change) => kindLink({ ...here(), after: undefined, ...change });

/** Changes the URL without loading the page again. @param {string} url */
export function go(url, replaces = false) {
  history[replaces ? 'replaceState' : 'pushState'](null, '', url);
  window.dispatchEvent(new PopStateEvent('popstate'));
}

/** Follows a link within the page, unless the user wants a new tab. @param {MouseEvent & { currentTarget: HTMLAnchorElement }} event */
export function follow(event) {
  if (event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  go(event.currentTarget.href);
}

/** Calls the listener now, and whenever one of these parts of the URL changes. @param {(keyof Change)[]} parts @param {() => void} listener */
export function watch(parts, listener) {
  let seen = '';
  function check() {
    const now = JSON.stringify(here(), parts);
    if (now !== seen) listener();
    seen = now;
  }
  window.addEventListener('popstate', check);
  check();
}
