import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { foreignText, icon, panel, stateOf } from '../../../../../apis/pages/browser/view/html.js';
import { createPoll } from '../../../../../apis/pages/browser/view/poll.js';
import { ask, post, saveFile } from '../../../../../apis/pages/browser/view/request.js';

/** @import { MyOrder, MyOrderPage } from '../../../web/my-orders.ts' */
/** @import { Shop } from './basket.js' */

/** Polling intervals in milliseconds. `BUSY` applies while an order is in progress, and `QUIET` otherwise. */
const BUSY = 500;
const QUIET = 10_000;

/** How many orders the list shows at first, and how many it adds on request. */
const PAGE = 20;

/** Reads the newest orders page by page, so that older ones stay up to date, too. @param {number} pages @param {AbortSignal} signal */
async function readOrders(pages, signal) {
  const read = async (/** @type {string | undefined} */ after) =>
    /** @type {MyOrderPage} */ (await ask('/v0/my-orders', { limit: String(PAGE), after }, signal));
  let all = await read(undefined);
  for (let done = 1; done < pages && all.next !== null; done += 1) {
    const older = await read(all.next);
    all = { ...older, orders: [...all.orders, ...older.orders] };
  }
  return all;
}

/** Returns the status to display: that of a stored order's result, such as `paid`, or else the message state. @param {MyOrder} order */
const statusOf = ({ state, result }) => {
  if (state !== 'stored') return state;
  return typeof result?.status === 'string' ? result.status : state;
};

/** The customer's orders with their progress. @param {Shop} page */
export function createMyOrders(page) {
  const { text, known } = page.text;
  /** @type {MyOrder[] | undefined} */
  let orders;
  let pages = 1;
  let hasOlder = false;

  const poll = createPoll(page, {
    read: (signal) => readOrders(pages, signal),
    every: () => (orders?.some(({ state }) => state === 'waiting') ? BUSY : QUIET),
    onAnswer(answer) {
      page.clock.saw(answer.as_of);
      announceEnded(answer.orders);
      orders = answer.orders;
      hasOlder = answer.next !== null;
    },
    onFailure(status) {
      if (status === 401) page.session.forget();
    },
  });

  /** @param {string} status */
  const inWords = (status) => known(`status.${status}`, status);

  /** Announces to screen readers which orders have ended since the last response. @param {MyOrder[]} now */
  function announceEnded(now) {
    const open = new Set(orders?.filter(({ state }) => state === 'waiting').map(({ message_id: id }) => id));
    for (const one of now)
      if (open.has(one.message_id) && one.state !== 'waiting')
        page.announce(`${one.title ?? ''}: ${inWords(statusOf(one))}`);
  }

  /** Runs an action on an order and shows any error. @param {() => Promise<unknown>} work */
  async function run(work) {
    await page.attempt('order', () => page.withLogin(work));
    poll.now();
  }

  function showOlder() {
    pages += 1;
    poll.now();
  }

  /** @param {string} id */
  const cancel = (id) => void run(() => post(`/v0/my-orders/${id}/cancel`));

  /** @param {string} id @param {unknown} number */
  const saveInvoice = (id, number) =>
    void run(() => saveFile(`/v0/my-orders/${id}/document`, text('mine.invoice-file', { number: String(number) })));

  /** Renders the steps of an unfinished order. @param {MyOrder} order */
  function stepList({ steps, step, state }) {
    const at = steps.indexOf(step ?? '');
    return html`<ol class="legend">
      ${steps.map((name, index) => {
        const outcome = index < at ? 'succeeded' : index > at ? 'next' : state === 'waiting' ? state : 'dead';
        return html`<li class="toned" data-outcome=${outcome} aria-current=${index === at ? 'step' : nothing}>
          ${icon(outcome === 'next' ? 'waiting' : outcome)}
          <span>${known(`step.${name}`, name)}</span>
        </li>`;
      })}
    </ol>`;
  }

  /** @param {string} label @param {() => void} run */
  const button = (label, run) => html`<button type="button" class="button is-small" @click=${run}>${label}</button>`;

  /** Says what has become of the customer's request to cancel. @param {MyOrder} order */
  function cancellation(order) {
    const isPaid = statusOf(order) === 'paid' || ['printInvoice', 'store'].includes(order.step ?? '');
    if (isPaid) return text('mine.cancel.late');
    if (order.state === 'waiting') return text('mine.cancelling');
    return text(order.state === 'dead' ? 'mine.cancel.pending' : 'mine.cancel.asked');
  }

  /** @param {MyOrder} one */
  function row(one) {
    const { message_id: id, title, state, step, ordered_at: at, result } = one;
    const status = statusOf(one);
    const isDone = status === 'paid' || status === 'stored';
    const outcome = isDone ? 'succeeded' : state === 'waiting' || state === 'dead' ? state : 'ended';
    const canCancel =
      !one.cancel_requested &&
      ['waiting', 'dead'].includes(state) &&
      ['validate', 'reserveStock', 'takePayment'].includes(step ?? '');
    return html`<li class="my-order entry" data-outcome=${outcome} data-status=${status}>
      <p class="cluster" data-outcome=${outcome}>
        ${icon(outcome)} <strong>${foreignText(title ?? '')}</strong>
        <time class="note" datetime=${at}>${page.formats.dateTime(at)}</time>
      </p>
      <p>
        <span class="toned firm">${inWords(status)}</span>
        ${state === 'stored' && !isDone ? text('mine.not-charged') : nothing}
        ${state === 'discarded' ? text('mine.refund') : nothing}
        ${status === 'paid' ? page.formats.price(Number(result?.total).toFixed(2)) : nothing}
      </p>
      ${one.cancel_requested && status !== 'cancelled' ? html`<p class="small">${cancellation(one)}</p>` : nothing}
      ${state === 'stored' || one.steps.length === 0 ? nothing : stepList(one)}
      ${canCancel ? button(text('mine.cancel'), () => cancel(id)) : nothing}
      ${result?.invoice ? button(text('mine.invoice'), () => saveInvoice(id, result.invoice)) : nothing}
    </li>`;
  }

  function content() {
    if (!page.session.current())
      return html`<button type="button" class="link" @click=${() => page.askLogin()}>${text('mine.log-in')}</button>`;
    if (orders?.length === 0) return html`<p class="panel-state note">${text('mine.none')}</p>`;
    return html`<ul class="list">
        ${repeat(orders ?? [], ({ message_id: id }) => id, row)}
      </ul>
      ${hasOlder ? button(text('mine.older'), showOlder) : nothing}`;
  }

  function now() {
    if (page.session.current()) poll.now();
    else poll.stop();
  }
  page.session.onChange(() => {
    [orders, pages, hasOlder] = [undefined, 1, false];
    page.draw();
    now();
  });

  return {
    now,
    view() {
      const said = poll.failure && text('mine.failed', { why: poll.failure });
      return panel('my-orders', text('mine.title'), {}, html`${stateOf('my-orders-state', said)} ${content()}`);
    },
  };
}
