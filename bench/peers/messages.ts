/** Measures a row of messages. All contenders start with empty stores, warm up, and then take turns. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inWords, listOf, say } from '../figures.ts';
import { cpuBetween, cpuOf } from '../machine.ts';
import { medianBy, perSecond, quantile } from '../result.ts';
import { type MessageRow, type Plan, sizeOf } from './plan.ts';
import { createSession, type Servers, type Session, withOwnPostgres, withSessions } from './session.ts';
import { type Outcome, RATE_UNIT } from './table.ts';

/** The average pause between messages at low load, in milliseconds. */
const PAUSE = 20;

/** Times `count` messages, from the first send until the last one is completed. */
async function run(session: Session, count: number, { pause = 0, isWarmUp = false }) {
  const read = async () => ({ transactions: await session.countTransactions(), cpu: await session.readCpu() });
  await session.expect(count);
  const before = isWarmUp ? undefined : await read();
  const sending = session.send(count, pause);
  // `finish` polls the database, which would show at low load. There, the last message gets a fixed time instead.
  const early = pause > 0 ? await sending.then(() => sleep(2 * pause)).then(read) : undefined;
  const [{ endedAt }, { startedAt }] = await Promise.all([session.finish(), sending]);
  const after = before && (early ?? (await read()));
  const { cpu } = cpuBetween(before?.cpu, after?.cpu, count);
  const transactions = before && after ? (after.transactions - before.transactions) / count : NaN;
  const latencies = pause > 0 ? (await session.progress(0, count)).latencies : [];
  const megabytes = await session.readPeakMegabytes();
  return { count, rate: perSecond(count, endedAt - startedAt), latencies, cpu, transactions, megabytes };
}
type Round = Awaited<ReturnType<typeof run>>;

interface Entry {
  session: Session;
  /** The latest rate, which determines the size of the next round. */
  rate: number;
  rounds: Round[];
}

/** Jobs at low load cost so little that the idle contenders on a shared server would distort their CPU time. */
const reportsCosts = ({ isLowLoad, via }: MessageRow) => isLowLoad && via === 'transaction';

export function measureMessages(servers: Servers, row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const measure = (sessions: Session[]) => takeTurns(sessions, row, plan);
  return reportsCosts(row)
    ? withOwnPostgres(servers, row, measure)
    : measure(row.contenders.map((contender) => createSession(servers, contender, row)));
}

function takeTurns(sessions: Session[], row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const entries = sessions.map((session): Entry => ({ session, rate: 0, rounds: [] }));
  const attempt = (entry: Entry, step: (entry: Entry) => Promise<void>) => entry.session.attempt(() => step(entry));

  /** Sends more and more messages, until the code is compiled and the rate is roughly known. */
  async function warmUp(entry: Entry): Promise<void> {
    const seconds = Math.min(plan.seconds, 2);
    let count = row.via === 'bulk' || row.via === 'queue' ? 1_000 : (row.perTransaction ?? 100);
    // The first messages open connections, so their rate says little.
    await run(entry.session, count, { isWarmUp: true });
    for (let spent = 0; spent < seconds;) {
      entry.rate = (await run(entry.session, count, { isWarmUp: true })).rate;
      spent += count / entry.rate;
      count = Math.ceil((entry.rate * seconds) / 2);
    }
  }

  async function runRound(entry: Entry): Promise<void> {
    const pause = row.isLowLoad ? PAUSE : 0;
    // A round at low load is longer, because a percentile needs enough samples.
    const count = pause > 0 ? (plan.seconds * 1_500) / pause : sizeOf(row, plan, entry.rate);
    const round = await run(entry.session, Math.ceil(count), { pause });
    entry.rate = round.rate;
    entry.rounds.push(round);
    const speed = `${inWords(round.count)} messages, ${inWords(round.rate)}/s, ${inWords(cpuOf(round.cpu))} µs of CPU each`;
    say(`${row.name}, ${entry.session.outcome.contender}: ${speed}; peak MB: ${listOf(round.megabytes)}`);
  }

  async function summarize({ session, rounds }: Entry): Promise<void> {
    await session.checkRows();
    const { outcome } = session;
    const add = (label: string, valueOf: (round: Round) => number, value?: number) => {
      const values = rounds.map(valueOf);
      outcome.figures[label] = value ?? medianBy(values, Number) ?? NaN;
      outcome.rounds = { ...outcome.rounds, [label]: values };
    };
    const median = medianBy(rounds, ({ rate }) => rate);
    const { megabytes = {} } = rounds.at(-1) ?? {};
    const rates = rounds.map(({ count, rate }) => `${inWords(count)} at ${inWords(rate)}/s`).join(', ');
    outcome.details = `${rates}; CPU µs per message: ${listOf(median?.cpu)}; peak MB: ${listOf(megabytes)}`;
    if (reportsCosts(row)) {
      add(`${row.title}, CPU ms per job`, ({ cpu }) => cpuOf(cpu) / 1_000);
      add(`${row.title}, transactions per job`, ({ transactions }) => transactions);
    }
    if (row.isLowLoad) {
      const title = reportsCosts(row) ? `${row.title}, from transaction to handler` : row.title;
      const latencies = rounds.flatMap((round) => round.latencies);
      for (const share of [0.5, 0.99])
        add(`${title}, p${share * 100}, ms`, (round) => quantile(round.latencies, share), quantile(latencies, share));
    } else add(`${row.title}, ${RATE_UNIT}`, ({ rate }) => rate);
    if (row.name !== 'send') return;
    add('100 senders, CPU µs per message', ({ cpu }) => cpuOf(cpu));
    outcome.figures['100 senders, peak memory of the consumer, MB'] = megabytes.consumer ?? NaN;
  }

  return withSessions(sessions, async () => {
    for (const entry of entries) await attempt(entry, warmUp);
    for (let round = 0; round < plan.rounds; round += 1)
      for (const entry of round % 2 === 0 ? entries : entries.toReversed()) await attempt(entry, runRound);
    for (const entry of entries) await attempt(entry, summarize);
  });
}
