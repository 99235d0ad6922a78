// Shows why the letters of a backlog wait: on the card of their operation, or in `status` if they are retries.
import type { Pool } from '../../db/pool.ts';
import { storableError } from '../../messages/failure.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import type { Backlog } from '../store/due-sends.ts';
import { noteWaitForQueue, noteWaitOfRetries } from '../store/sends.ts';

/** Pass undefined once the letters no longer wait. It only writes if the reason has changed. */
export async function noteWait(pool: Pool, kind: AnyKind, backlog: Backlog, why: string | undefined): Promise<void> {
  const reason = why && storableError(why);
  if (backlog.waitsFor === (reason ?? null)) return;
  if (backlog.operation) await noteWaitForQueue(pool, backlog.operation.id, shownName(backlog.queue, kind), reason);
  else await noteWaitOfRetries(pool, backlog.queueId, reason);
  backlog.waitsFor = reason ?? null;
}
