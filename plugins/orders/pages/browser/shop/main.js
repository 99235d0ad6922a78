import { html } from 'lit-html';
import { texts } from '../../../../../apis/pages/browser/text/texts.js';
import { startPage } from '../../../../../apis/pages/browser/view/page.js';
import { startDrawing, withSession } from '../../../../../apis/pages/browser/view/session.js';
import { replacedTexts } from '../text/order-texts.js';
import { shopTexts } from '../text/shop-texts.js';
import { createBasket, createCatalogue } from './basket.js';
import { createMyOrders } from './my-orders.js';

const base = startPage({ ...texts, ...replacedTexts, ...shopTexts });
const page = withSession(base, { why: base.text.text('login.to-buy'), canSignUp: true });
const myOrders = createMyOrders(page);
const catalogue = createCatalogue(
  page,
  (product) => basket.add(product),
  (id) => basket.quantityOf(id),
);
const basket = createBasket(page, catalogue, () => {
  myOrders.now();
  catalogue.now();
});

startDrawing(
  page,
  () =>
    html`<div class="columns">
      ${catalogue.view()}
      <div class="column stack">${basket.view()} ${myOrders.view()}</div>
    </div>`,
);
catalogue.now();
page.draw();
await page.session.look();
