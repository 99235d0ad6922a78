import { html, nothing } from 'lit-html';
import { live } from 'lit-html/directives/live.js';
import { repeat } from 'lit-html/directives/repeat.js';
import {
  bones,
  foreignText,
  iconButton,
  panel,
  stateOf,
  withValue,
} from '../../../../../apis/pages/browser/view/html.js';
import { createPoll } from '../../../../../apis/pages/browser/view/poll.js';
import { recall, remember } from '../../../../../apis/pages/browser/view/remembered.js';
import { ask, post, RequestFailed, whyItFailed } from '../../../../../apis/pages/browser/view/request.js';
import { mark } from '../view/mark.js';

/** @import { texts } from '../../../../../apis/pages/browser/text/texts.js' */
/** @import { Page } from '../../../../../apis/pages/browser/view/page.js' */
/** @import { withSession } from '../../../../../apis/pages/browser/view/session.js' */
/** @import { shopTexts } from '../text/shop-texts.js' */
/** @typedef {ReturnType<typeof withSession<Page<typeof texts & typeof shopTexts>>>} Shop */
/** @typedef {{ id: number, name: string, price: string, stock: number }} ForSale */
/** @typedef {ForSale & { quantity: number }} Line */

/** The path that lists the products and accepts orders. */
const path = document.body.dataset.path ?? '';

/** How often to poll stock levels, in milliseconds. */
const POLL_INTERVAL = 3_000;

/**
 * Creates the product catalog, and keeps it up to date by polling.
 * @param {Shop} page @param {(product: ForSale) => void} add adds one unit to the cart
 * @param {(id: number) => number} inCart number of units in the cart
 */
export function createCatalogue(page, add, inCart) {
  const { text, count } = page.text;
  /** @type {ForSale[] | undefined} */
  let products;
  const poll = createPoll(page, {
    read: async (signal) => /** @type {ForSale[]} */ (await ask(path, {}, signal)),
    every: () => POLL_INTERVAL,
    onAnswer: (answer) => void (products = answer),
  });

  /** @param {ForSale} product */
  function card(product) {
    const { id, name, price, stock } = product;
    const label = text('catalogue.add-this', { product: name });
    const isOut = inCart(id) >= stock;
    const run = () => !isOut && add(product);
    return html`<li class="card surface">
      <h3>${mark(String(id))} ${foreignText(name)}</h3>
      <p class="card-fact">
        <span class="big">${page.formats.price(price)}</span>
        <span class="note">${stock > 0 ? count('catalogue.left', stock) : text('catalogue.none')}</span>
      </p>
      <button type="button" class="button" aria-label=${label} aria-disabled=${isOut ? 'true' : nothing} @click=${run}>
        ${text('catalogue.add')}
      </button>
    </li>`;
  }

  return {
    now: poll.now,
    /** @param {number} id */
    find: (id) => products?.find((product) => product.id === id),
    view: () =>
      panel(
        'catalogue',
        text('catalogue.title'),
        { isBusy: products === undefined },
        html`
          ${stateOf('catalogue-state', poll.failure && text('catalogue.failed', { why: poll.failure }))}
          <ul class="cards">
            ${products ? repeat(products, ({ id }) => id, card) : bones('card bone', 4)}
          </ul>
        `,
      ),
  };
}

/** The localStorage entry that holds an unconfirmed order's idempotency key. */
const ORDER_KEY = 'order-key';

/** The maximum quantity per product in an order. */
const MAX = 1_000;

/** Converts a price to cents, so that sums are exact. @param {string} price */
const cents = (price) => Math.round(Number(price) * 100);

/** @param {number} value */
const isQuantity = (value) => Number.isSafeInteger(value) && value > 0;

/** Reads the saved cart and ignores anything invalid. @returns {Map<number, string>} */
function keptBasket() {
  try {
    const read = /** @type {unknown} */ (JSON.parse(recall('basket') ?? '[]'));
    const kept = /** @type {[number, number][]} */ (read);
    return new Map(kept.filter((entry) => entry.every(isQuantity)).map(([id, quantity]) => [id, String(quantity)]));
  } catch {
    return new Map();
  }
}

/** @param {Shop} page @param {ReturnType<typeof createCatalogue>} catalogue @param {() => void} onStarted */
export function createBasket(page, catalogue, onStarted) {
  const { text, count } = page.text;
  /** The quantities as they were typed, by product ID. We never correct one, because the customer might not notice. */
  const quantities = keptBasket();
  let isSending = false;
  let failure = '';

  /** Returns 0 unless the product has a valid quantity. @param {number} id */
  function quantityOf(id) {
    const quantity = Number(quantities.get(id));
    return isQuantity(quantity) ? quantity : 0;
  }

  /** @param {number} id @param {string | undefined} typed undefined removes the product */
  function put(id, typed) {
    if (typed === undefined) quantities.delete(id);
    else quantities.set(id, typed);
    failure = '';
    remember('basket', JSON.stringify([...quantities.keys()].map((one) => [one, quantityOf(one)])));
    page.draw();
  }

  /** @param {number} id @param {number} more */
  function change(id, more) {
    const quantity = quantityOf(id) + more;
    put(id, quantity > 0 ? String(quantity) : undefined);
  }

  /** Says why a line cannot be ordered, or returns an empty text. @param {Line} line */
  function faultOf({ stock, quantity }) {
    if (stock === 0) return text('catalogue.none');
    if (quantity === 0) return text('basket.invalid');
    if (quantity > stock) return count('basket.too-many', stock);
    return quantity > MAX ? count('basket.limit', MAX) : '';
  }

  /** The cart items that are still for sale, at current prices. */
  const lines = () =>
    [...quantities.keys()].flatMap((id) => {
      const product = catalogue.find(id);
      return product ? [{ ...product, quantity: quantityOf(id) }] : [];
    });
  const total = () => (lines().reduce((sum, { price, quantity }) => sum + cents(price) * quantity, 0) / 100).toFixed(2);

  async function buy() {
    if (isSending) return;
    // We order what the cart shows now, even if a price changes while the customer logs in.
    const [ordered, valorTotal] = [lines(), total()];
    if (ordered.some(faultOf)) {
      failure = text('basket.fix');
      page.draw();
      return;
    }
    isSending = true;
    failure = '';
    page.draw();
    try {
      if (!page.session.current() && !(await page.askLogin())) return;
      // Reuse the key until the order is confirmed, so that a lost response cannot cause a duplicate order.
      const key = recall(ORDER_KEY) || `${new Date().toISOString()} ${Math.random()}`;
      remember(ORDER_KEY, key);
      const body = {
        cliente: page.session.current()?.name ?? '',
        itens: ordered.map(({ id, name, price, quantity }) => ({
          ...{ id, nome: name, preco: Number(price), quantidade: quantity },
        })),
        valorTotal,
        data: key.split(' ')[0],
      };
      const answer = await page.withLogin(() => post(path, body, { 'idempotency-key': key }));
      remember(ORDER_KEY, '');
      if (/** @type {{ failed?: boolean } | undefined} */ (answer)?.failed) {
        // This was a retry after a lost response, and the original order has since been declined. The next click places a new order.
        failure = text('basket.ended');
        onStarted();
        return;
      }
      // Remove only what was ordered, because items may have been added during the request.
      for (const { id, quantity } of ordered) change(id, -quantity);
      page.announce(text('basket.ordered'));
      onStarted();
    } catch (error) {
      const hasCome = error instanceof RequestFailed && error.status === 409;
      if (hasCome) {
        remember(ORDER_KEY, '');
        onStarted();
      }
      const isUnknown = error instanceof RequestFailed && error.status === undefined;
      const failed = () => text('basket.failed', { why: whyItFailed(error, page.text) });
      failure = hasCome ? text('basket.came') : isUnknown ? text('basket.unknown') : failed();
    } finally {
      isSending = false;
      page.draw();
    }
  }

  /** @param {Line} one */
  function line(one) {
    const { id, name, price, stock, quantity } = one;
    const fault = faultOf(one);
    return html`
      <li class="entry basket-line">
        <span>${foreignText(name)}</span>
        <input
          type="number"
          min="1"
          max=${Math.max(1, Math.min(stock, MAX))}
          aria-label=${text('basket.quantity', { product: name })}
          aria-invalid=${fault ? 'true' : nothing}
          aria-describedby=${fault ? `fault-${id}` : nothing}
          .value=${live(quantities.get(id))}
          @input=${withValue((typed) => put(id, typed))}
        />
        <span>${page.formats.price(((cents(price) * quantity) / 100).toFixed(2))}</span>
        ${iconButton('trash', text('basket.remove', { product: name }), () => put(id, undefined))}
        ${fault ? html`<p class="fault small firm" id="fault-${id}">${fault}</p>` : nothing}
      </li>
    `;
  }

  return {
    quantityOf,
    /** @param {ForSale} product */
    add({ id, name }) {
      change(id, 1);
      page.announce(text('basket.added', { product: name }));
    },
    view() {
      const all = lines();
      const content =
        quantities.size === 0
          ? html`<p class="panel-state note">${text('basket.empty')}</p>`
          : html`<ul class="list">
                ${repeat(all, ({ id }) => id, line)}
              </ul>
              <p class="surface entry basket-total">
                <span>${text('basket.total')}</span><strong>${page.formats.price(total())}</strong>
              </p>
              <button type="button" class="button is-primary wide" aria-disabled=${isSending} @click=${buy}>
                ${text(isSending ? 'basket.ordering' : 'basket.order')}
              </button>`;
      return panel(
        'basket',
        text('basket.title'),
        {},
        html`${content}
          <p class="well fault small firm" data-tone="bad" role="alert">${failure}</p>`,
      );
    },
  };
}
