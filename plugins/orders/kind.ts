import { rememberingLast } from '../../runtime/remembering.ts';
import { claimedSource, fieldsOf } from '../../messages/body.ts';
import { InvalidMessageError, TransientError } from '../../messages/failure.ts';
import type { Row, TableKind } from '../../messages/kind.ts';
import { MAX_PRODUCT_LENGTH, ORDER_TYPE, type Order, type OrderMessage, quoted, readOrderMessage } from './message.ts';
import { orderSourcePlugin, ordersPlugin } from './plugin.ts';

/** Zeros after the second decimal do not matter: databases return 24.9000 for exactly 24.90. */
const POSITIVE_PRICE = /^(?=.*[1-9])\d{1,100}(\.\d{1,2}0{0,100})?$/;
const TIMESTAMP = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})$/;

/** Orders of the source systems. */
export const order: TableKind<OrderMessage> = {
  name: ORDER_TYPE,
  read: readOrderMessage,
  title: (body) => {
    const { product } = fieldsOf(fieldsOf(body).order);
    return typeof product === 'string' ? product : undefined;
  },
  record: ({ processing, origin, order }) => ({ processing_times: processing.processing_times, origin, order }),
  // Simulates the failures of the demonstration. Replace it in a real system, see `examples/own-handler`.
  handle: (message, { attempt }) => {
    const row = orderRow(message);
    const { processing_times: succeedsAt } = message.processing;
    if (attempt < succeedsAt) throw new TransientError(`simulated failure: succeeds at attempt ${succeedsAt}`);
    return row;
  },
  check: (message) => void orderRow(message),
  identify: (body) => {
    const { system } = fieldsOf(fieldsOf(body).origin);
    const { id, created_at: createdAt } = fieldsOf(fieldsOf(body).order);
    return {
      // A name that cannot be stored does not identify a source.
      ...(typeof system === 'string' && claimedSource(body) === system && { system }),
      ...(typeof id === 'number' && Number.isSafeInteger(id) && { source_id: id }),
      ...(typeof createdAt === 'string' && isTime(createdAt) && { created_at: createdAt }),
    };
  },
  template: (message_id, system) => ({
    schema_version: 1,
    message_id,
    processing: { processing_times: 1 },
    origin: { system, database_resource: '', schema_resource: '', table_resource: '' },
    order: { id: 0, product: '', price: '', created_at: '', security_check: false },
  }),
  hasProducts: true,
  plugins: [ordersPlugin, orderSourcePlugin],
  table: 'orders',
  columns: ['system', 'source_id', 'product', 'price', 'security_check', 'created_at'],
  schema: new URL('table.sql', import.meta.url),
  migrations: new URL('migrations', import.meta.url),
};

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

/** The first rule that a source row breaks. A source API checks it too, so that an import does not accept what ends as a dead letter. */
export function brokenRule(order: Pick<Order, 'product' | 'price'> & { created_at?: string }): string | undefined {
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

/** Rows that were inserted together have the same time. */
const isTime = rememberingLast((text: string): boolean => TIMESTAMP.test(text) && !Number.isNaN(Date.parse(text)));
