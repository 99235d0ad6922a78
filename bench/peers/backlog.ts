/** Measures how a consumer works off the jobs that were sent while it was stopped. */
import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, listOf, say } from '../figures.ts';
import { cpuBetween } from '../machine.ts';
import { type MessageRow, type Plan, sizeOf } from './plan.ts';
import { createSession, type Servers, type Session, withSessions } from './session.ts';
import type { Outcome } from './table.ts';

/** A job may start ahead of this many more urgent ones, because the batches that a consumer holds have no strict order. */
const MAX_OVERTAKEN = 5_000;

export function measureBacklog(servers: Servers, row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const count = sizeOf(row, plan);

  async function fill(session: Session): Promise<void> {
    // The first start has created the tables and loaded the modules, including those that are imported on demand.
    await session.stopConsumer();
    await session.expect(count);
    await session.send(count);
    // Otherwise, autovacuum would do this before the turn of one contender, and during that of another.
    await queryOnce(session.databaseUrl, 'vacuum analyze');
    say(`${row.name}, ${session.outcome.contender}: ${inWords(count)} jobs are waiting`);
  }

  async function drain(session: Session): Promise<void> {
    const { outcome } = session;
    const before = await session.readCpu();
    const [{ startedAt, readyAt }, { firstAt, endedAt, overtaken }] = await Promise.all([
      session.restartConsumer(),
      session.finish(),
    ]);
    const { cpu } = cpuBetween(before, await session.readCpu(), count);
    const megabytes = await session.readPeakMegabytes();
    const times = { started: readyAt - startedAt, 'first job': firstAt - startedAt, done: endedAt - startedAt };
    const order = `a job started ahead of ${inWords(overtaken)} more urgent ones`;
    outcome.details = `ms: ${listOf(times)}; at worst, ${order}; CPU µs per job: ${listOf(cpu)}; peak MB: ${listOf(megabytes)}`;
    say(`${row.name}, ${outcome.contender}: ${outcome.details}`);
    if (overtaken > MAX_OVERTAKEN) throw new Error(`The priorities were not obeyed: ${order}`);
    outcome.figures = {
      [`${row.title}, until the first of ${inWords(count)} jobs starts, ms`]: times['first job'],
      [`${row.title}, until all are done, s`]: times.done / 1_000,
      'backlog, peak memory of the consumer, MB': megabytes.consumer ?? NaN,
    };
    // Vacuuming the finished jobs would slow down the next contender.
    await session.stop();
  }

  const sessions = row.contenders.map((contender) => createSession(servers, contender, row));
  return withSessions(sessions, async () => {
    await Promise.all(sessions.map((session) => session.attempt(() => fill(session))));
    // Dropping a database forces a checkpoint, so the first contender gets one, too.
    await servers.postgres.client.query('checkpoint');
    for (const session of sessions) await session.attempt(() => drain(session));
  });
}
