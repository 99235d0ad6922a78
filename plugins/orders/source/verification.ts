import type { OwnFormat } from '../../../tables/verify/comparison.ts';
import type { Key } from '../../../tables/capture/compare.ts';
import { tableOf } from '../../../db/destination/sinks/table.ts';
import { rowsOf } from '../../../db/pool.ts';
import { fieldsOf } from '../../../messages/body.ts';
import { handleOrder } from '../handler.ts';

/** Tells verification how to read orders. Their source key (`id`, `created_at`) comes from the destination row, or else from the message body. */
export const ORDER_FORMAT: OwnFormat = {
  // Only compare columns if the kind uses the default handler. A custom handler may store anything.
  storesColumns: (kind) => kind.handle === handleOrder,
  rowIn: (body) => fieldsOf(body).order,
  async readKeys(pool, kind, messageIds) {
    const text = `
      select message_id as id, array[source_id::text, created_at::text] as key from ${tableOf(kind)} where message_id = any ($1::uuid[])`;
    return new Map((await rowsOf<{ id: string; key: Key }>(pool, text, [messageIds])).map(({ id, key }) => [id, key]));
  },
};
