// Returns the letters to the desk whose next death we may have missed.
import type { Pool } from '../../db/pool.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import type { DeskContext } from '../context.ts';
import { reportFailedSends } from '../events.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import { returnToDesk } from '../send/failed.ts';
import { readLetters } from '../store/letters.ts';
import { CHECK_SERVICE, type SendKey } from '../store/sends.ts';
import { abandonSends, AT_ONCE, type Exposure, readExposed, type Watch } from '../store/watches.ts';

/** The value of the property `deliveryMode` for a message that survives a restart of the broker. */
const PERSISTENT = 2;

async function transientAmong(pool: Pool, sends: readonly SendKey[]): Promise<SendKey[]> {
  const persistent = new Set<string>();
  for await (const letters of readLetters(pool, idsOf(sends)))
    for (const letter of letters)
      if (messageOfLetter(letter).properties.deliveryMode === PERSISTENT) persistent.add(letter.messageId);
  return sends.filter(({ messageId }) => !persistent.has(messageId));
}

const idsOf = (sends: readonly SendKey[]) => sends.map(({ messageId }) => messageId);

/** The function that this returns only resolves once no exposed send is open. `doubt` says what has happened. */
export function createGiveUp(kind: AnyKind, context: DeskContext) {
  const { pool, stop } = context;
  return async (watch: Watch, exposure: Exposure, doubt: string): Promise<void> => {
    const outcome = { state: 'unknown', why: `${doubt}. ${CHECK_SERVICE}` } as const;
    let letters = 0;
    let after: string | undefined;
    do {
      stop.throwIfAborted();
      const found = await readExposed(pool, watch, exposure, after);
      after = found.at(AT_ONCE - 1)?.messageId;
      const sends = exposure.sends === 'transient' ? await transientAmong(pool, found) : found;
      if (sends.length === 0) continue;
      const failed = sends.map((send) => ({ ...send, ...outcome }));
      letters += (await returnToDesk(pool, kind, failed)).length;
      await abandonSends(pool, idsOf(sends));
    } while (after !== undefined);
    reportFailedSends(context, { ...outcome, queue: shownName(watch.queue, kind), letters });
  };
}
