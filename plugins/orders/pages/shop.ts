import { texts } from '../../../apis/pages/browser/text/texts.js';
import { BLOCK, type PageAdditions, pageOf, WHO } from '../../../apis/pages/markup.ts';
import { shopTexts } from './browser/text/shop-texts.js';
import { FILES, FOLDERS } from './files.ts';

const shopPage = (path: string) =>
  pageOf({
    name: 'shop',
    data: { path },
    texts: { ...texts, ...shopTexts },
    styles: [`${FILES}styles/products.css`],
    scripts: [`${FILES}shop/main.js`],
    links: { '#catalogue': 'catalogue.title', '#basket': 'basket.title', '#my-orders': 'mine.title', '/': 'nav.live' },
    tools: WHO,
    main: BLOCK,
  });

/** Adds the `/shop` page, which posts orders to `path`. If `path` is undefined, only adds the shop's translations to the other pages. */
export function shopPages(path: string | undefined): PageAdditions {
  const scripts = [`${FILES}shop/extension.js`];
  return {
    html: path === undefined ? {} : { '/shop': shopPage(path) },
    folders: FOLDERS,
    texts: shopTexts,
    live: { scripts, links: path === undefined ? {} : { '/shop': 'shop.title' } },
    desk: { scripts },
  };
}
