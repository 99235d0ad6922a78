import { MAX_KEPT_BYTES } from '../../../messages/body.ts';
import { createPacer } from '../../../runtime/pacer.ts';
import { type Pool, rowsOf } from '../../pool.ts';

interface LetterBody {
  errorStack: string | null;
  /** Null if the body was deleted. */
  bodyBytes: number | null;
  body: Buffer | null;
}

/**
 * Reads bodies and error stacks in the given order, stopping once the bodies total `bytes.all`. Omits any body larger than `bytes.each`.
 * Another program's letter counts toward the total with its body and its properties, but only that size is returned.
 */
export const readLetterBodies = (
  pool: Pool,
  messageIds: readonly string[],
  bytes: { each: number; all: number },
): Promise<LetterBody[]> =>
  rowsOf(
    pool,
    `select (select error_stack from ingestion.messages m where m.message_id = s.message_id) as "errorStack", size as "bodyBytes",
            (select body from ingestion.message_bodies b where b.message_id = s.message_id and size <= $2) as body
       from (select *, sum(size) filter (where size <= $2) over (order by place rows between unbounded preceding and 1 preceding) as before
               from (select i.*, coalesce((select octet_length(body) from ingestion.message_bodies b where b.message_id = i.message_id),
                                          (select octet_length(body) + octet_length(properties) from ingestion.letters l where l.message_id = i.message_id)) as size
                       from unnest($1::uuid[]) with ordinality as i (message_id, place) offset 0) sized) s
      where coalesce(before, 0) < $3 order by place`,
    [messageIds, bytes.each, bytes.all],
  );

/** SQL for the body of `message_bodies b`, or null if it is too large to read thousands at once. */
export const SMALL_BODY = 'case when octet_length(b.body) <= 4096 then b.body end';

/**
 * Yields each message, with its body if it needs one. Reads the bodies that the messages lack, a few megabytes at a time, and lets other
 * work run while the caller parses them.
 */
export async function* withBodies<Some extends { messageId: string; body?: Buffer | null }>(
  pool: Pool,
  messages: readonly Some[],
  needsBody: (message: Some) => boolean = () => true,
): AsyncGenerator<[Some, Buffer | undefined]> {
  const lacksBody = (message: Some) => !message.body && needsBody(message);
  const unread = messages.filter(lacksBody).map(({ messageId }) => messageId);
  const pace = createPacer();
  let bodies: LetterBody[] = [];
  for (const message of messages) {
    if (lacksBody(message) && bodies.length === 0) {
      bodies = await readLetterBodies(pool, unread.slice(0, 500), { each: MAX_KEPT_BYTES, all: 4 * 1024 * 1024 });
      unread.splice(0, bodies.length);
    }
    await pace();
    yield [message, (lacksBody(message) ? bodies.shift()?.body : message.body) ?? undefined];
  }
}
