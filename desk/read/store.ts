// Stores each delivery from a dead-letter queue: as a new letter, as the next death of one that we have sent, or as a duplicate.
import type { Message } from 'amqplib';
import type { PoolClient } from '../../db/pool.ts';
import { hashOf } from '../../messages/body.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { countDuplicates, type DeathToStore, insertLetters } from '../store/arrivals.ts';
import { noteAttempts } from '../store/attempts.ts';
import { noteRepublished } from '../store/lookalikes.ts';
import { asKnownLetter, type LetterStoreOptions, readDelivery, type ReadLetter } from './delivery.ts';
import { decideFirstDeaths, type Unknown } from './first-deaths.ts';
import { storeNextDeaths } from './next-deaths.ts';
import { takeBackReturned } from './returned.ts';

export interface StoredBatch {
  /** True if we would recognize each of these deliveries if RabbitMQ repeated it. */
  isRepeatable: boolean;
  /** The number of new letters. */
  received: number;
  /** The number of letters that have died again, or that we had given back. */
  deadAgain: number;
}

const isCopied = ({ death }: ReadLetter): boolean => death.last === 'copied';

/** Resolves when all deliveries are durable in the destination, so that they can be acknowledged. */
export async function storeLetters(deliveries: readonly Message[], options: LetterStoreOptions): Promise<StoredBatch> {
  const letters = await identify(deliveries, options);
  const others = await options.retry(() => takeBackReturned(letters, options));
  // A framework goes on with its own copy, so such a rejection is not the next death of a letter that we have sent.
  const unknown: Unknown[] = others.filter(isCopied);
  const duplicates: string[] = [];
  // A delivery needs another round if another process, or another delivery of this batch, has changed its letter.
  for (let open = others.filter((read) => !isCopied(read)); open.length > 0;) {
    const round = await options.retry(() => storeNextDeaths(open, options));
    unknown.push(...round.unknown);
    duplicates.push(...round.sourcesOfDuplicates);
    open = round.open;
  }
  const received = await storeNewLetters(unknown, options);
  if (duplicates.length > 0) await options.retry(() => countDuplicates(options.pool, duplicates));
  return {
    isRepeatable: letters.every(getsReceipt),
    received,
    deadAgain: letters.length - unknown.length - duplicates.length,
  };
}

/** Resolves with the number of letters that we did not have yet. */
async function storeNewLetters(letters: readonly Unknown[], options: LetterStoreOptions): Promise<number> {
  const { kind, source, pool } = options;
  const progress = options.books?.progress;
  const deadLetterQueue = shownName(options.queueName, kind);
  if (letters.length === 0) {
    if (progress) await options.retry(() => progress.advance([deadLetterQueue]));
    return 0;
  }
  const { deaths, ancestors } = await decideFirstDeaths(letters, options);
  const queues = [deadLetterQueue, ...deaths.map(({ foreign }) => foreign.queue)];
  let remember: (() => void) | undefined;
  async function beforeCommit(client: PoolClient, inserted: readonly DeathToStore[]): Promise<void> {
    // The checkpoint commits with the letters, so a database that has lost them also lacks it.
    remember = await progress?.checkpoint(client, queues);
    await noteAttempts(client, attemptsAmong(letters, inserted));
    await noteRepublished(client, ancestors);
    options.beforeCommit?.();
  }
  const inserted = await options.retry(() => insertLetters(pool, { kind, source }, deaths, beforeCommit));
  remember?.();
  return inserted.length;
}

/** Identical deliveries are common without a message ID, or if several services may have parked them. We would rather store those twice. */
const getsReceipt = ({ hashes, death }: ReadLetter): boolean => hashes.id !== undefined && !death.isAmbiguous;

/** Gives each redelivery that has a receipt its earlier ID. Without a receipt, this is its first delivery to us, whatever RabbitMQ says. */
async function identify(deliveries: readonly Message[], options: LetterStoreOptions): Promise<ReadLetter[]> {
  const { books, source } = options;
  const letters = deliveries.map((delivery) => readDelivery(delivery, options));
  const entries = letters
    .filter(getsReceipt)
    .map(({ letter, hashes, delivery }) => ({
      messageId: letter.messageId,
      hash: hashes.death,
      isRedelivered: delivery.fields.redelivered,
    }));
  if (!books || entries.length === 0) return letters;
  const earlierIds = await options.retry(books.receipts.prepare(source, entries));
  return letters.map((read) => {
    if (read.isFirstDelivery || !getsReceipt(read)) return read;
    const id = earlierIds.get(read.letter.messageId);
    return id ? asKnownLetter(read, id) : { ...read, isFirstDelivery: true };
  });
}

/** If a framework rejects every attempt, the letter of the next attempt replaces the letter of the last. */
function attemptsAmong(letters: readonly ReadLetter[], inserted: readonly DeathToStore[]) {
  const attempts = letters.flatMap(({ letter, hashes, death, retries }) => {
    if (retries === undefined) return [];
    const identity = [letter.virtualHost, death.queue ?? death.inferredQueue, letter.headers.type, hashes.body];
    return { messageId: letter.messageId, messageHash: hashOf(JSON.stringify(identity)), retries };
  });
  if (attempts.length === 0) return [];
  const ids = new Set(inserted.map(({ letter }) => letter.messageId));
  return attempts.filter(({ messageId }) => ids.has(messageId));
}
