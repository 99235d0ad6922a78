/** Counts the database transactions of an idle system, or of each job at a fixed rate. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MessageRow, Plan } from './plan.ts';
import { createSession, type Servers, type Session, withSessions } from './session.ts';
import type { Outcome } from './table.ts';

export function measureCounts(servers: Servers, row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const { rate, title } = row;

  /** Resolves with the transactions per job, or per second if the row sends nothing. */
  async function count(session: Session, seconds: number): Promise<number> {
    const jobs = rate && Math.ceil(rate * seconds);
    const read = () => session.countTransactions({ withSender: jobs !== undefined });
    if (jobs) await session.expect(jobs);
    const before = await read();
    await Promise.all([sleep(seconds * 1_000), jobs && session.send(jobs)]);
    const transactions = (await read()) - before;
    // This polls the database, so it comes after the count.
    if (jobs) await session.finish();
    return transactions / (jobs ?? seconds);
  }

  async function measure(session: Session): Promise<void> {
    // The work that follows a start does not count.
    await count(session, plan.seconds * 5);
    // By default this is a minute, which is the interval of much periodic work.
    const value = await count(session, plan.seconds * 30);
    session.outcome.figures[`${title}, ${rate ? 'transactions per job' : 'transactions/s'}`] = value;
  }

  const sessions = row.contenders.map((contender) => createSession(servers, contender, row));
  return withSessions(sessions, () => Promise.all(sessions.map((session) => session.attempt(() => measure(session)))));
}
