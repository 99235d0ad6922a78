// Drops the content of the letters that were sent back long ago and not seen again. They can then no longer be sent again.
import { dropLetterContent } from '../../db/destination/dead-letters/letter-content.ts';
import { inTransaction, type Pool, rowsOf } from '../../db/pool.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { keptTimesOf, retentionOf } from '../../messages/retention.ts';
import type { Task } from '../../runtime/tasks.ts';

const WEEK = 7 * 24 * 3_600_000;

/** How long a letter can be sent again once it is stored, in milliseconds. Default: 7 days, unless the kind has its own `keep.stored`. */
function contentLifetimeOf(kinds: Kinds, kind: AnyKind): number {
  const { keep } = kind;
  if (keep === 'forever' || keep?.stored !== undefined) return retentionOf(kinds, kind).stored;
  return Math.max(WEEK, keptTimesOf(kinds, kind).data);
}

const AT_ONCE = 1_000;
const CUTOFF = `now() - $2::float8 * interval '1 ms'`;

/** Identifies a stored letter in the order of the index `messages_by_phase`. `at` is a timestamp as text. */
interface Cursor {
  at: string;
  id: string;
}
const START: Cursor = { at: '-infinity', id: '00000000-0000-0000-0000-000000000000' };

const NEXT_PAGE = `
  select changed_at::text as at, message_id as id,
         exists (select from ingestion.letters l where l.message_id = m.message_id and body is not null offset 0) as "hasContent"
    from (select message_id, changed_at from ingestion.messages
           where kind collate "C" = $1 and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = 'stored'
             and coalesce(due_at, changed_at) between $3::timestamptz and ${CUTOFF} and (changed_at, message_id) > ($3, $4::uuid)
           order by coalesce(due_at, changed_at), message_id limit ${AT_ONCE}) m
   order by changed_at, message_id`;

/** An operator may have sent a letter again since we read its page. */
const LOCK_EXPIRED = `
  select message_id from ingestion.messages
   where message_id = any ($1::uuid[]) and state = 'stored' and changed_at <= ${CUTOFF} order by message_id for update`;

const dropExpired = (pool: Pool, messageIds: readonly string[], lifetime: number) =>
  inTransaction(pool, async (client) => {
    const locked = await rowsOf<[string]>(client, {
      rowMode: 'array',
      text: LOCK_EXPIRED,
      values: [messageIds, lifetime],
    });
    await dropLetterContent(client, locked.flat());
  });

/** The task remembers how far it has come for each kind, so only its first run reads the letters that have already lost their content. */
export function expiryTask(pool: Pool, kinds: Kinds, isConsuming = () => true): Task {
  const cursors = new Map<string, Cursor>();

  /** Resolves with true if the kind may have another page. */
  async function expirePage(name: string, lifetime: number): Promise<boolean> {
    const { at, id } = cursors.get(name) ?? START;
    const page = await rowsOf<Cursor & { hasContent: boolean }>(pool, NEXT_PAGE, [name, lifetime, at, id]);
    const expired = page.flatMap((letter) => (letter.hasContent ? letter.id : []));
    if (expired.length > 0) await dropExpired(pool, expired, lifetime);
    cursors.set(name, page.at(-1) ?? { at, id });
    return page.length === AT_ONCE;
  }

  return {
    name: 'content of stored letters',
    interval: 10 * 60_000,
    warning: 'deleting the content of old letters failed and will be repeated',
    async runOnce() {
      // During a migration, the cursor would pass letters that are not in their tables yet.
      if (!isConsuming()) return { nextIn: 1_000 };
      const began = performance.now();
      let hasMore = false;
      for (const { name } of await rowsOf<{ name: string }>(
        pool,
        'select distinct kind as name from ingestion.queues',
      )) {
        // Only a config that has the kind knows how long its letters are needed.
        const kind = kinds.get(name);
        const lifetime = kind ? contentLifetimeOf(kinds, kind) : Infinity;
        if (lifetime < Infinity && (await expirePage(name, lifetime))) hasMore = true;
      }
      return hasMore ? { nextIn: performance.now() - began, hasMore } : undefined;
    },
  };
}
