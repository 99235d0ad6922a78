// Tells operators about the rejections that we have discarded without having seen a later attempt.
// Without a failure transport, some of them are the only trace of a final failure.
import type { QueueNotice } from '../../../rabbitmq/foreign/report.ts';
import type { WebPart } from '../plugin.ts';
import { countDiscardedCopies } from '../../../desk/store/counts-by-queue.ts';
import type { Pool } from '../../../db/pool.ts';
import { namesOfForeign } from '../../../messages/message-kind.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { counted } from '../../../runtime/progress.ts';
import { shellWord } from '../../../runtime/shell.ts';

const counters = new WeakMap<Pool, () => ReturnType<typeof countDiscardedCopies>>();

export const noticesOfCopies: NonNullable<WebPart['noticesOfQueues']> = async (kinds, _env, pool) => {
  const count =
    counters.get(pool) ??
    shareReading(
      () => countDiscardedCopies(pool, namesOfForeign(kinds)),
      (took) => 200 * took,
    );
  counters.set(pool, count);
  return (await count()).map(({ queue, letters }): QueueNotice => {
    const text =
      `We have discarded ${counted(letters, 'rejection')} of queue ${queue}, because Symfony Messenger also rejects what ` +
      'it retries. Some may be final failures, so we keep them until you restore them, and then redrive or discard them. To see them, run: ' +
      `order-ingestion dead-letters list --discarded --queue ${shellWord(queue)}`;
    return { is: 'note', text, queue };
  });
};
