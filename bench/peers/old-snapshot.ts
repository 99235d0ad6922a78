/** Measures the delay at a steady rate while a transaction holds back vacuum. The contenders run at the same time, on a server each. */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, listOf, say } from '../figures.ts';
import { cpuBetween, cpuOf } from '../machine.ts';
import { quantile } from '../result.ts';
import { type MessageRow, type Plan, sizeOf } from './plan.ts';
import { type Servers, type Session, withOwnPostgres, withSessions } from './session.ts';
import type { Outcome } from './table.ts';

/** A run has this many periods, which last a minute at the default size. */
const PERIODS = 10;

/** Runs `work` while another session holds a snapshot. Rejects unless that session afterwards still sees a row that was deleted at the start. */
async function withOldSnapshot<T>(url: string, work: () => Promise<T>): Promise<T> {
  await queryOnce(url, 'create table witness as select 1 as id');
  const holder = new pg.Client(url);
  // A lost connection fails the last query.
  holder.on('error', () => undefined);
  await holder.connect();
  try {
    await holder.query('begin isolation level repeatable read read only; table witness');
    await queryOnce(url, 'delete from witness');
    const result = await work();
    if ((await holder.query('table witness')).rowCount !== 1) throw new Error('The snapshot was not held to the end');
    return result;
  } finally {
    await holder.end();
  }
}

const delaysOf = (latencies: number[]): Record<string, number> =>
  latencies.length === 0 ? {} : { p50: quantile(latencies, 0.5), p99: quantile(latencies, 0.99) };

export function measureOldSnapshot(servers: Servers, row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const { rate = NaN, perTransaction = 1 } = row;
  const perPeriod = Math.ceil(sizeOf(row, plan) / PERIODS);
  const count = perPeriod * PERIODS;
  const seconds = perPeriod / rate;
  const nameOf = (period: number) => `minute ${inWords((period * seconds) / 60, 2)}`;

  /** Logs each period as it ends. Resolves with those lines, and with the CPU time per handled job in the last period. */
  async function watch(session: Session) {
    const startedAt = performance.now();
    const lines: string[] = [];
    let last = { reading: await session.readCpu(), handled: 0, cpu: NaN };
    for (let period = 1; period <= PERIODS; period += 1) {
      await sleep(Math.max(0, startedAt + period * seconds * 1_000 - performance.now()));
      const due = period * perPeriod;
      const { handled, latencies } = await session.progress(due - perPeriod, due);
      const reading = await session.readCpu();
      const { cpu } = cpuBetween(last.reading, reading, handled - last.handled);
      last = { reading, handled, cpu: cpuOf(cpu) };
      const behind = `${inWords(Math.max(0, due - handled))} jobs behind`;
      const line = `${nameOf(period)}: ${behind}; delay of the others, ms: ${listOf(delaysOf(latencies))}; CPU µs per job: ${listOf(cpu)}`;
      say(`${row.name}, ${session.outcome.contender}, ${line}`);
      lines.push(line);
    }
    return { lines, cpu: last.cpu };
  }

  async function measure(session: Session, startAt: number): Promise<void> {
    const { outcome } = session;
    await session.expect(count);
    const [{ lines, cpu }] = await withOldSnapshot(session.databaseUrl, async () => {
      await sleep(Math.max(0, startAt - performance.now()));
      return Promise.all([watch(session), session.send(count), session.finish()]);
    });
    // By now, this includes the jobs that were left behind.
    const { latencies } = await session.progress(count - perPeriod, count);
    for (const [percentile, delay] of Object.entries(delaysOf(latencies)))
      outcome.figures[`${row.title}, delay in ${nameOf(PERIODS)}, ${percentile}, ms`] = delay;
    outcome.figures[`old snapshot, CPU µs per job in ${nameOf(PERIODS)}`] = cpu;
    outcome.details = [...lines, `peak MB: ${listOf(await session.readPeakMegabytes())}`].join('\n');
  }

  return withOwnPostgres(servers, row, (sessions) =>
    withSessions(sessions, () => {
      // The transactions of the contenders are evenly staggered. Otherwise, chance would decide which of them always collide.
      const offset = (perTransaction * 1_000) / rate / sessions.length;
      const startAt = performance.now() + 1_000;
      return Promise.all(
        sessions.map((session, index) => session.attempt(() => measure(session, startAt + index * offset))),
      );
    }),
  );
}
