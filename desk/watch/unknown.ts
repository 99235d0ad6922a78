// Returns the letters to the desk whose next death we may have missed.
import type { DeskContext } from '../context.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { reportFailedSends } from '../events.ts';
import { returnToDesk } from '../send/failed.ts';
import { CHECK_SERVICE } from '../store/sends.ts';
import { abandonSends, type Exposure, readExposed, type Watch } from '../store/watches.ts';

const AT_ONCE = 500;

/** The function that this returns only resolves once no exposed send is open. `doubt` says what has happened. */
export function createGiveUp(kind: AnyKind, context: DeskContext) {
  const { pool, stop } = context;
  return async (watch: Watch, exposure: Exposure, doubt: string): Promise<void> => {
    const outcome = { state: 'unknown', why: `${doubt}. ${CHECK_SERVICE}` } as const;
    let letters = 0;
    for (let hasMore = true; hasMore;) {
      stop.throwIfAborted();
      const sends = await readExposed(pool, watch, exposure, AT_ONCE);
      if (sends.length === 0) break;
      const failed = sends.map((send) => ({ ...send, ...outcome }));
      letters += (await returnToDesk(pool, kind, failed)).length;
      const ids = sends.map(({ messageId }) => messageId);
      await abandonSends(pool, ids);
      hasMore = sends.length === AT_ONCE;
    }
    reportFailedSends(context, { ...outcome, queue: shownName(watch.queue, kind), letters });
  };
}
