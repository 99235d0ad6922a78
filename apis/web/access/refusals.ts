import type { FastifyRequest } from 'fastify';
import { type AuditEntry, forgetRefusals, writeAudit } from '../../../db/destination/access/users.ts';
import type { Pool } from '../../../db/pool.ts';
import { inTime } from '../../../runtime/abort.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { createTasks } from '../../../runtime/tasks.ts';
import type { ApiError } from '../../http/errors.ts';

/** The audit log groups identical rejected requests within a window of this many ms. `KINDS` is the maximum number of groups per window. */
const WINDOW = 60_000;
const KINDS = 20;
/** Audit entries for rejected requests are deleted after 30 days, in batches of `FORGET_AT_ONCE`. */
const KEPT = 30 * 24 * 3_600_000;
const FORGET_AT_ONCE = 10_000;
/** The timeout for flushing entries at shutdown, in milliseconds. */
const CLOSE_TIMEOUT = 1_000;
type RefusedAction = 'refused' | 'login_refused';

/**
 * Throttles audit writes, so that anonymous requests cannot flood the table. Each process writes at most 41 entries per minute: 20 distinct
 * refusals, 20 repeat counts and one overflow count.
 */
export function createRefusals({ pool, logger }: { pool: Pool; logger: Logger }) {
  type Counted = { entry: AuditEntry; again: number };
  const kinds = new Map<string, Counted>();
  const others: Counted = { entry: { actor: '', action: 'refused', detail: { why: 'MANY_OTHERS' } }, again: 0 };
  let writing: Promise<void> = Promise.resolve();

  const inBackground = (work: Promise<void>): void => {
    const done = work.catch((error: unknown) =>
      logger.warn({ err: error }, 'writing refusals to the audit table failed'),
    );
    writing = Promise.all([writing, done]).then(() => undefined);
  };

  const record = (entry: AuditEntry, kind: string): void => {
    const known = kinds.get(kind) ?? (kinds.size < KINDS ? undefined : others);
    if (known) known.again += 1;
    else {
      kinds.set(kind, { entry, again: 0 });
      inBackground(writeAudit(pool, entry));
    }
  };

  const endWindow = (): void => {
    for (const { entry, again } of [...kinds.values(), others])
      if (again > 0) inBackground(writeAudit(pool, { ...entry, detail: { ...entry.detail, again } }));
    kinds.clear();
    others.again = 0;
    inBackground(forgetRefusals(pool, new Date(Date.now() - KEPT), FORGET_AT_ONCE));
  };
  const tasks = createTasks(logger);
  tasks.start({ name: 'refusals', interval: WINDOW, waitsFirst: true, runOnce: endWindow });

  return {
    /** Audits and returns the error. Only pass the name of an existing user, since an unknown name could be a password typed in the wrong field. */
    refuse(request: FastifyRequest, refusal: ApiError, who = '', action: RefusedAction = 'refused'): ApiError {
      const detail = {
        why: refusal.code,
        method: request.method,
        // Record the route pattern, because the raw URL could contain anything.
        route: request.routeOptions.url ?? '',
        address: request.ip,
      };
      request.log.warn({ ...detail, action, user: who }, 'refused at the desk');
      // A page sends an expired token to many routes at once, which is one event.
      const isOfToken = refusal.statusCode === 401 && request.method === 'GET';
      record(
        action === 'refused' ? { actor: who, action, detail } : { actor: '', action, detail: { ...detail, name: who } },
        JSON.stringify([who, action, { ...detail, ...(isOfToken && { route: '' }) }]),
      );
      return refusal;
    },
    /** Flushes the remaining counts, with a short timeout. */
    async close(): Promise<void> {
      await tasks.stop();
      endWindow();
      await inTime(writing, CLOSE_TIMEOUT);
    },
  };
}
export type Refusals = ReturnType<typeof createRefusals>;
