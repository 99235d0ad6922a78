// The default order handler and its validation rules.
import { InvalidMessageError, TransientError } from '../../messages/failure.ts';
import type { AttemptContext, Row } from '../../messages/steps.ts';
import { rememberingLast } from '../../runtime/remembering.ts';
import { MAX_PRODUCT_LENGTH, type OrderMessage, quoted } from './message.ts';
import { checkArguments, rule } from '../../runtime/arguments.ts';
import { fieldsOf } from '../../messages/body.ts';

const ORDER_MESSAGE = rule('a message with order and origin', (value) =>
  Boolean(fieldsOf(value).order && fieldsOf(value).origin),
);

/** Allows trailing zeros after the second decimal place, because databases may return 24.90 as 24.9000. */
const POSITIVE_PRICE = /^(?=.*[1-9])\d{1,100}(\.\d{1,2}0{0,100})?$/;
export const isPrice = (text: string): boolean => POSITIVE_PRICE.test(text);
const TIMESTAMP = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})$/;

/** Simulates failures for the demo. Replace it in production (see `examples/own-handler`). */
export function handleOrder(message: OrderMessage, { attempt }: AttemptContext): Row {
  const row = orderRow(message);
  const { processing_times: succeedsAt } = message.processing;
  if (attempt < succeedsAt) throw new TransientError(`simulated failure: succeeds at attempt ${succeedsAt}`);
  return row;
}

/**
 * Returns an order's row for the table `orders`. If the order is invalid, it throws an `InvalidMessageError` that names the first violation.
 *
 * @example
 * ```ts
 * import { order, type OrderMessage, orderRow } from 'order-ingestion';
 *
 * const ownOrder = { ...order, handle: (message: OrderMessage) => orderRow(message) };
 * ```
 */
export function orderRow(message: OrderMessage): Row {
  // Every order passes here, and `checkArguments` allocates.
  if (!ORDER_MESSAGE.accepts(message)) checkArguments('orderRow', { message: [message, ORDER_MESSAGE] });
  const { order, origin } = message;
  const broken = Number.isSafeInteger(order.id) ? brokenRule(order) : `id ${order.id} is too large to be read exactly`;
  if (broken !== undefined) throw new InvalidMessageError(`invalid order: ${broken}`);
  return {
    system: origin.system,
    source_id: order.id,
    product: order.product,
    price: order.price,
    security_check: order.security_check,
    created_at: order.created_at,
  };
}

/** Returns a source row's first rule violation, if any. Imports also call this, to reject rows that would end up as dead letters. */
export function brokenRule(order: {
  product: string;
  price: string;
  created_at?: string | undefined;
}): string | undefined {
  if (order.product.trim() === '') return 'product is empty';
  // Count code points rather than UTF-16 units, to match the source's limit.
  if (order.product.length > MAX_PRODUCT_LENGTH && Array.from(order.product).length > MAX_PRODUCT_LENGTH) {
    return `product is longer than ${MAX_PRODUCT_LENGTH} characters`;
  }
  if (!order.product.isWellFormed()) return 'product is not well-formed Unicode';
  if (!isPrice(order.price)) {
    return `price ${quoted(order.price)} is not a positive number with at most 2 decimals`;
  }
  return order.created_at === undefined || isTime(order.created_at)
    ? undefined
    : `created_at ${quoted(order.created_at)} is not an ISO 8601 time`;
}

/** The last result is cached, because rows inserted together share a timestamp. */
export const isTime = rememberingLast(
  (text: string): boolean => TIMESTAMP.test(text) && !Number.isNaN(Date.parse(text)),
);
