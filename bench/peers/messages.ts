/** Measures a row of messages. All contenders start with empty stores, warm up, and then take turns. */
import { setTimeout as sleep } from 'node:timers/promises';
import { reasonOf } from '../../runtime/errors.ts';
import { inWords, listOf, say } from '../figures.ts';
import { cpuOf } from '../machine.ts';
import { medianBy, quantile } from '../result.ts';
import type { MessageRow, Plan } from './plan.ts';
import { createSession, type Round, type Servers, type Session } from './session.ts';
import { type Outcome, RATE_UNIT } from './table.ts';

/** The average pause between messages at low load, in milliseconds. */
const PAUSE = 20;

interface Entry {
  session: Session;
  /** The latest rate, which determines the size of the next round. */
  rate: number;
  rounds: Round[];
  outcome: Outcome;
}

export async function measureMessages(servers: Servers, row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const entries = row.contenders.map((contender): Entry => ({
    session: createSession(servers, contender, row),
    rate: 0,
    rounds: [],
    outcome: { contender, figures: {} },
  }));
  /** A contender that fails drops out of the row, and the others continue. */
  const attempt = async (entry: Entry, step: (entry: Entry) => Promise<void>) => {
    if (entry.outcome.error !== undefined) return;
    await step(entry).catch(async (error: unknown) => {
      entry.outcome.error = `${reasonOf(error)}\n${entry.session.lastOutput()}`;
      await entry.session.stop();
    });
  };

  /** Sends more and more messages, until the code is compiled and the rate is roughly known. */
  async function warmUp(entry: Entry): Promise<void> {
    const seconds = Math.min(plan.seconds, 3);
    let count = row.via === 'bulk' || row.via === 'queue' ? 1_000 : 100;
    // The first messages open connections, so their rate says little.
    await entry.session.run(count, { isWarmUp: true });
    for (let spent = 0; spent < seconds * 0.75;) {
      entry.rate = (await entry.session.run(count, { isWarmUp: true })).rate;
      spent += count / entry.rate;
      count = Math.ceil((entry.rate * seconds) / 2);
    }
  }

  async function runRound(entry: Entry): Promise<void> {
    const pause = row.isLowLoad ? PAUSE : 0;
    const usual = row.messages ? row.messages * plan.scale : entry.rate * plan.seconds;
    const count = pause > 0 ? (plan.seconds * 1_000) / pause : (plan.messages ?? usual);
    const round = await entry.session.run(Math.ceil(count), { pause });
    entry.rate = round.rate;
    entry.rounds.push(round);
    const speed = `${inWords(round.count)} messages, ${inWords(round.rate)}/s, ${inWords(cpuOf(round.cpu))} µs of CPU each`;
    say(`${row.name}, ${entry.outcome.contender}: ${speed}; peak MB: ${listOf(round.megabytes)}`);
  }

  async function summarize({ session, rounds, outcome }: Entry): Promise<void> {
    await session.checkRows();
    const { figures } = outcome;
    const median = medianBy(rounds, ({ rate }) => rate);
    const { megabytes = {} } = rounds.at(-1) ?? {};
    const rates = rounds.map(({ count, rate }) => `${inWords(count)} at ${inWords(rate)}/s`).join(', ');
    outcome.details = `${rates}; CPU µs per message: ${listOf(median?.cpu)}; peak MB: ${listOf(megabytes)}`;
    if (row.isLowLoad) {
      const latencies = rounds.flatMap((round) => round.latencies);
      for (const percent of [50, 99]) figures[`${row.title}, p${percent}, ms`] = quantile(latencies, percent / 100);
    } else figures[`${row.title}, ${RATE_UNIT}`] = median?.rate ?? NaN;
    if (row.name !== 'send') return;
    figures['100 senders, CPU µs per message'] = cpuOf(median?.cpu);
    figures['100 senders, peak memory of the consumer, MB'] = megabytes.consumer ?? NaN;
  }

  async function watchIdle({ session, outcome }: Entry): Promise<void> {
    // The work that follows a start does not count.
    const seconds = plan.seconds * 10;
    await sleep(seconds * 1_000);
    const before = await session.countStatements();
    await sleep(seconds * 1_000);
    outcome.figures[`${row.title}, SQL statements/s`] = ((await session.countStatements()) - before) / seconds;
  }

  try {
    await Promise.all(entries.map((entry) => attempt(entry, ({ session }) => session.start())));
    if (row.name === 'idle') await Promise.all(entries.map((entry) => attempt(entry, watchIdle)));
    else {
      for (const entry of entries) await attempt(entry, warmUp);
      for (let round = 0; round < plan.rounds; round += 1)
        for (const entry of round % 2 === 0 ? entries : entries.toReversed()) await attempt(entry, runRound);
      for (const entry of entries) await attempt(entry, summarize);
    }
    return entries.map(({ outcome }) => outcome);
  } finally {
    await Promise.all(entries.map(({ session }) => session.stop()));
  }
}
