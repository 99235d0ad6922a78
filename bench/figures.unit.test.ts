import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { withPerformance, withResults, withSummary } from './documents.ts';
import {
  aligned,
  chartOf,
  keepResult,
  latestRun,
  readLatest,
  sectionOf,
  shortfallsOf,
  type TableResult,
  verifyLatest,
} from './figures.ts';
import { cpuBetween, metricValue } from './machine.ts';
import type { BenchResult, ScenarioResult } from './result.ts';
import { sharesOf } from './system.ts';

const EMPTY = '<!-- figures -->\n\n<!-- /figures -->';
const surroundings = {
  ...{ date: '2026-01-02T03:04:05.000Z', commit: 'abc1234', cores: 2, cpu: 'A & B', memoryGigabytes: 8 },
  ...{ system: 'linux', node: '24.0.0', loadBefore: 0.25 },
};
const row = (scenario: string, more: object = {}): ScenarioResult => ({
  ...{ scenario, what: `what ${scenario} is`, round: 1, orders: 1_000, ordersPerSecond: 9_000, seconds: 1 },
  ...more,
});
const run = (rabbitmq: string, ...scenarios: ScenarioResult[]): BenchResult => ({
  ...{ kind: 'full', size: 1_000, surroundings: { ...surroundings, rabbitmq, postgres: '18.0' } },
  ...{ scenarios, rounds: scenarios, failures: [] },
});
const late = (p99: number) => ({ lateness: { p50: 12, p99, highest: 999, retries: 10 } });
const tenths = (last: number, megabytes = 160) =>
  Array.from({ length: 10 }, (_, index) => ({
    ordersPerSecond: index === 9 ? last : 5_000,
    megabytes: index === 9 ? megabytes : 150,
  }));
const peers: TableResult = {
  ...{ name: 'peers', of: '2,000 orders', surroundings, head: ['', 'orders/s', 'attempts/s'] },
  rows: [
    ['ours', 9_000, 4_000.06],
    ['BullMQ', 8_000, 5_000],
  ],
};

describe('the documents', () => {
  it('contain the latest figures from bench/results; update them with npm run bench-figures', () => {
    verifyLatest();
    const read = (file: string) => readFileSync(file, 'utf8');
    expect(read('README.md')).toBe(withSummary(read('README.md')));
    expect(read('docs/performance.md')).toBe(withPerformance(read('docs/performance.md')));
    const document = read('bench/README.md');
    expect(document).toBe(withResults(document));
    expect(read('bench/benchmarks.svg')).toBe(chartOf(latestRun()));
  });

  it('name each machine once, and do not repeat the rows of docs/performance.md', () => {
    const feed: TableResult = { ...peers, name: 'feed', rows: [['frames', 1, 2]] };
    const copies = {
      ...peers,
      rows: [
        ['first copy of 200,000 rows, s', 1, 2],
        ['another row', 3, 4],
      ],
    };
    const text = withResults(EMPTY, [copies, run('4.3.6', row('flow')), feed]);
    expect(text.match(/Measured on/g)).toHaveLength(2);
    expect(text).toMatch(/other tools[^]*\| another row \|[^]*\| frames \|[^]*PostgreSQL 18.0[^]*\| flow \|/);
    expect(text).not.toContain('first copy');
  });

  it('cannot be updated without a marker for the figures, without a comparison, or if that lacks a row', () => {
    expect(() => withResults('# nothing')).toThrow(RangeError);
    expect(() => withSummary(EMPTY, [run('4.3.6')])).toThrow('no latest-peers.json');
    expect(() => withSummary(EMPTY, [peers])).toThrow('has no row');
  });

  it('size a database for the times that init writes', () => {
    expect(readFileSync('cli/init/job.ts', 'utf8')).toMatch(/keep: \{ stored: '30d', .*data: '7d', result: '7d' \}/);
  });
});

describe('the section about a run', () => {
  it('describes the machine, each scenario with its figures, and failures', () => {
    const flow = row('flow', { ratio: 0.5, cpu: { consumer: 20.04, rabbitmq: 30 } });
    const failures = [{ scenario: 'expiry', round: 1, message: 'it stood still\nlast lines' }];
    const text = sectionOf({ ...run('4.3.6', flow, row('lateness_ttl_500', late(34))), failures });
    expect(text).toContain('From source rows to stored orders, RabbitMQ 4.3.6');
    expect(text).toContain('2026-01-02, commit abc1234, initial load 0.3');
    expect(text).toContain(
      '| scenario |  | orders | orders/s | share of ceiling | retry lateness p50 | retry lateness p99 |',
    );
    expect(text).toContain('| flow | what flow is | 1,000 | 9,000 | 50% |  |  |');
    expect(text).toContain('| lateness_ttl_500 | what lateness_ttl_500 is | 1,000 | 9,000 |  | 12 ms | 34 ms |');
    expect(text).toContain(
      '| CPU µs per order | all | consumer | rabbitmq |\n| --- | --- | --- | --- |\n| flow | 50 | 20.0 | 30.0 |',
    );
    expect(text).toMatch(/\* FAILED expiry: it stood still$/);
  });

  it('shows each tenth of a long run', () => {
    expect(sectionOf(run('4.3.6', row('flow', { tenths: tenths(4_900) })))).toContain(
      '| 5,000, 150 MB | 4,900, 160 MB |',
    );
  });

  it('is a table for results of make bench WHAT=pages and make bench WHAT=peers', () => {
    expect(sectionOf(peers)).toContain('2,000 orders.\n\nMeasured on 2 cores (A & B)');
    expect(sectionOf(peers)).toContain('|  | orders/s | attempts/s |\n| --- | --- | --- |\n| ours | 9,000 | 4,000.1 |');
  });

  it('has aligned columns in a terminal', () => {
    expect(aligned('a | b\n\n| name | n |\n| --- | --- |\n| a | 1,000 |\n| long name |  |\n\nend')).toBe(
      'a | b\n\nname        n\n---         ---\na           1,000\nlong name\n\nend',
    );
  });
});

describe('the goals', () => {
  it('are not mentioned if they are reached', () => {
    const rows = [
      ...[row('ceiling', { ordersPerSecond: 10 }), row('flow_10000', { ordersPerSecond: 3_000 })],
      row('flow', { ordersPerSecond: 8_000, ratio: 0.25, consumerPeakMegabytes: 200 }),
      ...[row('lateness_ttl_500', late(400)), row('lateness_ttl_1000', late(250))],
      row('flow_1000000', { tenths: tenths(4_600) }),
      ...[row('handler_5ms_1', { ordersPerSecond: 1_000 }), row('handler_5ms_2', { ordersPerSecond: 1_001 })],
    ];
    expect(shortfallsOf(rows)).toEqual([]);
  });

  it.each([
    ['flow', { ordersPerSecond: 7_999 }, '7,999/s; wanted: 8,000 orders/s.'],
    ['flow', { ratio: 0.24 }, '24%; wanted: 25% of the ceiling'],
    ['backlog', { consumerPeakMegabytes: 201 }, 'a consumer of 201 MB; wanted: at most 200 MB.'],
    ['lateness_ttl_1000', late(251), 'p99 251 ms; wanted: at most 250 ms.'],
    ['backlog_500000', { tenths: tenths(4_400) }, '4400 orders/s in its last tenth, 5000 in its first; wanted'],
    ['flow_1000000', { tenths: tenths(5_000, 200) }, '200 MB in its last tenth, 150 MB in its third: does it leak?'],
  ])('are listed if they are missed: %s %o', (scenario, found, line) => {
    expect(shortfallsOf([row(scenario, found)])).toEqual([expect.stringContaining(`* ${scenario}: ${line}`)]);
  });

  it('require two consumers to be faster than one', () => {
    const rows = [row('handler_5ms_1', { ordersPerSecond: 1_000 }), row('handler_5ms_2', { ordersPerSecond: 1_000 })];
    expect(shortfallsOf(rows)).toHaveLength(1);
  });
});

it('the latest results are read in document order, without quick and custom runs', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'order-ingestion-results-'));
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  try {
    for (const name of ['latest-soak', 'latest-4.3-soak', 'latest', 'latest-4.3', 'latest-4.2', 'latest-quick'])
      await keepResult(run(name), { name, isLatest: true, folder });
    await keepResult(run('custom'), { name: 'latest', isLatest: false, folder });
    await keepResult(peers, { name: 'latest-peers', isLatest: true, folder });
    const names = readLatest(folder).map((one) => ('name' in one ? one.name : one.surroundings.rabbitmq));
    expect(names).toEqual(['latest', 'latest-4.2', 'latest-4.3', 'latest-4.3-soak', 'latest-soak', 'peers']);
  } finally {
    output.mockRestore();
    rmSync(folder, { recursive: true });
  }
});

it('the chart has a bar for each figure', () => {
  const svg = chartOf(
    run('4.3.6', row('ceiling'), row('flow', { cpu: { consumer: 20 } }), row('lateness_ttl_500', late(34))),
  );
  expect(svg).toContain('9,000 messages/s');
  expect(svg).not.toMatch(/NaN|undefined|Infinity/);
});

it('a metric is summed over its labels, without other metrics that share its prefix', () => {
  const text = 'x_total{outcome="dead"} 2\nx_total{outcome="succeeded"} 3.5\nx_total_more 9\n# HELP x_total 7\ny 4';
  expect(metricValue(text, 'x_total')).toBe(5.5);
  expect(metricValue(text, 'x_total', 'outcome="dead"')).toBe(2);
  expect(metricValue(text, 'y')).toBe(4);
  expect(metricValue(text, 'missing')).toBe(0);
});

it('CPU is reported per order, and that of other programs as a share of the machine', () => {
  const before = { processes: { consumer: 1_000 }, machine: { busy: 0, capacity: 0 } };
  const after = { processes: { consumer: 3_000, late: 500 }, machine: { busy: 4_500, capacity: 10_000 } };
  expect(cpuBetween(before, after, 100)).toEqual({ cpu: { consumer: 20, late: 5 }, foreignCpu: 0.2 });
  expect(cpuBetween(undefined, after, 100)).toEqual({});
});

it('an odd number of rows is divided among the sources without losing one', () => {
  expect(sharesOf(1_001, 0.7)).toEqual([
    { positive_inserts: 351, negative_inserts: 150 },
    { positive_inserts: 350, negative_inserts: 150 },
  ]);
});
