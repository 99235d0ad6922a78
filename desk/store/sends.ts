// The table `letter_sends` has a row for each send of a letter. `due-sends.ts` takes it until the broker has confirmed it, and `watches.ts`
// to its end. This file has what both need. A statement that changes both a message and its send locks the message first.
import { bulkOf, type Columns } from '../../db/bulk.ts';
import { byMessageId, ID, updateOf } from '../../db/destination/messages/change.ts';
import { writeOrEscape } from '../../db/destination/messages/encoding.ts';
import { returnToDesk } from '../../db/destination/messages/letter-transitions.ts';
import { type Database, type PoolClient, rowsOf } from '../../db/pool.ts';
import { escapeUnicode, type Failure } from '../../messages/failure.ts';
import type { SendOrigin, SendState } from '../../messages/letter-facts.ts';

export interface SendKey {
  messageId: string;
  cycle: number;
  origin: SendOrigin;
}

export const KEY: Columns<SendKey> = {
  ...ID,
  cycle: ['int4', ({ cycle }) => cycle],
  origin: ['text', ({ origin }) => origin],
};
export const HAS_KEY = '(s.message_id, s.cycle, s.origin) = (i.message_id, i.cycle, i.origin)';

/** These sends are the watcher's work. */
export const IS_OPEN = `state in ('queued', 'delivered', 'watching')`;

export const CHECK_SERVICE = 'Check whether its service has processed it, and then discard or redrive it';

/** This describes a send that ends without a death. `why` must be masked. */
export interface FailedSend extends SendKey {
  state: Extract<SendState, 'not_sent' | 'unknown'>;
  why: string;
}

const FAILED_SENDS = bulkOf<FailedSend & { error: Failure }>({
  ...KEY,
  ...returnToDesk.input,
  end_state: ['text', ({ state }) => state],
  why: ['text', ({ why }) => why],
});

const FAIL = `
  with changed as (${updateOf(returnToDesk, 'm.message_id = i.message_id', FAILED_SENDS.unnest())} returning i.*)
  update ingestion.letter_sends s set state = i.end_state, why = i.why, started_at = coalesce(started_at, now()), ended_at = now()
    from changed i where ${HAS_KEY} returning s.message_id as id`;

const LAST_ERRORS = `
  select distinct on (message_id) message_id as id, error as message, stack from ingestion.letter_deaths
   where message_id = any ($1::uuid[]) order by message_id, cycle desc`;

/**
 * Makes the letters dead again, with the error of their last death, and resolves with their IDs. It skips those that have died again or
 * were canceled.
 */
export async function failSends(database: Database, sends: readonly FailedSend[]): Promise<string[]> {
  if (sends.length === 0) return [];
  type LastError = Record<'id' | 'message', string> & { stack: string | null };
  const rows = await rowsOf<LastError>(database, LAST_ERRORS, [sends.map(({ messageId }) => messageId)]);
  const errors = new Map(rows.map((row) => [row.id, row]));
  const failed = sends.toSorted(byMessageId).map((send) => {
    const { message = 'its error is not recorded', stack } = errors.get(send.messageId) ?? {};
    const error: Failure = { kind: 'transient', message, ...(stack && { stack }) };
    return { ...send, error };
  });
  return writeOrEscape(
    failed,
    (send) => ({ ...send, why: escapeUnicode(send.why) }),
    async (some) => (await rowsOf<{ id: string }>(database, FAIL, FAILED_SENDS.values(some))).map(({ id }) => id),
  );
}

// A claim that began earlier may still commit, so we lock the sends, and take only those that have stayed due.
const LOCK_DUE_RETRIES = `
  select message_id as "messageId", cycle, origin from ingestion.letter_sends
   where message_id = any ($1::uuid[]) and origin = 'retry' and (state = 'due') is true order by 1 for update`;

/** Makes those of the letters dead that wait for a retry, and resolves with their IDs. The caller must have locked the messages. */
export async function failDueRetries(
  client: PoolClient,
  messageIds: readonly string[],
  why: string,
): Promise<string[]> {
  const sends = await rowsOf<SendKey>(client, LOCK_DUE_RETRIES, [messageIds]);
  return failSends(
    client,
    sends.map((send) => ({ ...send, state: 'not_sent', why })),
  );
}

/** Writes texts that name a queue, whose characters the encoding of the database may lack. */
async function writeTexts(database: Database, text: string, id: string | number, texts: (string | undefined)[]) {
  await writeOrEscape(
    [texts],
    (given) => given.map((one) => one && escapeUnicode(one)),
    ([given = []]) => rowsOf(database, text, [id, ...given]),
  );
}

/** Shows why a redrive waits for a queue. Pass undefined once it no longer does. */
export const noteWaitForQueue = (database: Database, operation: string, queue: string, reason: string | undefined) =>
  writeTexts(
    database,
    `update ingestion.operations set waits_for = $3, waits_for_queue = $2,
            waits_since = coalesce(case when waits_for is not null then waits_since end, now())
      where id = $1 and waits_for is distinct from $3 and ($3 is not null or waits_for_queue = $2)`,
    operation,
    [queue, reason],
  );

/** Shows why the retries to a queue wait. Pass undefined once they no longer do. */
export const noteWaitOfRetries = (database: Database, queueId: number, reason: string | undefined) =>
  writeTexts(
    database,
    `update ingestion.queues set retries_wait_for = $2, retries_wait_since = case when $2 is not null then coalesce(retries_wait_since, now()) end
      where id = $1 and retries_wait_for is distinct from $2`,
    queueId,
    [reason],
  );
