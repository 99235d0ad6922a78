import { MAX_SYSTEM_LENGTH } from '../../messages/body.ts';
import { KEYED_PREFIX, type Outgoing } from '../../messages/outgoing.ts';
import { confirmOutbox, countOutbox, hasKey, lastSent, readOutbox, type Sent } from '../capture/outbox.ts';
import type { SourceContext, SourceInlet } from './inlet.ts';
import { messageOfSent } from './outgoing.ts';

/** An inlet for messages sent with `ingestion.send`, oldest first. Confirmed messages are deleted from the outbox. */
export const outboxInlet = ({
  system,
  pool,
  pageSize,
}: Pick<SourceContext, 'system' | 'pool' | 'pageSize'>): SourceInlet => ({
  async *read({ retry }) {
    // Leave newer messages for the next call, so that a busy outbox cannot starve the tables.
    const last = await retry(() => lastSent(pool));
    while (last !== undefined) {
      const sent = await retry(() => readOutbox(pool, { limit: pageSize, last }));
      if (sent.length > 0)
        yield {
          size: sent.length,
          isSequence: true,
          messages: () => sent.map((one) => (hasKey(one) ? messageOfKeyed : messageOfSent)(one, system)),
          confirm: () => confirmOutbox(pool, sent),
        };
      if (sent.length < pageSize) return;
    }
  },
  hasWork: async () => (await lastSent(pool)) !== undefined,
  counts: () => countOutbox(pool, system),
});

/** A send time routes the message through the intake queue, so that it cannot overtake the cancel that frees its key. */
function messageOfKeyed(sent: Sent, system: string): Outgoing {
  const source = sent.cancels ? system : (KEYED_PREFIX + system).slice(0, MAX_SYSTEM_LENGTH);
  return { ...messageOfSent({ ...sent, sendAt: sent.sendAt ?? new Date(0) }, source), issued: Number(sent.n) };
}
