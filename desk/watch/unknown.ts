// Returns the letters to the desk whose next death we may have missed.
import type { DeskContext } from '../context.ts';
import { abandonSends, type Exposure, readExposed, type Watch } from '../store/watches.ts';
import { readMessages, withLargeBody } from '../../db/destination/messages/messages.ts';
import { queryOf } from '../../db/pool.ts';
import { parsedOfKept } from '../../messages/body.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { CHECK_SERVICE, type Failed, returnFailed } from '../send/failed.ts';

const AT_ONCE = 200;

/** The function that this returns only resolves once no exposed send is open. `doubt` says what has happened. */
export function createGiveUp(kind: AnyKind, { pool, logger, stop }: DeskContext) {
  return async (watch: Watch, exposure: Exposure, doubt: string): Promise<void> => {
    const why = `${doubt}. ${CHECK_SERVICE}`;
    let letters = 0;
    for (let hasMore = true; hasMore;) {
      stop.throwIfAborted();
      const sends = await readExposed(pool, watch, exposure, AT_ONCE);
      if (sends.length === 0) break;
      const ids = sends.map(({ messageId }) => messageId);
      const rows = await readMessages(pool, ids);
      const failed: Failed[] = [];
      for (const send of sends) {
        const row = rows.get(send.messageId);
        const bytes = row && (await withLargeBody(pool, row)).body();
        failed.push({ send, state: 'unknown', why, body: bytes && parsedOfKept(send.messageId, bytes) });
        // Only one large body is in memory at a time.
        if (row?.largeBytes !== undefined || send === sends.at(-1))
          letters += (await returnFailed(queryOf(pool), kind, failed.splice(0))).length;
      }
      await abandonSends(pool, ids);
      hasMore = sends.length === AT_ONCE;
    }
    if (letters > 0)
      logger.warn({ queue: watch.queue, letters }, `the fate of letters that were sent back is unknown: ${why}`);
  };
}
