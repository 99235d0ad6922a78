// Plugin parts are imported lazily, because every config loads this module.
import type { Plugin, PluginSource } from '../../messages/plugin.ts';
import { ordersLauncher, shopLauncher, sourceLauncher } from './local/launcher.ts';
import { ORDER_TYPE } from './message.ts';
import { orderLauncherSettings, orderSourceSettings, shopSettings } from '../../config/order-settings.ts';

/** Adds products, revenue and order search. The kind's `schema` must track product sales, as `table.sql` does. */
export const ordersPlugin: Plugin = {
  name: 'orders',
  // Order listings join each order with its message, so retention must keep the messages.
  keepsMessages: true,
  launcher: ordersLauncher,
  faults: (kinds) =>
    [...kinds.values()]
      .filter(({ hide, plugins }) => hide && plugins?.includes(ordersPlugin))
      .map(({ name }) => `kind "${name}" has hide, but the pages of orders show their table. Remove hide`),
  web: async () => (await import('./web/orders-part.ts')).ordersPart,
  totals: async () => (await import('./db/product-sales.ts')).productSales,
};

/** Adds the shop: offers, documents, cancellations and customer accounts. */
export const shopPlugin: Plugin = {
  name: 'shop',
  settings: shopSettings,
  launcher: shopLauncher,
  routeOptions: ['isShop', 'offer', 'document', 'cancel', 'cancelled'],
  web: async () => (await import('./web/shop-part.ts')).shopPart,
};

const ORDER_SOURCE: PluginSource = {
  tables: ['public.orders'],
  load: async () => (await import('./source/source.ts')).ordersSource,
  store: async () => (await import('./source/store.ts')).SOURCE_STORE,
  checks: async () => (await import('./source/checks.ts')).checksOfSource,
  format: async () => (await import('./source/verification.ts')).ORDER_FORMAT,
};

/** The order source is a separate plugin, because a project may store orders without tracking product sales. */
export const orderSourcePlugin: Plugin = {
  name: 'source of orders',
  // Exempt these messages from retention. For an order whose `version` is null, we cannot tell whether its source row still exists.
  keepsMessages: true,
  settings: { ...orderSourceSettings, ...orderLauncherSettings },
  launcher: sourceLauncher,
  source: ORDER_SOURCE,
  faults: (kinds) =>
    Object.entries({ ordered: 'is ordered', debounce: 'has debounce', unique: 'has unique' }).flatMap(
      ([option, has]) =>
        kinds.get(ORDER_TYPE)?.[option as 'ordered' | 'debounce' | 'unique']
          ? `kind "${ORDER_TYPE}" ${has}, but its messages are rows of a table, which have no order. Remove ${option}`
          : [],
    ),
};
