import { html } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { row } from '../../../../../apis/pages/browser/live/messages.js';
import { isMessageId } from '../../../../../apis/pages/browser/view/hash-link.js';
import { byId, draw, foreignText, icon } from '../../../../../apis/pages/browser/view/html.js';
import { ask } from '../../../../../apis/pages/browser/view/request.js';
import { createSearch } from './search-box.js';

/** @import { OrderPage, StoredOrder } from '../../../web/orders.ts' */
/** @import { Product } from '../../../web/products.ts' */
/** @import { Storefront } from './search-box.js' */

/** Sets up order search. Results replace the live list. Returns a function that shows a product's orders. @param {Storefront} page */
export function startOrderSearch(page) {
  const { text, count } = page.text;
  const live = [byId('message-stream'), byId('messages-note'), byId('messages-pause')];
  const more = byId('orders-more');
  /** The selected product's name, or '' if none is selected. */
  const chosen = () => search.product()?.name ?? '';
  /** @type {OrderPage['left_out']} */
  let leftOut = [];
  const keyOf = (/** @type {StoredOrder} */ { message_id: id }) => id;

  const search = createSearch(page, byId('order-search'), keyOf, async (words, asked, signal, product) => {
    const query = product === undefined ? orderQuery(words) : { product };
    const answer = /** @type {OrderPage} */ (await ask('/v0/orders', { ...query, ...asked }, signal));
    leftOut = answer.left_out;
    return { items: answer.orders, next: answer.next };
  });
  const { list, words } = search;

  function found() {
    const { length } = list.items;
    if (length === 0) return text('orders.none', { search: words() });
    if (leftOut.length > 0) return leftOut.map((what) => text(`orders.incomplete.${what}`)).join(' ');
    return list.next === null ? count('orders.found', length) : count('orders.found.more', length);
  }

  const entry = (/** @type {StoredOrder} */ order) => {
    const shown = {
      outcome: 'succeeded',
      label: text('outcome.succeeded'),
      source: `${order.source}#${order.source_id}`,
      time: page.formats.fromNow(Date.parse(order.stored_at) - page.clock.now()),
      title: page.formats.dateTime(order.stored_at),
    };
    return html`<li>${row(page, { ...order, title: order.product }, shown)}</li>`;
  };
  /** @param {string} name */
  const chip = (name) => {
    const label = text('orders.filter.remove', { what: name });
    return html`<button
      type="button"
      class="pill chip"
      data-tone="info"
      title=${label}
      aria-label=${label}
      @click=${search.clear}
    >
      ${foreignText(name, 'clamp')}${icon('close')}
    </button>`;
  };
  const open = html`<button type="button" class="button" @click=${() => page.openMessage(words())}>
    ${icon('search')}${text('messages.open-id')}
  </button>`;

  page.drawings.add(() => {
    const isActive = words() !== '';
    byId('order-results').hidden = !isActive;
    for (const part of live) part.hidden = isActive;
    draw(byId('order-found'), repeat(list.items, keyOf, entry));
    draw(byId('orders-state'), search.state() || found());
    draw(byId('orders-open'), isMessageId(words()) ? open : '');
    draw(byId('orders-filter'), chosen() === '' ? '' : chip(chosen()));
    more.hidden = list.next === null;
  });
  more.addEventListener('click', list.more);
  // Search by key, because the name may match other products or look like an ID.
  return (/** @type {Product} */ { key, product }) => {
    search.searchFor({ key, name: product });
    // The list may be off screen on a phone, or if the user has scrolled down.
    const { top } = byId('messages').getBoundingClientRect();
    if (top < 0 || top > innerHeight / 2) byId('messages').scrollIntoView();
  };
}

/** Parses `system_1#149` as source and order ID. Anything else is a text search. @param {string} words @returns {Record<string, string>} */
export function orderQuery(words) {
  const ofSource = /^([^\s#]{1,63})#(-?\d{1,15})$/.exec(words);
  return ofSource ? { source: ofSource[1] ?? '', source_id: ofSource[2] ?? '' } : { search: words };
}
