import { createList, PAUSE } from '../../../../../apis/pages/browser/view/list.js';

/** @import { Asked } from '../../../../../apis/pages/browser/view/list.js' */
/** @import { LivePage } from '../../../../../apis/pages/browser/live/state.js' */
/** @import { liveTexts } from '../../../../../apis/pages/browser/text/live-texts.js' */
/** @import { Page } from '../../../../../apis/pages/browser/view/page.js' */
/** @import { orderTexts } from '../text/order-texts.js' */
/** The live page, extended with the order translations. @typedef {Omit<LivePage, 'text'> & Pick<Page<typeof liveTexts & typeof orderTexts>, 'text'>} Storefront */

/**
 * Connects a search box in the page's markup to the list of its results.
 * @template Item
 * @param {Pick<Storefront, 'text' | 'draw'>} page @param {HTMLElement} input @param {(item: Item) => string} keyOf
 * @param {(words: string, asked: Asked, signal: AbortSignal, product?: string) =>
 *   Promise<{ items: readonly Item[], next: string | null }>} read `product`: the key of the product if it was selected rather than typed
 */
export function createSearch(page, input, keyOf, read) {
  const box = /** @type {HTMLInputElement} */ (input);
  let timer = 0;
  let words = '';
  /** @type {{ key: string, name: string } | undefined} */
  let product;
  const list = createList(page, keyOf, (asked, signal) => read(words, asked, signal, product?.key), 'search.failed');

  /** @param {{ key: string, name: string }} [chosen] */
  function search(chosen) {
    clearTimeout(timer);
    product = chosen;
    words = chosen?.name ?? box.value.trim();
    if (words === '') list.clear();
    else void list.load({ isOther: true });
    page.draw();
  }

  box.addEventListener('input', () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => search(), box.value.trim() === '' ? 0 : PAUSE);
  });
  box.addEventListener('keydown', (event) => {
    if (event.key === 'Escape' && words !== '') clear();
  });
  function clear() {
    box.value = '';
    search();
  }
  return {
    list,
    /** The current search text, or ''. */
    words: () => words,
    /** A loading or error message, or '' once the results have loaded. */
    state: () => (list.isBusy ? page.text.text('searching') : list.failure),
    /** The selected product. Undefined for a text search. */
    product: () => product,
    /** Filters the results by a product. @param {{ key: string, name: string }} chosen */
    searchFor: (chosen) => {
      box.value = '';
      search(chosen);
    },
    clear,
  };
}
