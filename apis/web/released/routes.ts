import Type, { type Static } from 'typebox';
import { fieldsOf } from '../../../messages/body.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { contentOf, detailsSchema, type KnownMessage, MessageDetails, type ReadDetails } from '../messages/details.ts';
import { named, nullable } from '../schemas.ts';
import { OF_ORDERS, orderFieldsOf } from './fields.ts';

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

/** Registers `GET /v0/orders/{message_id}`, a deprecated alias for `GET /v0/messages/{message_id}`. It works for any message kind. */
export function registerReleasedRoutes(app: HttpServer, readDetails: ReadDetails): void {
  const schema = {
    ...detailsSchema(OrderDetails),
    ...OF_ORDERS,
    deprecated: true,
    description: 'Use `GET /v0/messages/{message_id}` instead.',
  };
  app.get('/v0/orders/:message_id', { schema }, async (request, reply) => {
    const { known, details } = await readDetails(request, reply, 'ORDER_UNKNOWN');
    return { order: orderOf(known), ...details };
  });
}

/** Presents a message as an order. For other kinds, the title is used as the product. */
export function orderOf(known: KnownMessage): OrderDetails['order'] {
  const { body, record, title } = contentOf(known);
  const order = body === undefined ? record?.order : fieldsOf(body).order;
  if (title === undefined && (typeof order !== 'object' || order === null)) return null;
  const fields = orderFieldsOf(order);
  return { ...fields, product: fields.product ?? title ?? null };
}
