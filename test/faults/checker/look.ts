import { browseDeadLetters, whyNotBrowse } from './browse-dead-letters.ts';
import { compareCopy } from './copies.ts';
import { ofNumbers, type Deviation } from './deviation.ts';
import type { Letter, SourceRow } from './evidence.ts';
import { judge } from './judge.ts';
import { byMessage } from './merge.ts';
import type { CheckOptions } from './options.ts';
import { openSnapshot } from './postgres.ts';
import { DEAD_LETTER_QUEUE, mostForConsumers, mostIn, readQueues, type QueueDepths } from './queues.ts';
import { openAttemptLog } from './read-attempt-log.ts';
import { findWrongTotals, readMessages, readOrders, readOtherRows, readRedrives } from './read-endput.ts';
import { readSource } from './read-source.ts';
import { createSorter, type Sorter } from './sorter.ts';
import { createTally, type Tally } from './tally.ts';

/** The tolerated clock skew between servers, in milliseconds. */
const CLOCKS_DIFFER = 10_000;
/** The largest number of orders in one message. */
const MAX_IN_MESSAGE = 50;

export interface LookResult extends Tally {
  queues: QueueDepths;
  /** The number of source rows of each table that was compared with its copy. */
  copiedRows: Record<string, number>;
  /** The reason why the messages of `dlq_queue` were only counted. */
  deadLettersCountedBecause: string | undefined;
}

/**
 * Reads all stores once and checks them. Servers cannot share a snapshot, so they are read in the order in which
 * messages pass through them, and a message that has left one store is found in a later one: sources, queue depths, destination,
 * `dlq_queue`, attempt log. Rejects with a `CannotLookError`.
 */
export async function lookOnce(options: CheckOptions): Promise<LookResult> {
  const { settled, sources, maxAttempts } = options;
  const closers: (() => unknown)[] = [];
  try {
    const rows = createSorter<SourceRow>();
    closers.push(() => rows.remove());
    for (const source of sources) await readSource(source, options.ownHandler ? undefined : options, rows);
    const queues = await readQueues(options.broker);
    const endput = await openSnapshot('endput', options.endput);
    closers.push(() => endput.close());
    const letters = createSorter<Letter>();
    closers.push(() => letters.remove());
    const { lettersSeen, because } = await seeDeadLetters(options, queues, letters);
    const log = await openAttemptLog(options.attemptLog);
    closers.push(() => log.close());

    const books = createTally(sources.map(({ system }) => system));
    // Without sources of orders, table `orders` may be missing or belong to the user.
    const hasOrders = sources.length > 0;
    const stores = {
      rows: rows.batches(),
      messages: readMessages(endput, hasOrders),
      orders: readOrders(endput, hasOrders),
      others: readOtherRows(endput),
      redrives: readRedrives(endput),
      letters: letters.batches(),
      records: log.records,
    };
    for await (const { messageId, found } of byMessage(stores)) {
      const { rows, messages, orders, others, redrives, letters, records } = found;
      const evidence = {
        ...{ messageId, row: rows[0], message: messages[0], order: orders[0], hasOtherRow: others.length > 0 },
        ...{ redrives, letters, records },
      };
      const logExpiredBefore = Date.now() - options.attemptLogTtl + CLOCKS_DIFFER;
      const recordsUnderWay = !settled && mostIn(queues.attempt_log) > 0;
      books.add(evidence, judge(evidence, { settled, maxAttempts, logExpiredBefore, recordsUnderWay, lettersSeen }));
    }
    (await findWrongTotals(endput, hasOrders)).forEach(books.find);
    const copiedRows: Record<string, number> = {};
    for (const one of options.copied) copiedRows[one.table] = await compareCopy(one, options.endput, books.find);
    judgeQueues(options, queues, books.tally).forEach(books.find);
    if (options.deadLetters !== 'none' && !lettersSeen) countDeadLetters(queues, books.tally).forEach(books.find);
    return { ...books.tally, queues, copiedRows, deadLettersCountedBecause: because };
  } finally {
    for (const close of closers.reverse()) await close();
  }
}

async function seeDeadLetters(
  { deadLetters, broker }: CheckOptions,
  queues: QueueDepths,
  into: Sorter<Letter>,
): Promise<{ lettersSeen: boolean; because: string | undefined }> {
  if (deadLetters !== 'messages') return { lettersSeen: false, because: undefined };
  const depth = queues[DEAD_LETTER_QUEUE];
  // A missing queue counts as empty.
  if (!depth) return { lettersSeen: true, because: undefined };
  const because = await whyNotBrowse(broker, depth);
  if (because === undefined) await browseDeadLetters(broker, into);
  return { lettersSeen: because === undefined, because };
}

function judgeQueues({ settled }: CheckOptions, queues: QueueDepths, { sources }: Tally): Deviation[] {
  if (settled) {
    return Object.entries(queues).flatMap(([name, { ready, unacknowledged }]) =>
      name !== DEAD_LETTER_QUEUE && ready + unacknowledged > 0
        ? [ofNumbers('under_way', name, `it has ${ready + unacknowledged} messages`)]
        : [],
    );
  }
  // Messages that were published before the queue was counted and are not in the destination afterwards must be in a queue.
  const unseen = Object.values(sources).reduce((sum, books) => sum + books.in_flight, 0);
  const room = mostForConsumers(queues) * MAX_IN_MESSAGE;
  return unseen > room
    ? [ofNumbers('lost', 'queues', `${unseen} rows are in flight, but the queues contain at most ${room}`)]
    : [];
}

function countDeadLetters(queues: QueueDepths, { reasons }: Tally): Deviation[] {
  const dead = Object.values(reasons).reduce((sum, count) => sum + count, 0);
  const there = mostIn(queues[DEAD_LETTER_QUEUE]);
  return dead > there
    ? [ofNumbers('dead_letter_not_in_queue', DEAD_LETTER_QUEUE, `endput has ${dead} dead letters, the queue ${there}`)]
    : [];
}
