import Type from 'typebox';
import { insertMadeUpOrders, readOrders, readSourceIdentity } from './table.ts';
import { errorAnswers, invalidRequest } from '../../../apis/http/errors.ts';
import type { HttpServer } from '../../../apis/http/http-server.ts';
import { messageIdOf } from './outgoing.ts';
import type { SourceServices } from '../../../apis/source/source.ts';
import type { OrderMetrics } from './metrics.ts';

/** The maximum number of rows per request. */
const MAX_ROWS = 1_000_000;
const Rows = (description: string) => Type.Integer({ minimum: 0, maximum: MAX_ROWS, description });

/** `POST /v0/insert-data`: inserts generated demo orders. */
export function registerInsertData(app: HttpServer, { pool, database }: SourceServices, metrics: OrderMetrics): void {
  const schema = {
    tags: ['orders'],
    summary: 'Insert generated orders',
    description:
      'Inserts rows named "Product N" with a price of two decimals. Positive rows pass their security check and are ' +
      'stored at one of the allowed attempts. Negative rows never succeed and end as dead letters. A request may ask ' +
      `for ${MAX_ROWS} rows in all. They are committed 5,000 at a time, and committed rows stay if an error follows.`,
    body: Type.Object(
      {
        positive_inserts: Rows('Rows with security_check true.'),
        negative_inserts: Rows('Rows with security_check false.'),
      },
      { additionalProperties: false, examples: [{ positive_inserts: 140, negative_inserts: 60 }] },
    ),
    response: {
      201: Type.Object(
        { positive_inserts: Type.Integer(), negative_inserts: Type.Integer(), rows: Type.Integer() },
        {
          description: 'The rows are committed.',
          examples: [{ positive_inserts: 140, negative_inserts: 60, rows: 200 }],
        },
      ),
      ...errorAnswers({ 413: 'The body is too large for this request.', 415: 'The body is not JSON.' }),
    },
  };
  app.post('/v0/insert-data', { schema }, async (request, reply) => {
    database.requirePrepared();
    const { positive_inserts, negative_inserts } = request.body;
    const rows = positive_inserts + negative_inserts;
    if (rows > MAX_ROWS) throw invalidRequest(`At most ${MAX_ROWS} rows can be inserted at once, not ${rows}.`);
    const inserted = (count: number) => metrics.inserted.inc({ by: 'insert-data' }, count);
    await insertMadeUpOrders(pool, { count: positive_inserts, securityCheck: true }, inserted);
    await insertMadeUpOrders(pool, { count: negative_inserts, securityCheck: false }, inserted);
    return reply.code(201).send({ positive_inserts, negative_inserts, rows });
  });
}

const Order = Type.Object(
  {
    id: Type.Integer(),
    product: Type.String(),
    price: Type.String({ description: 'Decimal number. A source may hold any value, even NaN.' }),
    security_check: Type.Boolean(),
    created_at: Type.String({ description: 'ISO 8601, UTC, with microseconds.' }),
    message_id: Type.String({ description: 'ID of the message that carries this row to the destination.' }),
    published: Type.Boolean({ description: 'Whether the broker has ever confirmed the message of this row.' }),
  },
  {
    title: 'Order',
    examples: [
      {
        ...{ id: 1, product: 'Product 14437', price: '274.00', security_check: true },
        created_at: '2024-01-16T17:51:41.887123Z',
        message_id: '5e1b1a52-6f6e-5a8b-9e0c-0a3a5d3f6b1e',
        published: true,
      },
    ],
  },
);

/** `GET /v0/orders`: lists the source's rows, paginated. */
export function registerListOrders(app: HttpServer, { system, pool, database }: SourceServices): void {
  const schema = {
    tags: ['orders'],
    summary: 'List the rows of the source, by id',
    description: 'To get the next page, pass `next` as `after`. It is null on the last page.',
    querystring: Type.Object(
      {
        after: Type.Integer({
          default: Number.MIN_SAFE_INTEGER,
          minimum: Number.MIN_SAFE_INTEGER,
          maximum: Number.MAX_SAFE_INTEGER,
          description: 'Return only rows with a higher id.',
        }),
        limit: Type.Integer({ default: 100, minimum: 1, maximum: 1_000, description: 'Rows per page.' }),
      },
      { additionalProperties: false },
    ),
    response: { 200: Type.Object({ orders: Type.Array(Order), next: Type.Union([Type.Integer(), Type.Null()]) }) },
  };
  app.get('/v0/orders', { schema }, async (request) => {
    database.requirePrepared();
    const { after, limit } = request.query;
    const [rows, identity] = await Promise.all([readOrders(pool, after, limit + 1), readSourceIdentity(pool)]);
    const orders = rows.slice(0, limit).map((row) => ({ ...row, message_id: messageIdOf(row, { system, identity }) }));
    return { orders, next: rows.length > limit ? (orders.at(-1)?.id ?? null) : null };
  });
}
