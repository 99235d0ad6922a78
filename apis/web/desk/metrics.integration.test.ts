import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { createOwnershipReader } from '../../../desk/teams/ownership.ts';
import { configureTeams, NO_TEAMS } from '../../../messages/teams.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { openGuard } from '../dead-letters/letters.fixture.ts';
import { kinds, logger, useQueueLetters } from './letters.fixture.ts';
import { exportQueues, nextSeries } from './metrics.ts';

const { pool, addLetters } = useQueueLetters();

/** Returns a function that scrapes the gauges. It maps `vhost queue team` to the dead letters, the retrying ones, and the age in whole hours. */
function startScraping(teams = NO_TEAMS) {
  const registry = new Registry();
  const guard = { ...openGuard, readOwnership: createOwnershipReader(pool(), kinds, teams) };
  exportQueues({ registry, kinds, deskPool: pool(), logger, guard });
  return async () => {
    const found: Record<string, number[]> = {};
    for (const { name, values } of await registry.getMetricsAsJSON())
      for (const { labels, value } of values)
        (found[`${labels.vhost} ${labels.queue} ${labels.team ?? ''}`.trim()] ??= []).push(
          name.endsWith('seconds') ? Math.floor(value / 3_600) : value,
        );
    return found;
  };
}

test('queues of the same name are counted by virtual host, under the names that RabbitMQ has for them', async () => {
  await addLetters('billing', { count: 2, secondsAgo: 7_300 });
  await addLetters('billing');
  await addLetters('billing', { state: 'stored' });
  await addLetters('billing@staging', { secondsAgo: 3_700 });
  await addLetters('billing@staging', { count: 4, state: 'waiting' });
  await addLetters('mail@eu', { count: 5, state: 'waiting' });
  expect(await startScraping()()).toEqual({
    '/ billing': [3, 0, 2],
    'staging billing': [1, 4, 1],
    '/ mail@eu': [0, 5, 0],
  });
});

test('a queue has a series for each team that owns it, or one without a team', async () => {
  await addLetters('billing');
  await addLetters('billing@staging', { count: 2 });
  await addLetters('mail', { count: 3 });
  const teams = configureTeams({ billing: { queues: ['billing'] }, qa: { queues: ['*@staging'] } });
  expect(await startScraping(teams)()).toEqual({
    '/ billing billing': [1, 0, 0],
    'staging billing billing': [2, 0, 0],
    'staging billing qa': [2, 0, 0],
    '/ mail': [3, 0, 0],
  });
});

test('a queue whose letters were all discarded reads 0', async () => {
  const scrape = startScraping();
  await addLetters('billing', { secondsAgo: 7_300 });
  expect(await scrape()).toEqual({ '/ billing': [1, 0, 2] });
  await pool().query(`update ingestion.messages set state = 'discarded'`);
  await eventually(async () => expect(await scrape()).toEqual({ '/ billing': [0, 0, 0] }));
});

test("an operator's redrive does not count as a retry", async () => {
  await addLetters('billing', { count: 2, state: 'waiting' });
  await pool().query('update ingestion.messages set operation = gen_random_uuid()');
  await addLetters('billing', { state: 'waiting' });
  expect(await startScraping()()).toEqual({ '/ billing': [0, 1, 0] });
});

const seriesOf = (queue: string, dead: number) => ({
  labels: { vhost: '/', queue },
  dead,
  retrying: 0,
  known: 0,
  firstDiedAt: 0,
  seenAt: 0,
});

test('the series of a queue end after a day without letters', () => {
  const lengthAfter = (hours: number) => nextSeries([seriesOf('billing', 1)], [], hours * 3_600_000).length;
  expect([23, 25].map(lengthAfter)).toEqual([1, 0]);
});

test('the smallest of very many queues share one series', () => {
  const found = Array.from({ length: 5_003 }, (_, n) => seriesOf(`queue-${n}`, n + 1));
  const series = nextSeries([], found, 0);
  expect(series).toHaveLength(5_001);
  expect(series.find(({ labels }) => labels.queue === '(other)')?.dead).toBe(1 + 2 + 3);
});
