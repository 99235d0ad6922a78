import { html } from 'lit-html';
import { guard } from 'lit-html/directives/guard.js';
import { repeat } from 'lit-html/directives/repeat.js';
import { byId, draw, foreignText } from '../../../../../apis/pages/browser/view/html.js';
import { ask } from '../../../../../apis/pages/browser/view/request.js';
import { mark } from '../view/mark.js';
import { createSearch } from './search-box.js';

/** @import { ServerFrame, Totals } from '../../../../../apis/pages/browser/live/state.js' */
/** @import { FeedList } from '../../../../../apis/web/feed/messages.ts' */
/** @import { Revenue } from '../../../web/fields.ts' */
/** @import { Product, ProductPage } from '../../../web/products.ts' */
/** @import { Storefront } from './search-box.js' */

/** How many product cards appear before the user clicks "Show all". Phones and search results have their own limits below. */
const FEW = 20;
const FEW_ON_A_PHONE = 6;
const FOUND = '48';
/** The throttle interval for reordering cards, in milliseconds. */
const REORDER_PAUSE = 1_500;

const keyOf = (/** @type {Product} */ { key }) => key;

/** Tracks the feed's `products` list: the ranked best sellers and the total product count. */
export function createBestSellers() {
  const list = {
    best: /** @type {Product[]} */ ([]),
    count: 0,
    /** @param {ServerFrame & { products?: FeedList }} frame */
    apply: (frame) => {
      if (!frame.products) return;
      const { keys, changed, count } = frame.products;
      const byKey = new Map(
        [...list.best, .../** @type {Product[]} */ (changed)].map((product) => [product.key, product]),
      );
      list.best = keys.flatMap((key) => byKey.get(key) ?? []);
      list.count = count;
    },
  };
  return list;
}

/** Sums revenue across sources, using integer cents to avoid rounding. @param {Totals} totals */
export function revenueOf({ sources }) {
  let hundredths = 0n;
  for (const { revenue } of /** @type {(Totals['sources'][number] & Revenue)[]} */ (sources)) {
    const [whole = '0', fraction = ''] = revenue.split('.');
    hundredths += BigInt(whole + fraction.padEnd(2, '0').slice(0, 2));
  }
  const digits = String(hundredths).padStart(3, '0');
  return `${digits.slice(0, -2)}.${digits.slice(-2)}`;
}

/** Shows the best sellers. Returns the listener for the feed. @param {Storefront} page @param {(product: Product) => void} showOrders */
export function startProducts(page, showOrders) {
  const { formats, state } = page;
  const { text, count } = page.text;
  const sellers = createBestSellers();
  const cards = byId('product-cards');
  const more = byId('products-more');
  const phone = matchMedia('(max-width: 640px)');
  const noMotion = matchMedia('(prefers-reduced-motion: reduce)');
  let showsAll = false;
  /** @type {string[]} */
  let order = [];
  let orderedAt = -Infinity;
  /** @type {readonly Product[]} */
  let shown = [];

  /** Returns the best sellers. Reordering is throttled, so that cards stay put long enough to be read and clicked. */
  function inOrder() {
    const { best } = sellers;
    const isHeld = cards.contains(document.activeElement) || cards.matches(':hover');
    const isOther = order.length !== best.length || best.some(({ key }) => !order.includes(key));
    if (isOther || (!isHeld && performance.now() - orderedAt > REORDER_PAUSE)) {
      order = best.map(keyOf);
      orderedAt = performance.now();
    }
    return best.toSorted((a, b) => order.indexOf(a.key) - order.indexOf(b.key));
  }

  /** @param {Product} product */
  function card(product) {
    const title = text('products.its-orders', { product: product.product });
    return html`<li class="card surface">
      <h3>
        ${guard([product.key], () => mark(product.key))}
        <button type="button" class="entry-name" title=${title} @click=${() => showOrders(product)}>
          ${foreignText(product.product)}
        </button>
      </h3>
      <p class="card-fact">
        <span class="big">${formats.money(product.last_price)}</span>
        <span class="note">${text('products.price')}</span>
      </p>
      <p class="card-fact">
        <span class="unseen">${text('products.revenue')}</span>
        <span class="firm" title=${formats.money(product.revenue)}>${formats.shortMoney(product.revenue)}</span>
        <span class="note">${count('products.orders', product.orders)}</span>
      </p>
    </li>`;
  }

  /** Animates cards that move, and highlights products that were just sold. @param {readonly Product[]} products */
  function showCards(products) {
    const elements = /** @type {HTMLCollectionOf<HTMLElement>} */ (cards.children);
    // Reading positions forces a layout, so do it only if cards move.
    const isMoving = products.some(({ key }, index) => key !== shown[index]?.key);
    const places = isMoving ? [...elements].map(placeOf) : [];
    const before = new Map(shown.map(({ key, orders }, index) => [key, { orders, place: places[index] }]));
    draw(cards, repeat(products, keyOf, card));
    shown = products;
    if (noMotion.matches) return;
    // Don't highlight sold products while orders are pouring in, because the cards would flash constantly.
    const isBusy = byId('main').dataset.pace === 'busy';
    for (const [index, { key, orders }] of products.entries()) {
      const known = before.get(key);
      const element = elements[index];
      if (!known || !element) continue;
      if (known.place) slide(element, known.place);
      if (orders !== known.orders && !isBusy) glow(element);
    }
  }

  const search = createSearch(page, byId('product-search'), keyOf, async (words, asked, signal) => {
    const query = { ...asked, search: words, limit: FOUND };
    const { products, next } = /** @type {ProductPage} */ (await ask('/v0/products', query, signal));
    return { items: products, next };
  });

  function found() {
    const { items, next } = search.list;
    if (items.length === 0) return text('products.none', { search: search.words() });
    return next === null ? count('products.found', items.length) : text('products.incomplete');
  }

  page.drawings.add(() => {
    const isSearched = search.words() !== '';
    const { best, count: inAll } = sellers;
    const few = phone.matches ? FEW_ON_A_PHONE : FEW;
    if (isSearched && search.state() === '') showCards(search.list.items);
    if (!isSearched && state.totals) showCards(inOrder().slice(0, showsAll ? best.length : few));
    byId('products').ariaBusy = String(state.totals === null);
    draw(byId('products-note'), !isSearched && inAll > 0 ? count('products.count', inAll) : '');
    const others = inAll - best.length;
    const none = state.totals && inAll === 0 ? text('products.empty') : '';
    const hint = showsAll && others > 0 ? count('products.others', others) : none;
    draw(byId('products-state'), isSearched ? search.state() || found() : hint);
    more.hidden = isSearched || best.length <= few;
    const n = formats.number(best.length);
    draw(more, showsAll ? text('products.fewer') : text(others > 0 ? 'products.show.best' : 'products.show', { n }));
  });
  more.addEventListener('click', () => {
    showsAll = !showsAll;
    page.draw();
  });
  return sellers.apply;
}

/** @param {HTMLElement} card */
const placeOf = ({ offsetLeft: x, offsetTop: y }) => ({ x, y });

/** @param {HTMLElement} card @param {{ x: number, y: number }} from */
function slide(card, from) {
  const { x, y } = placeOf(card);
  if (x === from.x && y === from.y) return;
  const transform = `translate(${from.x - x}px, ${from.y - y}px)`;
  card.animate([{ transform }, { transform: 'none' }], { duration: 260, easing: 'ease-out' });
}

/** @param {HTMLElement} card */
function glow(card) {
  // Don't restart a running highlight.
  if (card.getAnimations().length > 0) return;
  card.animate({ outline: ['2px solid var(--succeeded)', '2px solid transparent'] }, 900);
}
