import { bones, icon, iconButton, type PageAdditions } from '../../../apis/pages/markup.ts';
import { orderTexts } from './browser/text/order-texts.js';
import { FILES, FOLDERS } from './files.ts';

const html = String.raw;

const search = (id: string, label: string, placeholder: string, className: string) => html`
  <div class="search ${className}" role="search" data-label="${label}">
    ${icon('search')}
    <input
      type="search"
      id="${id}"
      maxlength="256"
      autocomplete="off"
      spellcheck="false"
      data-label="${label}"
      data-placeholder="${placeholder}"
    />
  </div>
`;

const PRODUCTS = html`
  <section id="products" aria-labelledby="products-title" aria-busy="true">
    <div class="panel-head cluster">
      <h2 id="products-title" data-text="products.title"></h2>
      <p class="note" id="products-note"></p>
      ${search('product-search', 'products.search', 'products.search', 'to-end')}
    </div>
    <ul class="cards" id="product-cards">
      ${bones('card bone', 6)}
    </ul>
    <p class="panel-state note" id="products-state" role="status"></p>
    <button type="button" class="button wide" id="products-more" hidden></button>
  </section>
`;

/** The results of the order search, which replace the live list. */
const FOUND_ORDERS = html`
  <div id="order-results" hidden>
    <p class="cluster small" id="orders-filter"></p>
    <ul class="list stream" id="order-found"></ul>
    <p class="panel-state note" id="orders-state" role="status"></p>
    <div id="orders-open"></div>
    <button type="button" class="button wide" id="orders-more" data-text="more" hidden></button>
  </div>
`;

/** Adds products and order search to the live page, and makes all pages say "order" instead of "message". */
export const STOREFRONT: PageAdditions = {
  html: {},
  folders: FOLDERS,
  texts: orderTexts,
  live: {
    scripts: [`${FILES}live/extension.js`],
    styles: [`${FILES}styles/products.css`],
    links: { '#products': 'products.title' },
    tools: iconButton('notify-switch', 'notify.switch', 'bell'),
    end: html`<section data-label="notify.region"><ul class="toasts" id="toasts"></ul></section>`,
    column: PRODUCTS,
    listHead: search('order-search', 'orders.search', 'orders.search.hint', 'wide'),
    listEnd: FOUND_ORDERS,
  },
  desk: { scripts: [`${FILES}dead-letters/extension.js`] },
};
