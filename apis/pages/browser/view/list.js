import { mayPass, needsLogin, RequestFailed, whyItFailed } from './request.js';

/** @import { Page } from './page.js' */
/** Parameters for one page of a list. @typedef {{ after: string | undefined, limit: string }} Asked */

const PAGE = 50;
/** Lists with more items than this are not reloaded automatically when the data changes. */
export const MAX = 200;

/**
 * A paginated list. A new request aborts the previous one.
 * @template Item
 * @param {Pick<Page, 'text' | 'draw'>} page @param {(item: Item) => string} keyOf
 * @param {(asked: Asked, signal: AbortSignal) => Promise<{ items: readonly Item[], next: string | null }>} read
 * @param {'failed' | 'search.failed'} [failed] the translation key of the error message
 */
export function createList(page, keyOf, read, failed = 'failed') {
  let asking = new AbortController();
  /** Whether the last failure is retryable. */
  let mayBeAnswered = false;
  let lackedLogin = false;
  const list = {
    /** @type {Item[]} */
    items: [],
    /** @type {string | null} */
    next: null,
    isBusy: true,
    failure: '',
    /** The server's words about a mistake in the filter, if that is why the list has failed. */
    mistake: '',
    /**
     * Reloads the items shown so far. If a cursor is given, appends the next page instead.
     * @param {{ after?: string | null, isOther?: boolean }} [how] `isOther`: the filter or order has changed
     */
    async load({ after = null, isOther = false } = {}) {
      asking.abort();
      asking = new AbortController();
      const { signal } = asking;
      list.isBusy ||= isOther || after !== null || lackedLogin;
      // The user may have logged in since.
      if (lackedLogin) list.failure = '';
      lackedLogin = false;
      const limit = after === null && !isOther ? Math.min(MAX, Math.max(PAGE, list.items.length)) : PAGE;
      try {
        const answer = await read({ after: after ?? undefined, limit: String(limit) }, signal);
        if (signal.aborted) return;
        // Deduplicate, because an item may move to the next page between requests.
        const before = after === null ? [] : list.items;
        const keys = new Set(before.map(keyOf));
        list.items = [...before, ...answer.items.filter((item) => !keys.has(keyOf(item)))];
        list.next = answer.next;
        list.failure = '';
        list.mistake = '';
      } catch (error) {
        if (signal.aborted) return;
        mayBeAnswered = mayPass(error);
        lackedLogin = needsLogin(error);
        if (isOther) [list.items, list.next] = [[], null];
        const why = whyItFailed(error, page.text);
        list.mistake = error instanceof RequestFailed && error.status === 400 ? why : '';
        list.failure = page.text.text(failed, { why });
      }
      list.isBusy = false;
      page.draw();
    },
    more: () => void list.load({ after: list.next }),
    /** Retries a failed load. Call this when the server is reachable again. */
    tryAgain: () => void (list.failure !== '' && mayBeAnswered && list.load()),
    clear: () => {
      asking.abort();
      [list.items, list.next] = [[], null];
    },
  };
  return list;
}

/** The search debounce delay, in milliseconds. */
export const PAUSE = 200;
