// Hands the letters that an operation has redriven to the sender. This is all that an operation has to know about them.
import type { Operation } from '../../db/destination/dead-letters/operations.ts';
import type { PoolClient } from '../../db/pool.ts';
import { nameInBroker, splitKindName } from '../../messages/virtual-hosts.ts';
import { insertDueSends } from '../store/due-sends.ts';
import { findQueueIds } from '../store/queues.ts';

/** Call this in the transaction that has made the letters wait. They are sent in this order, and `cycle` is the one that has just begun. */
export async function requestSends(
  client: PoolClient,
  { id, to }: Pick<Operation, 'id' | 'to'>,
  letters: readonly { messageId: string; kind: string; cycle: number }[],
): Promise<void> {
  const targets = new Map<string, number>();
  if (to)
    for (const kind of new Set(letters.map((letter) => letter.kind))) {
      // An operator may name a queue as we show it, or as its broker does.
      const name = nameInBroker(to, splitKindName(kind)) ?? to;
      targets.set(kind, (await findQueueIds(client, kind, [name]))(name));
    }
  await insertDueSends(
    client,
    id,
    letters.map(({ messageId, kind, cycle }) => ({ messageId, cycle, queue: targets.get(kind) })),
  );
}
