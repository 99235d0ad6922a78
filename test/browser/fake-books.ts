import Type from 'typebox';
import { ApiError } from '../../apis/http/errors.ts';
import type { HttpServer } from '../../apis/http/http-server.ts';
import { balanceOf } from '../../apis/web/balance/balance.ts';
import { Balance } from '../../apis/web/balance/schema.ts';
import { unaccountedPageWith } from '../../apis/web/balance/unaccounted.ts';
import { UnaccountedOrder } from '../../plugins/orders/web/fields.ts';
import { PageQuery } from '../../apis/web/schemas.ts';
import type { Total } from '../../db/destination/totals.ts';
import { listed, fakeLetter } from './fake-letters.ts';
import { pageAt } from './fake-page.ts';
import type { MadeUpDesk } from './fake-state.ts';

const TABLE = 'public.orders';

/** The balance of a fake desk, computed from its state by the real code. */
export function registerMadeUpBooks(app: HttpServer, state: MadeUpDesk): void {
  const total = (source: string, of: Total['state'], messages: number): Total => ({
    ...{ source, state: of, attempt: null, reason: null, messages, amount: '0.00' },
  });

  app.get('/v0/balance', { schema: { response: { 200: Balance } } }, () => {
    const totals = [
      ...[...state.books].map(([source, { stored }]) => total(source, 'stored', stored)),
      ...state.letters.map((letter) => total(letter.source, letter.state, 1)),
    ];
    const deadLetters = listed(state.letters, { state: 'dead' }).length + (state.copies ?? 0);
    const sources = new Map(
      [...state.books].map(([source, { rows, missing, stopped }]) => [
        source,
        {
          rows: rows + missing,
          unpublished: 0,
          running: false,
          tables: [{ table: TABLE, kind: 'order' }],
          ...(stopped && { stopped }),
        },
      ]),
    );
    const verifications = [...state.books].flatMap(([source, { verified: result }]) =>
      result ? { source, table: TABLE, kind: 'order', endedAt: new Date(), age: 0, seconds: 1, result } : [],
    );
    return balanceOf(
      { totals, verifications, received: state.received ?? [], queues: { ready: 0, deadLetters, inHand: 0 }, sources },
      () => true,
      new Date(),
    );
  });
  app.get(
    '/v0/balance/:source/unaccounted',
    {
      schema: {
        params: Type.Object({ source: Type.String() }),
        querystring: PageQuery,
        response: { 200: unaccountedPageWith(UnaccountedOrder.properties) },
      },
    },
    ({ params: { source }, query: { after, limit } }) => {
      const book = state.books.get(source);
      if (!book) throw new ApiError(404, 'SOURCE_UNKNOWN', `There is no source ${source}.`);
      const lost = Array.from({ length: book.missing }, (_, index) => ({
        id: 900 + index,
        message_id: fakeLetter().message_id,
        product: 'White mug',
        price: '12.50',
        created_at: '2026-01-01T09:00:00.000000Z',
      }));
      const { rows, next } = pageAt(lost, after, limit);
      return { rows, next, looked_at: book.rows + book.missing };
    },
  );
}
