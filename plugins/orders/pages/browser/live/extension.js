import { extension } from '../../../../../apis/pages/browser/live/extension.js';
import { foreignText } from '../../../../../apis/pages/browser/view/html.js';
import { pluginTexts } from '../../../../../apis/pages/browser/view/page.js';
import { orderTexts } from '../text/order-texts.js';
import { startOrderSearch } from './orders.js';
import { revenueOf, startProducts } from './products.js';

/** @import { LivePage } from '../../../../../apis/pages/browser/live/state.js' */
/** @import { OrderDetails } from '../../../../../apis/web/released/routes.ts' */
/** @import { Storefront } from './search-box.js' */

const storefrontOf = (/** @type {LivePage} */ page) => /** @type {Storefront} */ (page);

Object.assign(pluginTexts, orderTexts);

extension.parts.push((page) => startProducts(storefrontOf(page), startOrderSearch(storefrontOf(page))));

extension.amountOf = ({ formats }, message) =>
  'price' in message && typeof message.price === 'string' ? formats.money(message.price) : undefined;

extension.storedNote = (page, totals) => {
  const revenue = revenueOf(totals);
  const amount = page.formats.money(revenue);
  return Number(revenue) > 0 ? storefrontOf(page).text.text('totals.revenue', { amount }) : undefined;
};

extension.factsOf = (page, details) => {
  const { text } = storefrontOf(page).text;
  const { order } = /** @type {OrderDetails} */ (details);
  const source = [details.source ?? '', order?.source_id ?? ''].filter((part) => part !== '').join('#');
  return [
    [text('order.price'), order?.price && foreignText(page.formats.money(order.price))],
    [text('message.source'), source && foreignText(source)],
    [text('order.created'), order?.created_at && page.formats.dateTime(order.created_at)],
  ];
};
