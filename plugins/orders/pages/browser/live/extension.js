import { extension } from '../../../../../apis/pages/browser/live/extension.js';
import { pluginTexts } from '../../../../../apis/pages/browser/view/page.js';
import { orderTexts } from '../text/order-texts.js';
import { startNotifications } from './notifications.js';
import { startOrderSearch } from './orders.js';
import { revenueOf, startProducts } from './products.js';

/** @import { LivePage } from '../../../../../apis/pages/browser/live/state.js' */
/** @import { Storefront } from './search-box.js' */

const storefrontOf = (/** @type {LivePage} */ page) => /** @type {Storefront} */ (page);

Object.assign(pluginTexts, orderTexts);

extension.parts.push(
  (page) => startNotifications(storefrontOf(page)),
  (page) => startProducts(storefrontOf(page), startOrderSearch(storefrontOf(page))),
);

extension.amountOf = ({ formats }, message) =>
  'price' in message && typeof message.price === 'string' ? formats.money(message.price) : undefined;

extension.storedNote = (page, totals) => {
  const revenue = revenueOf(totals);
  const amount = page.formats.money(revenue);
  return Number(revenue) > 0 ? storefrontOf(page).text.text('totals.revenue', { amount }) : undefined;
};
