import { confirmOutbox, countOutbox, lastSent, readOutbox } from '../capture/outbox.ts';
import type { SourceContext, SourceInlet } from './inlet.ts';
import { messageOfSent } from './outgoing.ts';

/** The messages that an application has sent with `ingestion.send`, oldest first. Confirming them deletes them. */
export const outboxInlet = ({
  system,
  pool,
  pageSize,
}: Pick<SourceContext, 'system' | 'pool' | 'pageSize'>): SourceInlet => ({
  async *read({ retry }) {
    // Later messages wait for the next call, so that a busy application cannot keep the tables waiting.
    const last = await retry(() => lastSent(pool));
    while (last !== undefined) {
      const sent = await retry(() => readOutbox(pool, { limit: pageSize, last }));
      if (sent.length > 0)
        yield {
          size: sent.length,
          isSequence: true,
          messages: () => sent.map((one) => messageOfSent(one, system)),
          confirm: () => confirmOutbox(pool, sent),
        };
      if (sent.length < pageSize) return;
    }
  },
  hasWork: async () => (await lastSent(pool)) !== undefined,
  counts: () => countOutbox(pool, system),
});
