import Type, { type TSchema } from 'typebox';
import type { AttemptRecord } from '../../../messages/attempt-record.ts';
import { fieldsOf } from '../../../messages/body.ts';
import { DOCUMENTED_WITH } from '../../http/documentation.ts';
import { nullable } from '../../../runtime/nullable.ts';

/**
 * Releases up to 1.2.0 treated every message as an order. Clients may rely on the order fields, so they are always returned, but they only
 * appear in the OpenAPI document if the project uses orders.
 */
export const OF_ORDERS = { [DOCUMENTED_WITH]: 'orders' };

const ofOrders = <T extends TSchema>(schema: T, more: object = {}): T => Object.assign(schema, OF_ORDERS, more);
const aliasOf = <T extends TSchema>(field: string, schema: T): T =>
  ofOrders(schema, { deprecated: true, description: `Same as \`${field}\`.` });
const optionalText = () => Type.Optional(ofOrders(Type.String()));

/** Schemas for the legacy fields, grouped by parent object. */
export const RELEASED = {
  titled: { product: aliasOf('title', Type.Union([Type.String(), Type.Null()])) },
  filter: { product: Type.Optional(aliasOf('title', Type.String({ minLength: 1, maxLength: 256 }))) },
  operation: { ordered_at: aliasOf('started_at', Type.String()) },
  attemptsNeeded: { orders: aliasOf('messages', Type.Integer()) },
  sourceTotals: {
    revenue: ofOrders(Type.String({ description: 'Sum of the stored orders; decimal, such as 274.00.' })),
  },
  attempt: {
    source_id: ofOrders(nullable(Type.Integer(), 'ID of the order in its source. Null for other messages.')),
    price: ofOrders(nullable(Type.String(), 'As in the message. In a dead letter it may be any text.')),
  },
  unaccountedRow: {
    id: Type.Optional(ofOrders(Type.Integer({ description: 'ID of the order in its source.' }))),
    product: optionalText(),
    price: optionalText(),
    created_at: optionalText(),
  },
};

/** Returns the title as both `title` and its legacy alias, `product`. */
export const titled = <Title>(title: Title) => ({ title, product: title });

/** An order's attempt record has no title, so fall back to the order's product. */
export const titleOfRecord = ({ title, order }: AttemptRecord): string | undefined => title ?? textOf(order, 'product');

/** Extracts the order fields from unvalidated data. The fields are null if the message is not an order. */
export function orderFieldsOf(order: unknown) {
  const { id } = fieldsOf(order);
  return {
    source_id: typeof id === 'number' && Number.isSafeInteger(id) ? id : null,
    product: textOf(order, 'product') ?? null,
    price: textOf(order, 'price') ?? null,
    created_at: textOf(order, 'created_at') ?? null,
  };
}

function textOf(object: unknown, field: string): string | undefined {
  const value = fieldsOf(object)[field];
  return typeof value === 'string' ? value : undefined;
}
