import { hash, randomUUID } from 'node:crypto';
import { quoteLongNumbers } from '../../../messages/json.ts';
import type { ReceivedMessage } from '../../../messages/incoming.ts';
import type { Arrived, MessageState } from '../../../messages/message.ts';
import { lacksCharacter } from '../../errors.ts';
import { hasRow, inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { insertWaiting } from './accept.ts';
import { change } from './change.ts';
import { escapeMessage } from './encoding.ts';
import { createReceiver } from './receive.ts';
import { reuseKey } from './transitions.ts';

interface AcceptedRequest {
  /** Derived from the idempotency key or the body. Also used as the ID of the first message with this key. */
  requestId: string;
  /** IDs that the same request may have had in the past, for example under a kind alias. */
  formerIds?: readonly string[];
  message: Omit<Arrived, 'messageId' | 'body'>;
  /** Returns the body as the client sent it. The next function returns the body to process. */
  requested: (messageId: string) => Buffer;
  completed: (messageId: string) => Buffer;
  /** The requested send time, verbatim. A duplicate request must specify the same value. */
  when?: string | undefined;
  owner: string | undefined;
  /** The deduplication window for `requestId`, in milliseconds from the first message. */
  ttl: number;
  /** Whether the request has an idempotency key. If it has none, repeating a failed request creates a new message instead of being a duplicate. */
  hasKey: boolean;
  hasFailed: ((messageId: string) => Promise<boolean>) | undefined;
}

interface PreviousRequest {
  messageId: string;
  state: MessageState;
  receivedAt: Date;
  /** False if the key matches but the body differs. */
  isSame: boolean;
  /** True if the earlier request failed from the sender's point of view. */
  failed: boolean;
}

/**
 * Returns a function that stores a message received over HTTP. For a duplicate request, it resolves with the original instead. If identical
 * requests race, even across processes, only one stores a message. New requests share commits, and the others get their own transaction.
 */
export function createRequestStore(pool: Pool): (request: AcceptedRequest) => Promise<Acceptance> {
  const receive = createReceiver(pool);
  return async (request) => {
    const { messageId, status } = await receive(asReceived(request));
    if (status === 'new') return { messageId };
    return storeRequest(pool, request).catch((error: unknown) => {
      if (!lacksCharacter(error)) throw error;
      return storeRequest(pool, { ...request, message: escapeMessage(request.message, false) });
    });
  };
}

function asReceived(request: AcceptedRequest): ReceivedMessage {
  const { requestId: messageId, formerIds = [], owner } = request;
  // Build the body now, so that an invalid one cannot fail the batch.
  const body = request.completed(messageId);
  return {
    messageId,
    formerIds,
    body: () => body,
    request: { owner, hash: hashOf(request, messageId) },
    isIgnored: false,
    ignoredType: undefined,
    redelivered: false,
    dead: undefined,
    ...request.message,
  };
}

/**
 * Duplicates are compared by a hash of the original request, because the stored body may differ from it, or be edited or deleted later.
 * The hash is stored, so its input must not change, including the quotes around long numbers.
 */
const hashOf = ({ requested, when = '' }: AcceptedRequest, messageId: string): string =>
  hash('md5', quoteLongNumbers(requested(messageId).toString()) + when, 'hex');

export interface Acceptance {
  messageId: string;
  previous?: PreviousRequest;
}

/** `request.hasFailed` is user code and may be slow, so we call it outside the transaction and then start over, with its answer in `verdicts`. */
async function storeRequest(
  pool: Pool,
  request: AcceptedRequest,
  verdicts = new Map<string, boolean | undefined>(),
): Promise<Acceptance> {
  const { requestId: currentId, formerIds = [], message, completed, owner } = request;
  const accepted = await inTransaction<Acceptance | { askAbout: string } | undefined>(pool, async (client) => {
    const requestId = formerIds.length === 0 ? currentId : await firstKnown(client, currentId, formerIds);
    const insert = async (messageId: string) => {
      const arrived = { ...message, messageId, body: () => completed(messageId) };
      const inserted = await insertWaiting(client, [{ ...arrived, owner, requestHash: hashOf(request, messageId) }]);
      return inserted.length > 0;
    };
    if (requestId === currentId && (await insert(requestId))) return { messageId: requestId };

    const lock = 'select from ingestion.messages where message_id = $1 for update';
    // Start over if retention has just deleted the original message.
    if (!(await hasRow(client, lock, [requestId]))) return undefined;
    const [found] = await rowsOf<Omit<PreviousRequest, 'isSame' | 'failed'> & { hash: string | null }>(
      client,
      `select m.message_id as "messageId", m.state, m.first_seen_at as "receivedAt", replace(m.request_hash::text, '-', '') as hash
         from ingestion.messages f join ingestion.messages m on m.message_id = coalesce(f.reused_as, f.message_id)
        where f.message_id = $1 and m.first_seen_at > clock_timestamp() - $2 * interval '1 ms'`,
      [requestId, request.ttl],
    );
    if (found !== undefined) {
      const { hash: known, ...previous } = found;
      const isSame = known === hashOf(request, found.messageId);
      const isGivenUp = found.state === 'dead' || found.state === 'discarded';
      if (request.hasFailed && !verdicts.has(found.messageId)) return { askAbout: found.messageId };
      const failed = verdicts.get(found.messageId) ?? isGivenUp;
      if (request.hasKey || (isSame && !failed))
        return { messageId: found.messageId, previous: { ...previous, isSame, failed } };
    }
    // Prefer the current ID: later requests check it first, and may no longer know the former ID.
    let messageId = currentId;
    if (requestId === currentId || !(await insert(currentId))) await insert((messageId = randomUUID()));
    await change(client, reuseKey, [{ messageId: requestId, latest: messageId }]);
    return { messageId };
  });
  if (accepted && 'messageId' in accepted) return accepted;
  if (accepted) verdicts.set(accepted.askAbout, await request.hasFailed?.(accepted.askAbout));
  return storeRequest(pool, request, verdicts);
}

/** Resolves with the first of these IDs that exists, falling back to `currentId`. */
async function firstKnown(client: PoolClient, currentId: string, formerIds: readonly string[]): Promise<string> {
  const text =
    'select message_id as id from ingestion.messages where message_id = any ($1) order by array_position($1, message_id)';
  return (await rowsOf<{ id: string }>(client, text, [[currentId, ...formerIds]]))[0]?.id ?? currentId;
}
