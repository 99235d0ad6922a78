import { setTimeout as sleep } from 'node:timers/promises';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { consumerSettings } from '../../../runtime/settings.ts';
import { queryOnce } from '../../harness/databases.ts';
import { readMetrics } from '../consumer-says.ts';
import type { Running } from '../running.ts';

/** Batch sizes after an outage and at full speed, see `consumer_batch_limit`. */
export const FIRST_BATCH = 10;
export const FULL_BATCH = readConfiguration(consumerSettings, {}).BATCH_SIZE;
/** The most groups that a consumer holds during an outage. */
const HELD = 3;
/** Milliseconds until a consumer has full batches, including its backoff and the start of the destination. */
const TIMEOUT = 120_000;

/** A transaction that settled `size` messages, and one of its attempts. */
export interface Transaction {
  at: string;
  size: number;
  message_id: string;
  attempt: number;
}

/** The current batch size of a consumer. */
export const readLimit = async (consumer: { url: string }) => (await readMetrics(consumer))('consumer_batch_limit');

/** Starts during the outage. Resolves with the transactions that were committed until a consumer had full batches again. */
export async function watchRise({ consumers, endput }: Running): Promise<Transaction[]> {
  const since = new Date();
  const seen = new Map<string, Transaction>();
  for (const until = Date.now() + TIMEOUT; Date.now() < until;) {
    const isFull = (await Promise.all(consumers.map(readLimit))).includes(FULL_BATCH);
    const transactions = await endput<Transaction>(
      `select distinct on (changed_at) changed_at::text as at, (count(*) over (partition by changed_at))::int as size, message_id, attempt
         from messages where changed_at > $1 and attempt > 0`,
      [since],
    ).catch(() => []);
    // A transaction seems smaller later, when some of its messages have been settled again.
    for (const transaction of transactions) if (!seen.has(transaction.at)) seen.set(transaction.at, transaction);
    if (isFull) return [...seen.values()];
    await sleep(20);
  }
  throw new Error(`no consumer had full batches ${TIMEOUT} ms after the outage`);
}

/** Checks each consumer separately, because they resume at different times. The attempt log says whose transaction it was. */
export async function expectGradualRise({ urls }: Running, transactions: readonly Transaction[]): Promise<void> {
  const rises = await queryOnce<{ sizes: number[] }>(
    urls.attemptLog,
    `select array_agg(size order by at) as sizes
       from json_to_recordset($1) as t (at timestamptz, size int, message_id uuid, attempt int)
       join attempts using (message_id, attempt)
      group by document ->> 'consumer'`,
    [JSON.stringify(transactions)],
  );
  if (rises.length === 0) throw new Error('no transaction was seen after the outage');
  for (const { sizes } of rises) {
    if (!isGradual(sizes)) throw new Error(`a consumer's batches grew too fast after the outage: ${sizes.join(', ')}`);
  }
}

/**
 * True if the sizes start small and at most double after the groups that were held. One step may be missing, because a group leaves no trace
 * if another consumer has settled all of its messages.
 */
export function isGradual(sizes: readonly number[]): boolean {
  const isGradualAfter = (held: number) =>
    sizes.slice(held).every((size, step) => size <= FIRST_BATCH * 2 ** (step + 1));
  return Array.from({ length: HELD + 1 }, (_, held) => held).some(isGradualAfter);
}
