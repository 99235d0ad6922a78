import { webPages } from '../../apis/pages/markup.ts';
import { IMPORT_PAGES } from '../../plugins/orders/pages/import.ts';
import { shopPages } from '../../plugins/orders/pages/shop.ts';
import { STOREFRONT } from '../../plugins/orders/pages/storefront.ts';

const web = webPages('make sample', [STOREFRONT, shopPages('/pedido')], [], true);

/** The pages of a project with all plugins, together with the page of a source of orders. */
export const ALL_PAGES = { ...web, html: { ...web.html, ...IMPORT_PAGES.html } };
