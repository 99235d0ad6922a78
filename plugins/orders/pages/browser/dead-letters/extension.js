import { html } from 'lit-html';
import { extension } from '../../../../../apis/pages/browser/dead-letters/extension.js';
import { field } from '../../../../../apis/pages/browser/view/forms.js';
import { foreignText } from '../../../../../apis/pages/browser/view/html.js';
import { pluginTexts } from '../../../../../apis/pages/browser/view/page.js';
import { orderTexts } from '../text/order-texts.js';
import { fieldOfRefusal, fieldsOf, isOrder, setField } from './order-fields.js';

/** @import { OrderDetails, UnaccountedOrder } from '../../../web/fields.ts' */
/** @import { UnaccountedRow } from '../../../../../apis/pages/browser/dead-letters/extension.js' */
/** @import { Desk } from '../../../../../apis/pages/browser/dead-letters/components.js' */

const textOf = (/** @type {Desk} */ page) => (/** @type {keyof typeof orderTexts} */ key) => page.text.known(key, key);

Object.assign(pluginTexts, orderTexts);

extension.editFields = (page, letter) => {
  if (!isOrder(letter)) return undefined;
  const text = textOf(page);
  let fields = { product: '', price: '' };
  return {
    hint: text('edit.json.hint'),
    view(json, faults) {
      // Keep the last field values while the text is not valid JSON.
      const parsed = fieldsOf(json);
      fields = parsed ?? fields;
      const both = { autocomplete: 'off', disabled: parsed === undefined };
      const price = { ...both, value: fields.price, fault: faults.price, inputmode: 'decimal' };
      return html`<div class="pair">
        ${field('product', text('order.product'), { ...both, value: fields.product, fault: faults.product, dir: 'auto' })}
        ${field('price', text('order.price'), { ...price, hint: text('edit.price.hint') })}
      </div>`;
    },
    onInput: (json, name, value) => (name === 'product' || name === 'price' ? setField(json, name, value) : json),
    fieldOfRefusal,
  };
};

extension.unaccounted = (page) => {
  const text = textOf(page);
  return {
    columns: ['Id', text('order.product'), text('order.price'), text('unaccounted.created')],
    // Rows from attached tables have no order fields, so show their key and table instead.
    cells: (/** @type {UnaccountedRow & UnaccountedOrder} */ row) => [
      row.id ?? foreignText(Object.values(row.key ?? {}).join(', ')),
      foreignText(row.product ?? row.table ?? '', 'clamp'),
      row.price === undefined ? '' : foreignText(page.formats.money(row.price)),
      row.created_at === undefined ? '' : page.formats.dateTime(row.created_at),
    ],
  };
};

extension.factsOf = (page, details) => {
  const text = textOf(page);
  const { order } = /** @type {OrderDetails} */ (details);
  const source = [details.source ?? '', order?.source_id ?? ''].filter((part) => part !== '').join('#');
  return [
    [text('order.price'), order?.price && foreignText(page.formats.money(order.price))],
    [page.text.text('message.source'), source && foreignText(source)],
    [text('order.created'), order?.created_at && page.formats.dateTime(order.created_at)],
  ];
};
