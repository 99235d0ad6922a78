import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../harness/eventually.ts';
import { readMetrics, untilNotReady } from '../consumer-says.ts';
import type { Fault } from '../fault.ts';
import type { Running } from '../running.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { consumerSettings } from '../../../runtime/settings.ts';

/** Batch sizes after an outage and at full speed, see `consumer_batch_limit`. */
const FIRST_BATCH = 10;
const FULL_BATCH = readConfiguration(consumerSettings, {}).BATCH_SIZE;

/** The destination is unavailable. No attempt may be spent, and afterwards the load has to increase gradually. */
export const OUTAGES: readonly Fault[] = [
  outage({
    name: 'the destination database is killed and back after 1 s',
    // Early, so that enough messages are left to fill the growing batches.
    tried: { at: [0.05, 0.2] },
    takeAway: async ({ servers: { endput } }) => {
      await endput.kill();
      await sleep(1_000);
    },
  }),
  outage({
    name: 'the destination database is stopped for longer than a batch is held',
    tried: { everywhere: true, short: true, at: [0.05, 0.2] },
    settings: { OUTAGE_HOLD: '2s' },
    takeAway: (running) => stopEndput(running, 5_000),
  }),
  outage({
    name: 'the destination database is stopped for 60 s',
    tried: { at: [0.05, 0.2] },
    settings: { OUTAGE_HOLD: '60s' },
    takeAway: (running) => stopEndput(running, 60_000),
  }),
  outage({
    name: 'the destination database is stopped for 10 minutes',
    tried: { at: [0.05, 0.2] },
    settings: { OUTAGE_HOLD: '60s' },
    takeAway: (running) => stopEndput(running, 600_000),
  }),
];

type Outage = Omit<Fault, 'sees' | 'inflict' | 'expect'> & {
  /** Makes the destination unavailable and resolves when the outage has lasted long enough. */
  takeAway: (running: Running) => Promise<void>;
};

/** Creates a fault with an outage. Checks the readiness of the consumers and how their batches grow afterwards. */
function outage({ takeAway, ...fault }: Outage): Fault {
  let rise: Promise<void> | undefined;
  return {
    ...fault,
    sees: 'Orders wait, and no attempt is spent. `/health/ready` reports the outage. Afterwards, batches start at 10 messages and double in size.',
    inflict: async (running) => {
      await untilAllTake(running, FULL_BATCH);
      await takeAway(running);
      await untilNotReady(running, /^endput/);
      await untilAllTake(running, FIRST_BATCH);
      // Not awaited here, because the fault ends when the destination is available again.
      rise = watchRise(running);
      rise.catch(() => undefined);
      await running.servers.endput.start();
    },
    expect: () => rise,
  };
}

async function stopEndput({ servers: { endput } }: Running, duration: number): Promise<void> {
  await endput.stop();
  await sleep(duration);
}

const untilAllTake = ({ consumers }: Running, wanted: number): Promise<void> =>
  eventually(async () => {
    for (const limit of await Promise.all(consumers.map(readLimit))) {
      if (limit !== wanted) throw new Error(`a consumer takes batches of ${limit}, not of ${wanted}`);
    }
  });

/** The current batch size of a consumer. */
const readLimit = async (consumer: { url: string }) => (await readMetrics(consumer))('consumer_batch_limit');

/** The most groups that a consumer holds during an outage. */
const HELD = 3;

/** Milliseconds until a consumer has full batches, including its backoff and the start of the destination. */
const PATIENCE = 120_000;

/**
 * Starts during the outage and resolves when a consumer has full batches again. Expects that the number of messages settled per
 * transaction starts at 10 and doubles. Only the groups that the consumers held during the outage may be larger.
 */
async function watchRise(running: Running): Promise<void> {
  const { consumers } = running;
  const since = new Date();
  /** The largest number seen for each transaction time. It decreases when a message is settled again. */
  const settled = new Map<string, number>();
  for (const until = Date.now() + PATIENCE; Date.now() < until;) {
    const isFull = (await Promise.all(consumers.map(readLimit))).includes(FULL_BATCH);
    const seen = await running
      .endput<{ at: string; n: number }>(
        'select changed_at::text as at, count(*)::int as n from messages where changed_at > $1 group by 1',
        [since],
      )
      .catch(() => []);
    for (const { at, n } of seen) settled.set(at, Math.max(n, settled.get(at) ?? 0));
    if (isFull) {
      const sizes = [...settled].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, n]) => n);
      const held = sizes.slice(0, HELD * consumers.length);
      const later = sizes.slice(held.findLastIndex((size, index) => size > FIRST_BATCH * 2 ** index) + 1);
      if (later.every((size, index) => size <= FIRST_BATCH * 2 ** index)) return;
      throw new Error(`batches grew too fast after the outage: ${sizes.join(', ')}`);
    }
    await sleep(20);
  }
  throw new Error(`no consumer had full batches ${PATIENCE} ms after the outage`);
}
