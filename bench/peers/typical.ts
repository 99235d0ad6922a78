/** Measures a backlog of jobs that wait for a service, with a limited number of slots. */
import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, say } from '../figures.ts';
import { medianBy, perSecond } from '../result.ts';
import { limitOf, type MessageRow, type Plan, sizeOf } from './plan.ts';
import { createSession, type Servers, type Session, withSessions } from './session.ts';
import { type Outcome, RATE_UNIT, SHARE_UNIT } from './table.ts';

export function measureTypical(servers: Servers, row: MessageRow, plan: Plan): Promise<Outcome[]> {
  const count = sizeOf(row, plan);
  const label = `${row.title}, ${RATE_UNIT}`;

  /** The clock starts at the first handler. */
  async function runRound(session: Session, isWarmUp: boolean): Promise<void> {
    const { outcome } = session;
    await session.stopConsumer();
    await session.expect(count);
    await session.send(count);
    await queryOnce(session.databaseUrl, 'vacuum analyze');
    const [, { firstAt, endedAt }] = await Promise.all([session.restartConsumer(), session.finish()]);
    if (isWarmUp) return;
    const rates = [...(outcome.rounds?.[label] ?? []), perSecond(count, endedAt - firstAt)];
    outcome.rounds = { [label]: rates };
    const median = medianBy(rates, Number) ?? NaN;
    outcome.figures = { [label]: median, [`${row.title}, ${SHARE_UNIT}`]: (100 * median) / limitOf(row) };
    outcome.details = `${inWords(count)} jobs at ${rates.map((rate) => inWords(rate)).join(', ')} per second`;
    say(`${row.name}, ${outcome.contender}: ${outcome.details}`);
  }

  const sessions = row.contenders.map((contender) => createSession(servers, contender, row));
  return withSessions(sessions, async () => {
    for (let round = 0; round <= plan.rounds; round += 1)
      for (const session of round % 2 === 0 ? sessions : sessions.toReversed())
        await session.attempt(() => runRound(session, round === 0));
  });
}
