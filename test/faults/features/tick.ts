/** The kinds with schedules. `tick` runs every second, with a short timeout and a short retention. */
import { setTimeout as sleep } from 'node:timers/promises';
import { defineKind, Type } from 'order-ingestion';
import { KEEP } from './kinds.ts';
import { numberOf, reporting } from './reports.ts';

export const TICK_TIMEOUT = 2_000;
/** Milliseconds that the runs take in turn. One lasts beyond the next time, and one ignores its timeout. */
const TAKES = [0, 1_300, 0, 3 * TICK_TIMEOUT, 0, 0];

export const tick = defineKind({
  name: 'tick',
  data: Type.Object({}),
  title: () => 'tick',
  schedule: { cron: '* * * * * *' },
  timeout: `${TICK_TIMEOUT}ms`,
  retries: { attempts: 1 },
  keep: KEEP,
  handle(_, { scheduledAt, messageId }) {
    const name = String(scheduledAt?.toISOString());
    const takes = TAKES[numberOf(name) % TAKES.length];
    return reporting({ name, lane: 'tick', group: '', messageId }, () => sleep(takes, takes));
  },
  store: (takes, { client, scheduledAt }) =>
    client.query('insert into ticks values ($1, $2)', [scheduledAt?.toISOString(), takes]),
});

/** The kind of the schedules from transactions. Some runs last beyond the next time. */
export const beat = defineKind({
  name: 'beat',
  data: Type.Object({ key: Type.String(), version: Type.Integer() }),
  title: () => 'beat',
  keep: KEEP,
  handle({ key, version }, { scheduledAt, messageId }) {
    const name = `${key} ${version} ${scheduledAt?.toISOString()}`;
    return reporting({ name, lane: 'beat', group: key, messageId }, () => sleep(version % 3 === 0 ? 2_500 : 0, name));
  },
  store: (name, { client }) => client.query('insert into beats values ($1)', [name]),
});
