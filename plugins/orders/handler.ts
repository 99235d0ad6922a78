// The standard handler of orders, and the rules that it checks.
import { InvalidMessageError, TransientError } from '../../messages/failure.ts';
import type { AttemptContext, Row } from '../../messages/steps.ts';
import { rememberingLast } from '../../runtime/remembering.ts';
import { MAX_PRODUCT_LENGTH, type OrderMessage, quoted } from './message.ts';

/** Zeros after the second decimal do not matter: databases return 24.9000 for exactly 24.90. */
const POSITIVE_PRICE = /^(?=.*[1-9])\d{1,100}(\.\d{1,2}0{0,100})?$/;
const TIMESTAMP = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})$/;

/** Simulates the failures of the demonstration. Replace it in a real system, see `examples/own-handler`. */
export function handleOrder(message: OrderMessage, { attempt }: AttemptContext): Row {
  const row = orderRow(message);
  const { processing_times: succeedsAt } = message.processing;
  if (attempt < succeedsAt) throw new TransientError(`simulated failure: succeeds at attempt ${succeedsAt}`);
  return row;
}

/** The destination row of an order. Throws an `InvalidMessageError` that names the first rule that the order breaks. */
export function orderRow({ order, origin }: OrderMessage): Row {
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

/** The first rule that a source row breaks. A source API checks it too, so that an import does not accept a row that would end up as a dead letter. */
export function brokenRule(order: {
  product: string;
  price: string;
  created_at?: string | undefined;
}): string | undefined {
  if (order.product.trim() === '') return 'product is empty';
  // Counts code points instead of UTF-16 units, like the limit in the source.
  if (order.product.length > MAX_PRODUCT_LENGTH && Array.from(order.product).length > MAX_PRODUCT_LENGTH) {
    return `product is longer than ${MAX_PRODUCT_LENGTH} characters`;
  }
  if (!order.product.isWellFormed()) return 'product is not well-formed Unicode';
  if (!POSITIVE_PRICE.test(order.price)) {
    return `price ${quoted(order.price)} is not a positive number with at most 2 decimals`;
  }
  return order.created_at === undefined || isTime(order.created_at)
    ? undefined
    : `created_at ${quoted(order.created_at)} is not an ISO 8601 time`;
}

/** The last result is cached, because rows that were inserted together have the same time. */
export const isTime = rememberingLast(
  (text: string): boolean => TIMESTAMP.test(text) && !Number.isNaN(Date.parse(text)),
);
