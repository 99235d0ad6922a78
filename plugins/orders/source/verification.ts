import type { OwnFormat } from '../../../tables/verify/comparison.ts';
import type { Key } from '../../../tables/capture/compare.ts';
import { tableOf } from '../../../db/destination/sinks/table.ts';
import { rowsOf } from '../../../db/pool.ts';
import { fieldsOf } from '../../../messages/body.ts';
import { handleOrder } from '../handler.ts';

/** An order has the key of its source row, `id` and `created_at`, in its row in the destination or else in its body. */
export const ORDER_FORMAT: OwnFormat = {
  // Columns can only be compared with the standard handler, because a user-defined one may store anything.
  storesColumns: (kind) => kind.handle === handleOrder,
  rowIn: (body) => fieldsOf(body).order,
  async readKeys(pool, kind, messageIds) {
    const text = `
      select message_id as id, array[source_id::text, created_at::text] as key from ${tableOf(kind)} where message_id = any ($1::uuid[])`;
    return new Map((await rowsOf<{ id: string; key: Key }>(pool, text, [messageIds])).map(({ id, key }) => [id, key]));
  },
};
