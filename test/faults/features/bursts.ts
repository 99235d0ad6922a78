/** Changes jobs shortly before their turn, and notes when each change was answered. */
import { setTimeout as sleep } from 'node:timers/promises';
import { cancelIn, sendIn } from 'order-ingestion';
import { expect, onTestFinished } from 'vitest';
import { inTransaction } from '../../../db/pool.ts';
import { type Change, judgeChanges } from '../checker/changes.ts';
import type { Random } from '../random.ts';
import { burst, BURST_SLOTS, debouncedBurst } from './burst-kinds.ts';
import { allow, readSlotRuns } from './reports.ts';
import type { Stage } from './stage.ts';

export const BURST_KINDS = [burst.name, debouncedBurst.name];
/** The slow jobs of a burst are enough for the slots of both consumers. */
const SIZES = { before: 30, slow: 2 * BURST_SLOTS, behind: 6 };
/** The pause between two bursts, and the longest wait for their slow jobs, in milliseconds. */
const INTERVAL = 3_000;

type Job = { id: string; key: string };

export function startBursts({ pools, reports, desk }: Stage, random: Random) {
  const changes: Change[] = [];
  let bursts = 0;

  const ways = {
    'an erasure': (jobs) =>
      desk('POST', '/v0/erasures', { selection: { message_ids: jobs.map(({ id }) => id) }, reason: 'planned' }),
    "an operator's cancel": (jobs) => Promise.all(jobs.map(({ id }) => desk('POST', `/v0/messages/${id}/cancel`))),
    cancelIn: (jobs) =>
      inTransaction(pools.destination, async (client) => {
        for (const { id } of jobs) await cancelIn(client, id);
      }),
    'a newer job': (jobs) =>
      sendIn(
        pools.destination,
        debouncedBurst,
        jobs.map(({ key }) => ({ key })),
      ),
  } satisfies Record<string, (jobs: readonly Job[]) => Promise<unknown>>;

  async function play(what: keyof typeof ways): Promise<void> {
    const name = `burst ${(bursts += 1)}`;
    const firstBehind = SIZES.before + SIZES.slow;
    const data = Array.from({ length: firstBehind + SIZES.behind }, (_, n) => ({
      key: `${name} ${n}`,
      ...(n >= SIZES.before && n < firstBehind && { waitsFor: name }),
    }));
    try {
      const ids = await sendIn(pools.destination, what === 'a newer job' ? debouncedBurst : burst, data);
      const slow = ids.slice(SIZES.before, firstBehind);
      const countStarted = () => readSlotRuns(reports).filter(({ messageId }) => slow.includes(messageId)).length;
      const deadline = Date.now() + INTERVAL;
      while (countStarted() < BURST_SLOTS && Date.now() < deadline) await sleep(20);
      const behind = data.map(({ key }, n) => ({ id: ids[n] ?? '', key })).slice(firstBehind);
      await ways[what](behind);
      const answeredAt = Date.now();
      changes.push(...behind.map(({ id }) => ({ messageId: id, what, answeredAt })));
    } finally {
      allow(reports, name);
    }
  }

  const stop = new AbortController();
  const working = (async () => {
    while (!stop.signal.aborted) {
      // A change that a fault has left unanswered promises nothing.
      await play(random.oneOf(['an erasure', "an operator's cancel", 'cancelIn', 'cancelIn'])).catch(() => undefined);
      await sleep(INTERVAL);
    }
  })();
  const end = () => (stop.abort(), working);
  onTestFinished(end);

  return {
    end,
    /** Call this while there is no fault. After a crash, a leased job counts as started, so a newer one does not replace it. */
    async debounce(): Promise<void> {
      for (let round = 0; round < 3; round += 1) await play('a newer job');
    },
    judge: () => [...judgeChanges({ runs: readSlotRuns(reports), changes, slots: BURST_SLOTS })],
    expectAllTried(): void {
      const started = new Set(readSlotRuns(reports).map(({ messageId }) => messageId));
      const prevented = changes.flatMap(({ messageId, what }) => (started.has(messageId) ? [] : what));
      expect(new Set(prevented), 'the changes that have prevented a start').toEqual(new Set(Object.keys(ways)));
    },
  };
}
export type Bursts = ReturnType<typeof startBursts>;
