import Type, { type Static } from 'typebox';
import { Compile } from 'typebox/compile';
import { rememberingLast } from '../../runtime/remembering.ts';
import { BodyError, checkBody, fieldsOf, MAX_SYSTEM_LENGTH, timeOrderedId, UUID_TEXT } from '../../messages/body.ts';

/** In characters. */
export const MAX_PRODUCT_LENGTH = 10_000;
export const ORDER_TYPE = 'order';

export const Origin = Type.Object({
  system: Type.String({ minLength: 1, maxLength: MAX_SYSTEM_LENGTH }),
  database_resource: Type.String(),
  schema_resource: Type.String(),
  table_resource: Type.String(),
});
export type Origin = Static<typeof Origin>;

/** A source row inside a message. The price is a decimal string, because floats are not exact. */
export const Order = Type.Object({
  id: Type.Integer(),
  product: Type.String(),
  price: Type.String(),
  created_at: Type.String(),
  security_check: Type.Boolean(),
});
/**
 * The field `order` of an {@link OrderMessage}, with `id`, `product`, `price`, `created_at` and `security_check`. The price is a decimal
 * string.
 */
export type Order = Static<typeof Order>;

/** The body of an order message, schema version 1. Attempts and redrives do not change it. */
export const OrderMessage = Type.Object({
  schema_version: Type.Literal(1),
  message_id: Type.String({ pattern: `^${UUID_TEXT}$` }),
  processing: Type.Object({ processing_times: Type.Integer({ minimum: 1 }) }),
  origin: Origin,
  order: Order,
});
/** The body of a message of the kind {@link order}, with `schema_version`, `message_id`, `processing`, `origin` and `order`. */
export type OrderMessage = Static<typeof OrderMessage>;

const validator = Compile(OrderMessage);

/** Validates a parsed body against schema version 1. Throws a `BodyError` that names the first invalid field. */
export function readOrderMessage(body: unknown): OrderMessage {
  if (validator.Check(body)) return body;
  const { schema_version: version } = fieldsOf(body);
  if (version !== undefined && version !== 1) {
    const text = typeof version === 'string' ? version : JSON.stringify(version);
    const isLong = typeof version === 'string' || (typeof version === 'object' && version !== null);
    throw new BodyError(`schema_version ${isLong ? quoted(text) : text} is not supported, use 1`);
  }
  return checkBody(validator, body);
}

/** Quotes a value for an error. Shortens it first, because errors are grouped by stripping quoted values, which needs the closing quote intact. */
export const quoted = (text: string): string => JSON.stringify(text.slice(0, 50));

/** Derives a message ID that is always the same for the same order row. `createdAt` must include microseconds, as the database prints them. */
export const orderMessageId = (
  namespace: string,
  { system, table, id, createdAt }: { system: string; table: string; id: string | number; createdAt: string },
): string => timeOrderedId(timeOf(createdAt), `${namespace}:${system}:${table}:${id}:${createdAt}`);
const timeOf = rememberingLast(Date.parse);
