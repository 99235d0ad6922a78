import { hash, randomUUID } from 'node:crypto';
import { quoteLongNumbers } from '../../../messages/json.ts';
import { escapeUnicode } from '../../../messages/failure.ts';
import { type Arrived, type MessageState, newMessage } from '../../../messages/message.ts';
import { lacksCharacter } from '../../errors.ts';
import { hasRow, inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { insertWaiting } from './accept.ts';
import { change } from './change.ts';
import { escapeMessage } from './encoding.ts';
import { reuseKey } from './transitions.ts';

/** A request to store a message. */
interface AcceptedRequest {
  /** Derived from the idempotency key, or from the body. The first message with this key has it as its ID. */
  requestId: string;
  /** Other IDs that the same request may have had, for example under the aliases of its kind. */
  formerIds?: readonly string[];
  message: Omit<Arrived, 'messageId' | 'body'>;
  /** The body as the client sent it, and as it is processed. */
  requested: (messageId: string) => Buffer;
  completed: (messageId: string) => Buffer;
  /** The time that the client asked for, exactly as it was sent. A repetition has to ask for the same. */
  when?: string | undefined;
  owner: string | undefined;
  title: string | undefined;
  /** How long after the first message a request with the same `requestId` is a repetition, in milliseconds. */
  ttl: number;
  /** Without a key, a request with the same body as a failed one is a new attempt, and not a repetition. */
  hasKey: boolean;
  hasFailed: ((messageId: string) => Promise<boolean>) | undefined;
}

/** Messages that arrived over HTTP have no source row that could be deleted. */
export type OwnState = Exclude<MessageState, 'deleted'>;

interface PreviousRequest {
  messageId: string;
  state: OwnState;
  receivedAt: Date;
  /** False if only the key is the same, but not the body. */
  isSame: boolean;
  /** True if the sender did not get what was asked for. */
  failed: boolean;
}

/**
 * Stores a message that was received over HTTP, unless the request repeats an earlier one, which is then returned as `previous`.
 * If equal requests arrive together, even at different processes, only one stores a message.
 */
export const acceptRequest = (pool: Pool, request: AcceptedRequest): Promise<Acceptance> =>
  storeRequest(pool, request).catch((error: unknown) => {
    if (!lacksCharacter(error)) throw error;
    const { message, title } = request;
    return storeRequest(pool, {
      ...request,
      message: escapeMessage(message, false),
      title: title && escapeUnicode(title),
    });
  });

export interface Acceptance {
  messageId: string;
  previous?: PreviousRequest;
}

/** `verdicts` has the answers of `hasFailed` so far. It is the user's code and may be slow, so it runs between two transactions. */
async function storeRequest(
  pool: Pool,
  request: AcceptedRequest,
  verdicts = new Map<string, boolean | undefined>(),
): Promise<Acceptance> {
  const { requestId: currentId, formerIds = [], message, requested, completed, when = '', owner, title } = request;
  // The stored body may differ from the requested one, and may be deleted or edited before the request is repeated.
  // Release 1.3.0 stored hashes of bodies in which long numbers were quoted.
  const requestHash = (messageId: string) =>
    hash('md5', quoteLongNumbers(requested(messageId).toString()) + when, 'hex');
  const accepted = await inTransaction<Acceptance | { askAbout: string } | undefined>(pool, async (client) => {
    const requestId = formerIds.length === 0 ? currentId : await firstKnown(client, currentId, formerIds);
    const insert = async (messageId: string) => {
      const arrived = newMessage({ ...message, messageId, body: () => completed(messageId) });
      const inserted = await insertWaiting(client, [{ ...arrived, owner, requestHash: requestHash(messageId), title }]);
      return inserted.length > 0;
    };
    if (requestId === currentId && (await insert(requestId))) return { messageId: requestId };

    const lock = 'select from ingestion.messages where message_id = $1 for update';
    // Retention may just have deleted the first message.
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
      const isSame = known === requestHash(found.messageId);
      const isGivenUp = found.state === 'dead' || found.state === 'discarded';
      if (request.hasFailed && !verdicts.has(found.messageId)) return { askAbout: found.messageId };
      const failed = verdicts.get(found.messageId) ?? isGivenUp;
      if (request.hasKey || (isSame && !failed))
        return { messageId: found.messageId, previous: { ...previous, isSame, failed } };
    }
    // Later requests look for the current ID first, and may no longer know the former one.
    let messageId = currentId;
    if (requestId === currentId || !(await insert(currentId))) await insert((messageId = randomUUID()));
    await change(client, reuseKey, [{ messageId: requestId, latest: messageId }]);
    return { messageId };
  });
  if (accepted && 'messageId' in accepted) return accepted;
  if (accepted) verdicts.set(accepted.askAbout, await request.hasFailed?.(accepted.askAbout));
  return storeRequest(pool, request, verdicts);
}

/** Resolves with the first of these IDs that a message has, or else with the current one. */
async function firstKnown(client: PoolClient, currentId: string, formerIds: readonly string[]): Promise<string> {
  const text =
    'select message_id as id from ingestion.messages where message_id = any ($1) order by array_position($1, message_id)';
  return (await rowsOf<{ id: string }>(client, text, [[currentId, ...formerIds]]))[0]?.id ?? currentId;
}
