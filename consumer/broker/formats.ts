// Tells sources and publishers which formats all running consumers can read, by binding routing keys that they probe.
import { hasRow, type Pool } from '../../db/pool.ts';
import { PRIMARY_LANE } from '../../messages/lanes.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from '../../rabbitmq/connection.ts';
import { FORMAT_KEY } from '../../rabbitmq/formats.ts';
import { intakeQueue, listsKey, ORDERS_EXCHANGE, realName } from '../../rabbitmq/topology.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';

/** In milliseconds. */
const INTERVAL = 5_000;

/**
 * Older consumers announce nothing, but each has a session in the destination for as long as it runs, even while it has lost the broker.
 * Those of release 1.4.0 name no format either, but they differ in listening for wake-ups.
 */
const hasOlderConsumers = (pool: Pool): Promise<boolean> =>
  hasRow(
    pool,
    `select from pg_stat_activity where datname = current_database() and usename = session_user
     having bool_or(application_name = 'consumer') and not bool_or(application_name = 'consumer wake-ups')`,
  );

/**
 * `takesLists` has an entry for each lane. The keys lead to the intake queue of the primary lane, which ignores probes, so only consumers of
 * that lane run this task.
 */
export function formatsTask(pool: Pool, connection: BrokerConnection, takesLists: ReadonlyMap<string, boolean>): Task {
  const ends = [realName(connection, intakeQueue(PRIMARY_LANE)), realName(connection, ORDERS_EXCHANGE)] as const;
  const keys = [[FORMAT_KEY, true] as const, ...[...takesLists].map(([lane, does]) => [listsKey(lane), does] as const)];
  let announced: boolean | undefined;
  let isRefused = false;
  async function announce(): Promise<void> {
    if (isRefused) return;
    const isReadable = !(await hasOlderConsumers(pool));
    // Sources wait for the first key, so repeat it, in case another consumer has removed it and then stopped.
    const due = isReadable === announced ? keys.slice(0, 1) : keys;
    await onChannel(connection, async (channel) => {
      for (const [key, isWanted] of due)
        await (isReadable && isWanted ? channel.bindQueue(...ends, key) : channel.unbindQueue(...ends, key));
    }).catch((error: unknown) => {
      // Without permissions on that queue, publishers keep sending single messages.
      isRefused = replyCodeOf(error) === 403 || replyCodeOf(error) === 404;
      if (!isRefused) throw error;
    });
    announced = isReadable;
  }
  // During an alarm, the broker does not answer on this connection, which must not delay the shutdown.
  return { name: 'formats', interval: INTERVAL, waitsFirst: true, runOnce: (stop) => unlessAborted(announce(), stop) };
}
