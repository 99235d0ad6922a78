// The fields that orders add to the responses and the feed of the web process.
import Type, { type Static } from 'typebox';
import { shortened } from '../../../apis/web/feed/feed.ts';
import { contentOf, type KnownMessage, MessageDetails } from '../../../apis/web/messages/details.ts';
import { named, nullable } from '../../../apis/web/schemas.ts';
import type { AddedTotals } from '../../../apis/web/totals/shown.ts';
import type { AttemptRecord } from '../../../messages/attempt-record.ts';
import { fieldsOf } from '../../../messages/body.ts';

export const OrderDetails = named('OrderDetails', {
  ...MessageDetails.properties,
  order: nullable(
    Type.Object({
      source_id: nullable(Type.Integer(), 'ID of the order in its source.'),
      product: nullable(Type.String(), 'As stored. If the order is not stored, as in the message.'),
      price: nullable(Type.String(), 'As stored. If the order is not stored, as in the message.'),
      created_at: nullable(Type.String(), 'When the order was created in its source.'),
    }),
    'Null if the message could not be parsed.',
  ),
});
export type OrderDetails = Static<typeof OrderDetails>;

/** Presents a message as an order. For other kinds, the title is used as the product. */
export function orderOf(known: KnownMessage): OrderDetails['order'] {
  const { body, record, title } = contentOf(known);
  const order = body === undefined ? record?.order : fieldsOf(body).order;
  if (title === undefined && (typeof order !== 'object' || order === null)) return null;
  const fields = orderFieldsOf(order);
  return { ...fields, product: fields.product ?? title ?? null };
}

/** Both fields are null if the message is not an order. In a dead letter, the price may be any text. */
export function attemptFields({ order }: AttemptRecord) {
  const { source_id, price } = orderFieldsOf(order);
  return { source_id, price: price && shortened(price) };
}

/** Extracts the order fields from unvalidated data. */
function orderFieldsOf(order: unknown) {
  const { id, product, price, created_at } = fieldsOf(order);
  const textOf = (value: unknown) => (typeof value === 'string' ? value : null);
  return {
    source_id: typeof id === 'number' && Number.isSafeInteger(id) ? id : null,
    product: textOf(product),
    price: textOf(price),
    created_at: textOf(created_at),
  };
}

/** These fields are missing in the rows of attached tables. */
export const UnaccountedOrder = Type.Object({
  id: Type.Optional(Type.Integer({ description: 'ID of the order in its source.' })),
  product: Type.Optional(Type.String()),
  price: Type.Optional(Type.String()),
  created_at: Type.Optional(Type.String()),
});
export type UnaccountedOrder = Static<typeof UnaccountedOrder>;

export interface Revenue {
  revenue: string;
}

export const revenueOfSources: AddedTotals = {
  fields: { revenue: Type.String({ description: 'Sum of the stored orders; decimal, such as 274.00.' }) },
  read(totals) {
    const sums = new Map<string, Revenue>();
    for (const { source, state, amount } of totals)
      if (state !== 'deleted') sums.set(source, { revenue: addMoney(sums.get(source)?.revenue ?? '0', amount) });
    return sums;
  },
};

/** Adds two amounts that have up to two decimal places. Uses BigInt, because floating point would lose cents on large sums. */
export function addMoney(a: string, b: string): string {
  const cents = (amount: string) => {
    const [whole = '0', decimals = ''] = amount.split('.');
    return BigInt(whole + decimals.padEnd(2, '0'));
  };
  const sum = (cents(a) + cents(b)).toString().padStart(3, '0');
  return `${sum.slice(0, -2)}.${sum.slice(-2)}`;
}
