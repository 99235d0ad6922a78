/** An application that keeps looking up its jobs, through the view and through `outcome`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { outcome } from 'order-ingestion';
import type pg from 'pg';
import { onTestFinished } from 'vitest';
import { judgeOutcomes, type Shown } from '../checker/outcomes.ts';
import type { Violation } from '../checker/violation.ts';
import { despiteOutage } from '../outage.ts';
import type { Planned } from './planned.ts';
import { readRuns } from './reports.ts';
import type { Stage } from './stage.ts';

const INTERVAL = 2_000;
/** How many messages each look also reads with `outcome`. */
const SAMPLE = 20;
/** Time alone changes these states, even within a snapshot. */
const OPEN = ['scheduled', 'waiting', 'running', 'retrying'];

export function watchOutcomes({ pools, reports }: Stage, sent: readonly Planned[]) {
  const found: Violation[] = [];
  const states = new Set<string>();
  /** The state and the presence of a result with which `outcome` has last been compared. */
  const compared = new Map<string, string>();

  async function compare(client: pg.PoolClient, sample: number): Promise<void> {
    const view = await client.query<Shown & { id: string }>(
      `select id, split_part(title, ' ', 1) as name, state, error, result from ingestion.jobs`,
    );
    const { rows } = await client.query<[string, string]>({ text: 'select name, run from effects', rowMode: 'array' });
    const names = new Map(sent.map(({ id, name }) => [id, name]));
    const shown = view.rows.map((row) => ({ ...row, name: names.get(row.id) ?? row.name }));
    found.push(...judgeOutcomes({ sent, shown, effects: new Map(rows), runs: readRuns(reports) }));
    for (const { state } of shown) states.add(state);

    const markOf = ({ state, result }: Shown) => `${state} ${String(!result)}`;
    for (const row of shown
      .filter((one) => !OPEN.includes(one.state) && compared.get(one.id) !== markOf(one))
      .slice(0, sample)) {
      const { state, error, result = null } = await outcome(client, row.id);
      compared.set(row.id, markOf(row));
      if (!isDeepStrictEqual([state, error, result], [row.state, row.error, row.result]))
        found.push({
          kind: 'wrong_outcome',
          about: row.name,
          detail: `outcome says ${JSON.stringify([state, error, result])}`,
        });
    }
  }

  async function look(sample: number): Promise<void> {
    const client = await pools.destination.connect();
    try {
      await client.query('begin isolation level repeatable read read only');
      await compare(client, sample);
      await client.query('commit');
      client.release();
    } catch (error) {
      client.release(true);
      throw error;
    }
  }

  const stop = new AbortController();
  const watching = (async () => {
    while (!stop.signal.aborted) await Promise.all([look(SAMPLE).catch(() => undefined), sleep(INTERVAL)]);
  })();
  onTestFinished(() => {
    stop.abort();
    return watching;
  });
  return { found, states, lookAtAll: () => despiteOutage(() => look(Infinity)) };
}
