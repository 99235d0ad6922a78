/** Situations that chance would rarely produce. Every run arranges them among its random messages. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { LONGER_THAN_A_LEASE } from './faults.ts';
import { OFFLINE } from './mirror.ts';
import type { Series } from './plan.ts';
import { allow, readRuns } from './reports.ts';
import type { Senders } from './senders.ts';
import type { Stage } from './stage.ts';
import { MAX_STALL } from './verdict.ts';

const until = <T>(check: () => T | Promise<T>) => eventually(check, MAX_STALL, 250);
const insertRows = ({ pools }: Stage, tenant: string, count: number) =>
  pools.source.query('insert into items (tenant, name) select $1::text, $1 || n from generate_series(1, $2) n', [
    tenant,
    count,
  ]);
const startsOf = ({ reports }: Stage, tenant: string) =>
  readRuns(reports).flatMap(({ group, name }) => (group === tenant ? [name] : []));

/** Changes rows faster than the limit of their lane lets them run. Each of them still has to get its turn. */
export async function keepChangingRows(stage: Stage): Promise<void> {
  const count = 30;
  await insertRows(stage, 'busy', count);
  for (let starts: string[] = []; new Set(starts).size < count; starts = startsOf(stage, 'busy')) {
    expect(starts.length, `starts while ${count - new Set(starts).size} changing rows had none`).toBeLessThan(
      4 * count,
    );
    await stage.pools.source.query(`update items set revision = default where tenant = 'busy'`);
    await until(() => expect(startsOf(stage, 'busy').length, 'starts of changing rows').toBeGreaterThan(starts.length));
  }
}

/** Deletes rows of a tenant whose service is unavailable. That has to hold its group, and no other tenant. */
export async function deleteRowsOfOfflineTenant(stage: Stage): Promise<void> {
  const untilHeldFor = (service: string) =>
    until(async () => {
      const { groups } = await stage.desk<{ groups: object[] }>('GET', '/v0/held-groups');
      expect(groups, 'the held groups').toContainEqual(expect.objectContaining({ group: OFFLINE, service }));
    });
  await insertRows(stage, OFFLINE, 3);
  await untilHeldFor('indexing');
  await stage.pools.source.query('delete from items where tenant = $1', [OFFLINE]);
  await untilHeldFor('deleting');
  await insertRows(stage, 'online', 5);
  await until(() => expect(new Set(startsOf(stage, 'online')).size, 'rows of another tenant that have run').toBe(5));
  allow(stage.reports, OFFLINE);
}

/** Kills the destination while handlers hold leases, and starts it after these have expired. That must not count as a crash of the handlers. */
export async function outlastLeases(stage: Stage, senders: Senders, series: readonly Series[]): Promise<void> {
  const { reports, destination, pools, processes } = stage;
  const names = series.map(({ messages }) => messages[0]?.name ?? '');
  const runs = () => readRuns(reports).filter(({ name }) => names.includes(name));
  await Promise.all(series.map(senders.sendSeries));
  await until(() =>
    expect(new Set(runs().map(({ name }) => name)), 'started before the outage').toEqual(new Set(names)),
  );
  await destination.restart('kill', () => {
    for (const name of names) allow(reports, name);
    return sleep(LONGER_THAN_A_LEASE);
  });
  await until(async () => {
    const { rows } = await pools.destination.query(
      'select unnest($1::text[]) as name except select name from effects',
      [names],
    );
    expect(rows, 'without an effect after the outage').toEqual([]);
  });
  // The quarantine runs its messages in a process of its own.
  expect(
    runs().filter((run) => !processes.some(({ pid }) => pid === run.pid)),
    'quarantined by the outage',
  ).toEqual([]);
}
