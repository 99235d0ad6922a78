import { ApiError } from '../../../apis/http/errors.ts';
import type { SourceContext, SourceInlet } from '../../../tables/read/inlet.ts';
import { messageOfRow, type RowStamp } from '../../../tables/read/outgoing.ts';
import { tablesInlet } from '../../../tables/read/tables-inlet.ts';
import { type OpenedTables, openTable, sortOut } from '../../../tables/read/tables.ts';
import type { Target } from '../../../tables/read/targets.ts';
import type { TableWatch } from '../../../tables/read/watch.ts';
import { hasPublished, latestVersion } from '../../../tables/capture/changes.ts';
import { catchUp, checkAttachment } from '../../../tables/capture/claims.ts';
import type { PublishableRow } from '../../../tables/capture/row-texts.ts';
import { refuseStandby } from '../../../tables/capture/server.ts';
import { requestSnapshot } from '../../../tables/capture/snapshots.ts';
import type { TableShape } from '../../../tables/capture/table.ts';
import type { Pool } from '../../../db/pool.ts';
import { ORDER_TYPE } from '../message.ts';
import type { RunLease } from './lease.ts';
import { messageIdOf, messageOfOrder, type OrderStamp } from './outgoing.ts';
import { describeOrders, ORDER_TEXT, orderOf, readSourceIdentity } from './table.ts';

/** Publishes the orders table like any attached table, except that deleting the cursor in Redis republishes all rows. */
export function ordersInlet(context: SourceContext, watch: TableWatch, redis: RunLease): SourceInlet {
  const { system, pool } = context;
  const inlet = tablesInlet(context, watch);

  /** The cursor is ahead of the database after a restore. */
  async function hasValidCursor(): Promise<boolean> {
    const { document } = await redis.read();
    return document !== undefined && (document.last_version ?? 0) <= (await latestVersion(pool));
  }

  /** Requests a snapshot if rows have been published, and the cursor is missing or invalid. */
  async function checkCursor(): Promise<void> {
    const { tables } = await watch.open();
    if (await hasValidCursor()) return;
    // Another process may have begun the first run meanwhile. It writes the cursor before it publishes.
    for (const table of tables)
      if ((await hasPublished(pool, table)) && !(await hasValidCursor())) await requestSnapshot(pool, table);
  }

  return {
    ...inlet,
    async begin(reading) {
      await inlet.begin(reading);
      await checkCursor();
    },
    async hasWork() {
      await checkCursor();
      return inlet.hasWork();
    },
    async resync() {
      if (!(await redis.forget()))
        throw new ApiError(
          409,
          'RUN_IN_PROGRESS',
          `A run of ${system} is in progress: wait for its end, or unblock it first.`,
        );
      await inlet.resync();
    },
  };
}

/** Opens the orders table. Rejects only if the database is unavailable or is a standby. */
export async function openOrders(pool: Pool, given: Omit<OrderStamp, 'identity'>): Promise<OpenedTables> {
  await refuseStandby(pool);
  const check = async (shape: TableShape) => {
    const attachment = await checkAttachment(pool, shape, given.system);
    await catchUp(pool, shape, attachment);
    return attachment;
  };
  // Error messages suggest the `migrate` command. The usual `attach` would create triggers that record the wrong key columns for orders.
  const orders = { table: 'orders', types: [ORDER_TYPE], describe: describeOrders, check, command: () => 'migrate' };
  const opened = await openTable(pool, orders, async (shape) => {
    const stamp: OrderStamp = { ...given, identity: await readSourceIdentity(pool) };
    const key = shape.key.map(({ plainName }) => plainName);
    const rowStamp: RowStamp = { system: stamp.system, kind: ORDER_TYPE, table: shape.name, key, deletes: 'keep' };
    const messageOf = (row: PublishableRow) => {
      const order = orderOf(row);
      return row.text === undefined
        ? messageOfRow(row, rowStamp, messageIdOf(order, stamp))
        : messageOfOrder(order, stamp);
    };
    const target: Target = {
      type: ORDER_TYPE,
      slot: '',
      values: ORDER_TEXT,
      messageOf,
      published: [...key, 'product', 'price', 'security_check'],
      verbatim: ['product', 'price', 'security_check', 'created_at'],
      deletes: 'keep',
    };
    return { targets: [target] };
  });
  return { ...sortOut([opened]), isOutboxOpen: false };
}
