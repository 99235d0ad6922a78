import { claimedSource, fieldsOf } from '../../messages/body.ts';
import type { TableKind } from '../../messages/message-kind.ts';
import { handleOrder, isTime, orderRow } from './handler.ts';
import { ORDER_TYPE, type OrderMessage, readOrderMessage } from './message.ts';
import { orderSourcePlugin, ordersPlugin } from './plugin.ts';

/**
 * The kind that stores the orders of the demonstration's source systems in the table `orders`. `{ ...order, handle }` replaces its handler and
 * keeps everything else.
 *
 * @example
 * ```ts
 * import { defineConfig, order } from 'order-ingestion';
 *
 * export default defineConfig({ kinds: [order] });
 * ```
 */
export const order: TableKind<OrderMessage> = {
  name: ORDER_TYPE,
  read: readOrderMessage,
  title: (body) => {
    const { product } = fieldsOf(fieldsOf(body).order);
    return typeof product === 'string' ? product : undefined;
  },
  record: ({ processing, origin, order }) => ({ processing_times: processing.processing_times, origin, order }),
  handle: handleOrder,
  check: (message) => void orderRow(message),
  identify: (body) => {
    const { system } = fieldsOf(fieldsOf(body).origin);
    const { id, created_at: createdAt } = fieldsOf(fieldsOf(body).order);
    return {
      // Omit the source name if it cannot be stored unchanged.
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
