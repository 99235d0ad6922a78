// Tells publishers which lanes take lists, by binding routing keys that they probe.
import { PRIMARY_LANE } from '../messages/lanes.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from './connection.ts';
import { intakeQueue, listsKey, ORDERS_EXCHANGE, realName } from './topology.ts';

/** `takesLists` has an entry for each lane. The keys lead to the intake queue of the primary lane, which ignores probes. */
export async function bindListKeys(
  connection: BrokerConnection,
  takesLists: ReadonlyMap<string, boolean>,
): Promise<void> {
  const ends = [realName(connection, intakeQueue(PRIMARY_LANE)), realName(connection, ORDERS_EXCHANGE)] as const;
  await onChannel(connection, async (channel) => {
    for (const [lane, isWanted] of takesLists)
      await (isWanted ? channel.bindQueue(...ends, listsKey(lane)) : channel.unbindQueue(...ends, listsKey(lane)));
  }).catch((error: unknown) => {
    // Without permissions on that queue, publishers keep sending single messages.
    if (replyCodeOf(error) !== 403 && replyCodeOf(error) !== 404) throw error;
  });
}
