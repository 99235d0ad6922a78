/** Puts the latest results into the README, docs/performance.md and bench/README.md. */
import {
  between,
  captionOf,
  figuresOf,
  inWords,
  machineOf,
  paragraphs,
  readLatest,
  type TableResult,
  tableOf,
  tableOfResult,
} from './figures.ts';
import { LABELS } from './dead-letters/labels.ts';
import { CONTENDERS, type Contender, limitOf, ROWS } from './peers/plan.ts';
import type { BenchResult } from './result.ts';

type Results = readonly (BenchResult | TableResult)[];

function resultOf(results: Results, name: TableResult['name']): TableResult {
  const found = results.filter((result) => 'name' in result).find((result) => result.name === name);
  if (!found) throw new RangeError(`bench/results has no latest-${name}.json: see bench/README.md for its command`);
  return found;
}

function cellOf({ name, head, rows }: TableResult, label: string, column: string): string | number {
  const cell = rows.find(([first]) => first === label)?.[head.indexOf(column)];
  if (cell === undefined) throw new RangeError(`latest-${name}.json has no row "${label}" with a column "${column}"`);
  return cell;
}

/** Some rows and columns of the comparison, by the labels that users see. */
interface Excerpt {
  columns: Record<string, Contender>;
  rows: Record<string, string>;
}

const rateOf = (row: { title: string }) => `${row.title}, messages/s`;
const LOW_LOAD = ROWS['send-in-latency'].title;
const LATENCY = `${LOW_LOAD}, from transaction to handler`;
const IN_POSTGRES = { 'pg-boss': 'pg-boss', 'Graphile Worker': 'graphile-worker' } as const;
const JOB_QUEUES = {
  'order-ingestion': 'no-broker',
  'with RabbitMQ': 'ours',
  ...IN_POSTGRES,
  'BullMQ on PostgreSQL': 'bullmq-postgres',
} as const;

type TypicalRow = (typeof ROWS)['typical-10'];
const typicalRateOf = (row: TypicalRow) => `${row.slots ?? NaN} slots, jobs/s (at most ${inWords(limitOf(row))})`;

/** docs/performance.md has a marker for each of these. */
const EXCERPTS: Record<string, Excerpt> = {
  typical: {
    columns: JOB_QUEUES,
    rows: Object.fromEntries([ROWS['typical-10'], ROWS['typical-100']].map((row) => [typicalRateOf(row), rateOf(row)])),
  },
  jobs: {
    columns: JOB_QUEUES,
    rows: {
      'one job per transaction, 20 senders, jobs/s': rateOf(ROWS['send-in']),
      'arrays of 1,000, jobs/s': rateOf(ROWS['send-in-arrays']),
      'an insert that commits with each job (`store`), jobs/s': rateOf(ROWS['store-transactional']),
      'low load: latency p50, ms': `${LATENCY}, p50, ms`,
      'low load: latency p99, ms': `${LATENCY}, p99, ms`,
      'low load: CPU ms per job': `${LOW_LOAD}, CPU ms per job`,
      'low load: transactions per job': `${LOW_LOAD}, transactions per job`,
      'idle: transactions/s': `${ROWS['idle-consumer'].title}, transactions/s`,
      'a backlog of 500,000 jobs: seconds': `${ROWS.backlog.title}, until all are done, s`,
      "that backlog: the consumer's memory, MB": 'backlog, peak memory of the consumer, MB',
      '500 jobs/s under a 10-minute-old snapshot: delay p50, ms': `${ROWS['old-snapshot'].title}, delay in minute 10, p50, ms`,
    },
  },
  messages: {
    columns: { 'order-ingestion': 'ours', BullMQ: 'bullmq', ...IN_POSTGRES, amqplib: 'amqplib' },
    rows: {
      '100 senders, messages/s': rateOf(ROWS.send),
      'one sender, messages/s': rateOf(ROWS.single),
      '`sendMany`, messages/s': rateOf(ROWS.bulk),
      'low load: latency p50, ms': `${ROWS.latency.title}, p50, ms`,
      'an insert per batch (`storeMany`), messages/s': rateOf(ROWS['store-many']),
      'from an existing queue to a table, messages/s': rateOf(ROWS.queue),
      '1,000 ordered groups, messages/s': rateOf(ROWS.ordered),
      'signed webhooks, messages/s': rateOf(ROWS.webhooks),
    },
  },
  copies: {
    columns: { 'order-ingestion': 'ours', Debezium: 'debezium', 'logical replication': 'native' },
    rows: {
      'first copy of 200,000 rows, s': 'first copy of 200,000 rows, s',
      '80,000 updates, s': 'copying 80,000 updates, s',
      'lag at 500 transactions/s, p50, ms': 'lag of a copy at 500 transactions/s, p50, ms',
      'memory without servers, MB': 'copying, peak memory without servers, MB',
      'throughput that writers lose, %': 'throughput that writers of a copied table lose, %',
    },
  },
};

const DEAD_LETTERS: Excerpt = {
  columns: { 'order-ingestion': 'ours', 'an amqplib loop': 'amqplib', 'a shovel': 'shovel' },
  rows: {
    'reading them into PostgreSQL, letters/s': rateOf({ title: LABELS.reading }),
    'sending them back, letters/s': rateOf({ title: LABELS.redrive }),
    ...Object.fromEntries([LABELS.small, LABELS.large, LABELS.memory].map((label) => [label, label])),
  },
};

/** The pages and commands that docs/performance.md shows. */
const ON_CALL = [
  ...['the ranking of queues', 'the page of the queue', 'the page of a group with two thirds of the letters'],
  ...['a search for one invoice', '`status`', '`dead-letters explain`'],
  ...['`dead-letters redrive --dry-run`, for that group', '`dead-letters export`, for all'],
];

const onCallOf = ({ head, rows }: TableResult, isShown: boolean) => ({
  head,
  rows: rows.filter(([label]) => ON_CALL.includes(String(label)) === isShown),
});

const excerptOf = (peers: TableResult, { columns, rows }: Excerpt): string =>
  tableOfResult({
    head: ['', ...Object.keys(columns)],
    rows: Object.entries(rows).map(([label, row]) => [
      label,
      ...Object.values(columns).map((contender) => cellOf(peers, row, CONTENDERS[contender])),
    ]),
  });

const IN_README: [label: string, row: string][] = [
  [`jobs that wait 20 ms, ${typicalRateOf(ROWS['typical-100'])}`, rateOf(ROWS['typical-100'])],
  ['one job per transaction, jobs/s', rateOf(ROWS['send-in'])],
  ['latency p50, ms', `${LATENCY}, p50, ms`],
  ['arrays of 1,000, jobs/s', rateOf(ROWS['send-in-arrays'])],
  ['writing with the job (`store`), jobs/s', rateOf(ROWS['store-transactional'])],
];

/** The figures of the desk come from two benchmarks, and each row names the number of letters. */
function deskSummaryOf(results: Results): string {
  const [moving, explaining] = [resultOf(results, 'dead-letters'), resultOf(results, 'explaining')];
  const lettersOf = ({ of }: TableResult) => of.split(' ')[0] ?? '';
  const ours = (label: string) => cellOf(moving, label, CONTENDERS.ours);
  const seconds = (label: string) => Number(cellOf(explaining, label, 'JSON')) / 1_000;
  return tableOfResult({
    head: ['the desk', 'order-ingestion'],
    rows: [
      [`reading ${lettersOf(moving)} dead letters, letters/s`, ours(rateOf({ title: LABELS.reading }))],
      ['sending them back, letters/s', ours(rateOf({ title: LABELS.redrive }))],
      [`explaining ${lettersOf(explaining)} dead letters, s`, seconds('`explain`, ms')],
      ['finding one of them by a field, s', seconds('`--where` for one invoice, ms')],
      [LABELS.small, ours(LABELS.small)],
    ],
  });
}

export function withSummary(readme: string, results: Results = readLatest()): string {
  const peers = resultOf(results, 'peers');
  const rows = IN_README.map(([label, row]) => [
    label,
    // The README has no room to explain the bold figures.
    ...(['no-broker', ...Object.values(IN_POSTGRES)] as const).map(
      (contender) => String(cellOf(peers, row, CONTENDERS[contender])).replaceAll('*', '') || 'n/a',
    ),
  ]);
  return between('figures', readme, [
    `Measured on ${peers.surroundings.cores} cores, which also ran the servers:`,
    deskSummaryOf(results),
    tableOf(['jobs', 'order-ingestion', ...Object.keys(IN_POSTGRES)], rows),
  ]);
}

const KEPT_BYTES = 'bytes per message';
const keptBytes = (results: Results, kept: string) => Number(cellOf(resultOf(results, 'keeping'), kept, KEPT_BYTES));

/** The size of a stored job comes only from `keeping`, which measures it without compacting the tables first. */
function sizesOf(results: Results): string {
  const cost = (state: string, store = 'destination') => cellOf(resultOf(results, 'costs'), state, store);
  return tableOfResult({
    head: ['in PostgreSQL', 'bytes'],
    rows: [
      ['a job that has succeeded', keptBytes(results, 'nothing')],
      ['the same, with a kept result of 120 bytes', keptBytes(results, 'result')],
      ['the same, with kept data of 120 bytes', keptBytes(results, 'data')],
      ['the same, with both', keptBytes(results, 'both')],
      ['a scheduled job of 250 bytes', cost('scheduled')],
      ['a dead letter of 250 bytes, after five attempts', cost('dead after five attempts')],
      ['a record in the attempt log', cost('stored', 'attempt log in PostgreSQL')],
      ['our entry for a copied row, however often it changes', cost('stored, as a row of a copy')],
    ],
  });
}

/** The days are those of the `keep` in cli/init/job.ts. */
function exampleOf(results: Results): string {
  const gigabytes = (days: number, bytes: number) => Math.round((100 * days * 86_400 * bytes) / 1e9);
  const row = keptBytes(results, 'nothing');
  const [rows, kept] = [gigabytes(30, row), gigabytes(7, keptBytes(results, 'both') - row)];
  return `At a steady 100 jobs per second, that makes ${inWords(rows)} GB of rows and ${inWords(kept)} GB of data and results, or **${inWords(rows + kept)} GB**.`;
}

const FACTORS = ['factor (range)', 'factor'];

const factorsOf = (triggers: TableResult): string =>
  tableOfResult({
    head: ['per row', 'times the CPU (range)', 'times the WAL'],
    rows: triggers.rows.map(([label = '']) => [label, ...FACTORS.map((of) => cellOf(triggers, String(label), of))]),
  });

export function withPerformance(document: string, results: Results = readLatest()): string {
  const [peers, desk] = [resultOf(results, 'peers'), resultOf(results, 'dead-letters')];
  const blocks = {
    machine: `Measured on ${machineOf(peers.surroundings)},\n${peers.of}.`,
    ...Object.fromEntries(Object.entries(EXCERPTS).map(([mark, excerpt]) => [mark, excerptOf(peers, excerpt)])),
    'dead letters': paragraphs(
      `Measured with ${desk.of}, on ${machineOf(desk.surroundings)}.`,
      excerptOf(desk, DEAD_LETTERS),
    ),
    'on call': tableOfResult(onCallOf(resultOf(results, 'on-call'), true)),
    sizes: sizesOf(results),
    example: exampleOf(results),
    triggers: factorsOf(resultOf(results, 'triggers')),
  };
  return Object.entries(blocks).reduce((text, [mark, block]) => between(mark, text, [block]), document);
}

/** What docs/performance.md leaves out of a result that it shows. Returns undefined for the other results. */
function restOf(result: TableResult): Pick<TableResult, 'head' | 'rows'> | undefined {
  const { name, head, rows } = result;
  const notIn = (excerpts: Excerpt[], some = rows) => {
    const shown = excerpts.flatMap((excerpt) => Object.values(excerpt.rows));
    return { head, rows: some.filter(([label]) => !shown.includes(String(label))) };
  };
  if (name === 'dead-letters') return notIn([DEAD_LETTERS]);
  if (name === 'on-call') return onCallOf(result, false);
  // Dead letters have their own benchmark, which supersedes their rows in the stored comparison.
  if (name === 'peers')
    return notIn(
      Object.values(EXCERPTS),
      rows.filter(([label]) => !String(label).includes('dead letters')),
    );
  const without = (...columns: string[]) => ({
    head,
    rows: rows
      .map((row) => row.map((cell, index) => (columns.includes(head[index] ?? '') ? '' : cell)))
      .filter((row) => row.slice(1).some((cell) => cell !== '')),
  });
  if (name === 'triggers') return without(...FACTORS);
  if (name === 'keeping') return without(KEPT_BYTES);
  return name === 'costs' ? without('destination', 'attempt log in PostgreSQL') : undefined;
}

function entryOf(result: BenchResult | TableResult): string {
  const rest = 'name' in result ? restOf(result) : undefined;
  if (!rest) return paragraphs(captionOf(result), figuresOf(result));
  const pointer = '[Performance](../docs/performance.md) has the other figures.';
  return paragraphs(`${captionOf(result)} ${pointer}`, tableOfResult(rest));
}

/** Lists all results by machine, without the figures that docs/performance.md shows. */
export function withResults(document: string, results: Results = readLatest()): string {
  const machines = [...new Set(results.map(({ surroundings }) => machineOf(surroundings)))];
  const parts = machines.flatMap((machine, index) => [
    `### Setup ${index + 1}`,
    `Measured on ${machine}.`,
    ...results.filter(({ surroundings }) => machineOf(surroundings) === machine).map(entryOf),
  ]);
  return between('figures', document, parts);
}
