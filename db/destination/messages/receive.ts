// Stores and counts messages from other programs in a single transaction. The sender gets a response or acknowledgment only after the
// commit, so the bodies never need to pass through our queues.
import type { ReceivedMessage } from '../../../messages/incoming.ts';
import { isScheduled } from '../../../messages/placement.ts';
import { refusalOf } from '../../errors.ts';
import { inTransaction, isolateRefused, type Pool, rowsOf } from '../../pool.ts';
import { countFitting, receiveStatement } from './accept.ts';
import { escapeDead, escapeMessage, writeOrEscape } from './encoding.ts';

export interface Receipt {
  /** For a duplicate, this is the original message's ID. */
  messageId: string;
  /** `refused` means the destination rejected the message, so it was neither stored nor counted. */
  status: 'new' | 'duplicate' | 'ignored' | 'refused';
  /** If true, the caller should publish a ticket for the first attempt. Without that ticket, the message waits for the sweeper. */
  needsTicket: boolean;
  /** The reason, if `status` is `refused`. */
  error?: string;
}

/**
 * Stores new messages and resolves with one receipt per input message, in order. Rejects if the destination is unavailable. Any messages
 * stored before the failure count as duplicates on retry. `beforeCommit` can throw to roll back a statement.
 */
export async function receive(
  pool: Pool,
  messages: readonly ReceivedMessage[],
  beforeCommit?: () => void,
): Promise<Receipt[]> {
  const receipts: Receipt[] = [];
  // `writeOrEscape` and `isolateRefused` both preserve order when splitting a batch, so the receipts line up with the messages.
  const write = async (some: readonly ReceivedMessage[]) => {
    receipts.push(...(await writeOrEscape(some, escapeReceived, (escaped) => insert(pool, escaped, beforeCommit))));
  };
  const refuse = (error: unknown, [first, second]: readonly ReceivedMessage[]) => {
    const reason = refusalOf(error);
    if (reason !== undefined && first && !second)
      receipts.push({ messageId: first.messageId, status: 'refused', needsTicket: false, error: reason });
    return reason;
  };
  while (receipts.length < messages.length) {
    const rest = messages.slice(receipts.length);
    await isolateRefused(rest.slice(0, countFitting(rest)), write, refuse);
  }
  return receipts;
}

const escapeReceived = (message: ReceivedMessage, withNames: boolean): ReceivedMessage => ({
  ...escapeMessage(message, withNames),
  dead: message.dead && escapeDead(message.dead),
});

/** Writes the batch atomically, in a single statement. */
async function insert(pool: Pool, messages: readonly ReceivedMessage[], beforeCommit?: () => void): Promise<Receipt[]> {
  const known = await readKnown(pool, messages);
  const seen = new Set<string>();
  const given = messages.map((message, n) => {
    const messageId = [message.messageId, ...message.formerIds].find((id) => known.has(id)) ?? message.messageId;
    const isFirst = !message.isIgnored && !seen.has(messageId);
    if (isFirst) seen.add(messageId);
    return {
      message,
      messageId,
      isFirst,
      isCandidate: isFirst && !known.has(messageId),
      later: messages.length - n - 1,
    };
  });
  const query = receiveStatement(given);
  const rows = beforeCommit
    ? await inTransaction(pool, async (client) => {
        const written = await rowsOf<[string]>(client, query);
        beforeCommit();
        return written;
      })
    : await rowsOf<[string]>(pool, query);
  const inserted = new Set(rows.flat());
  return given.map(({ message, messageId, isFirst }) => {
    if (message.isIgnored) return { messageId, status: 'ignored', needsTicket: false };
    if (isFirst && inserted.has(messageId))
      return { messageId, status: 'new', needsTicket: !message.dead && !isScheduled(message.placement) };
    // A duplicate gets a ticket only if it is a redelivery that still awaits its first attempt. Extra tickets could make an attempt run twice.
    const needsTicket = isFirst && message.redelivered && known.get(messageId) === true;
    return { messageId, status: 'duplicate', needsTicket };
  });
}

/**
 * Looks up messages that were redelivered or may be stored under a former ID, and maps each ID found to whether it awaits its first attempt.
 * HTTP requests are always looked up. Inserting a repeated one would make its whole batch wait for any transaction that is changing the original.
 */
async function readKnown(pool: Pool, messages: readonly ReceivedMessage[]): Promise<Map<string, boolean>> {
  const ids = messages.flatMap(({ messageId, formerIds, redelivered, request }) =>
    redelivered || request || formerIds.length > 0 ? [messageId, ...formerIds] : [],
  );
  if (ids.length === 0) return new Map();
  const text = `select message_id, state = 'waiting' and cycle = 0 and attempt = 0 from ingestion.messages where message_id = any ($1::uuid[])`;
  return new Map(await rowsOf<[string, boolean]>(pool, { rowMode: 'array', text, values: [ids] }));
}

/**
 * Returns a function that receives one message and rejects if the destination is unavailable. Messages that arrive during a transaction are
 * batched into the next one.
 */
export function createReceiver(pool: Pool): (message: ReceivedMessage) => Promise<Receipt> {
  const waiting: { message: ReceivedMessage; resolve: (receipt: Receipt) => void; reject: (error: unknown) => void }[] =
    [];
  let isWriting = false;

  async function writeAll(): Promise<void> {
    while (waiting.length > 0) {
      const group = waiting.splice(0, countFitting(waiting.map(({ message }) => message)));
      const messages = group.map(({ message }) => message);
      try {
        for (const [n, receipt] of (await receive(pool, messages)).entries()) group[n]?.resolve(receipt);
      } catch (error) {
        // If the destination hangs, messages can arrive faster than batches fail. So keep only the newest ones that fit into the next batch.
        const kept = countFitting(waiting.map(({ message }) => message).reverse());
        for (const { reject } of [...group, ...waiting.splice(0, waiting.length - kept)]) reject(error);
      }
    }
    isWriting = false;
  }

  return (message) =>
    new Promise((resolve, reject) => {
      waiting.push({ message, resolve, reject });
      if (isWriting) return;
      isWriting = true;
      // Defer the first write, so that requests from the same event loop turn are batched too.
      setImmediate(() => void writeAll());
    });
}
