/** Creates, replaces and removes schedules in transactions that commit or roll back, for as long as the faults last. */
import { setTimeout as sleep } from 'node:timers/promises';
import { scheduleIn, unscheduleIn } from 'order-ingestion';
import { expect, onTestFinished } from 'vitest';
import { inTransaction } from '../../../db/pool.ts';
import { eventually } from '../../harness/eventually.ts';
import { despiteOutage } from '../outage.ts';
import { readRuns } from './reports.ts';
import type { Stage } from './stage.ts';
import { beat } from './tick.ts';
import { MAX_STALL } from './verdict.ts';

const KEYS = ['a', 'b', 'c'];
const CRONS = ['*/2 * * * * *', '*/3 * * * * *', '*/3 * * * * *', undefined];

/** Returns a function that checks that the schedules still run, and then removes them. */
export function startBeats({ pools, reports }: Stage, seed: number): () => Promise<void> {
  let [state, changes] = [seed, 0];
  const draw = (n: number) => (state = (state * 48_271 + 1) % 2_147_483_647) % n;

  /** The transaction notes its change, so the checker knows even whether an interrupted commit has happened. */
  const change = (key: string, cron: string | undefined, { open = 0, rollsBack = false } = {}) =>
    inTransaction(pools.destination, async (tx) => {
      const version = (changes += 1);
      await (cron ? scheduleIn(tx, beat, { key, version }, { key, cron }) : unscheduleIn(tx, beat, { key }));
      await tx.query('insert into schedule_changes values ($1, $2, clock_timestamp())', [key, version]);
      await sleep(open);
      if (rollsBack) throw new Error('planned');
      return `${key} ${version} `;
    });

  const stop = new AbortController();
  const working = (async () => {
    while (!stop.signal.aborted) {
      const how = { open: draw(3) * 700, rollsBack: draw(3) === 0 };
      await change(KEYS[draw(KEYS.length)] ?? '', CRONS[draw(CRONS.length)], how).catch(() => undefined);
      await sleep(1_000);
    }
  })();
  const end = () => (stop.abort(), working);
  onTestFinished(end);

  return async () => {
    await end();
    const last = await Promise.all(KEYS.map((key) => despiteOutage(() => change(key, CRONS[0]))));
    const hasRun = (prefix: string) => readRuns(reports).some(({ name }) => name.startsWith(prefix));
    await eventually(
      () => expect(last.filter(hasRun), 'schedules that run after the faults').toEqual(last),
      MAX_STALL,
      250,
    );
    for (const key of KEYS) await despiteOutage(() => change(key, undefined));
  };
}
