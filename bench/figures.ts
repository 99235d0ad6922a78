import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { inColumns } from '../runtime/columns.ts';
import { checksumOf, verifyChecksum } from './checksum.ts';
import { type Surroundings, sum } from './machine.ts';
import { type BenchResult, type ScenarioResult, whyNotSteady } from './result.ts';

export const say = (line: string): void => void process.stdout.write(`${line}\n`);

export const inWords = (value: number, maximumFractionDigits = 0): string =>
  value.toLocaleString('en-US', { maximumFractionDigits });

export const listOf = (values: Record<string, number> = {}): string =>
  Object.entries(values)
    .map(([name, value]) => `${name} ${inWords(value)}`)
    .join(', ') || 'none';

export const tableOf = (heads: readonly string[], rows: readonly (readonly string[])[]): string =>
  [heads, heads.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');

/** Markdown for a terminal: the columns of each table are aligned. */
export const aligned = (markdown: string): string =>
  markdown.replaceAll(/(?:^\|.*\|$\n?)+/gm, (table) => {
    const lines = table.trim().split('\n');
    const rows = lines.map((line) => line.slice(2, -2).split(' | '));
    return `${inColumns(rows, false).join('\n')}\n`;
  });

/** Replaces what a document has between `<!-- mark -->` and `<!-- /mark -->`. Throws a `RangeError` without these comments. */
export function between(mark: string, document: string, parts: readonly string[]): string {
  const [opening, closing] = [`<!-- ${mark} -->`, `<!-- /${mark} -->`];
  const begin = document.indexOf(opening);
  const end = document.indexOf(closing);
  if (begin < 0 || end < begin) throw new RangeError(`the document has no ${opening} ... ${closing}`);
  return [document.slice(0, begin + opening.length), ...parts, document.slice(end)].join('\n\n');
}

/** The result of a benchmark that writes one table, such as `make bench WHAT=peers`. */
export interface TableResult {
  name: keyof typeof TABLES;
  /** The conditions: how many rows, clients or attempts per second. */
  of: string;
  surroundings: Surroundings;
  head: string[];
  /** A row with a single cell is a heading, which starts another table. */
  rows: (string | number)[][];
}

/** The titles of these results, in document order. */
const TABLES = {
  peers: 'Compared with other tools',
  'dead-letters': "Another program's dead letters",
  correcting: 'Correcting dead letters',
  'on-call': 'The pages and commands of the desk',
  explaining: 'Explaining and filtering dead letters',
  'virtual-hosts': 'One desk for many virtual hosts',
  teams: 'One desk for many teams',
  groups: 'Fairness, shared limits, scheduled messages and backlogs',
  triggers: 'Bulk writes to an attached table',
  keeping: 'Keeping data and results',
  lookups: 'Looking up jobs',
  costs: 'What a message costs in each store',
  growth: 'A growing destination',
  'page-at-rest': 'Storefront page, idle system',
  'desk-page': 'Dead-letter desk page, idle system',
  page: 'Storefront page under load',
  feed: 'Live feed',
  'storefront-reading': 'Storefront API response times',
  'desk-reading': 'Dead-letter desk API response times',
  desk: 'Redriving a group of dead letters',
} as const;

const TITLES = {
  full: 'From source rows to stored orders',
  quick: 'From source rows to stored orders, small sizes',
  scale: 'Many orders, long queues and slow handlers',
  soak: 'Steady load for 20 minutes',
};

type Column = [head: string, cell: (row: ScenarioResult) => string | undefined];

const inUnit = (value: number | undefined, unit = '') => (value === undefined ? undefined : `${inWords(value)}${unit}`);

const COLUMNS: Column[] = [
  ['', ({ what }) => what],
  ['orders', ({ orders }) => inWords(orders)],
  ['orders/s', ({ ordersPerSecond }) => inWords(ordersPerSecond)],
  ['share of ceiling', ({ ratio }) => inUnit(ratio && ratio * 100, '%')],
  ['attempts/s logged', ({ attemptsPerSecond }) => inUnit(attemptsPerSecond)],
  ['published/s', ({ publishedPerSecond }) => inUnit(publishedPerSecond)],
  ['retry lateness p50', ({ lateness }) => inUnit(lateness?.p50, ' ms')],
  ['retry lateness p99', ({ lateness }) => inUnit(lateness?.p99, ' ms')],
  ['consumer peak memory', ({ consumerPeakMegabytes }) => inUnit(consumerPeakMegabytes, ' MB')],
  ['CPU used by other programs', ({ foreignCpu }) => inUnit(foreignCpu && foreignCpu * 100, '%')],
];

/** In the order in which a message passes through them. Other processes follow. */
const PROCESSES = 'system_1 system_2 consumer rabbitmq db1 db2 endput attempt_log redis'.split(' ');

const cpuColumns = (scenarios: readonly ScenarioResult[]): Column[] => [
  ['all', ({ cpu }) => cpu && inWords(sum(Object.values(cpu)))],
  ...[...new Set([...PROCESSES, ...scenarios.flatMap(({ cpu }) => Object.keys(cpu ?? {}))])].map((name): Column => [
    name,
    ({ cpu }) => cpu?.[name]?.toFixed(1),
  ]),
];

const TENTHS = Array.from({ length: 10 }, (_, index): Column => [
  String(index + 1),
  ({ tenths }) => {
    const { ordersPerSecond, megabytes } = tenths?.[index] ?? {};
    return [inUnit(ordersPerSecond), inUnit(megabytes, ' MB')].filter(Boolean).join(', ') || undefined;
  },
]);

/** A table of scenarios without the rows and columns that would be empty. */
function tableOfScenarios(title: string, columns: readonly Column[], scenarios: readonly ScenarioResult[]): string {
  const isThere = (column: Column, row: ScenarioResult) => column[1](row) !== undefined;
  const rows = scenarios.filter((row) => columns.some((column) => isThere(column, row)));
  const used = columns.filter((column) => rows.some((row) => isThere(column, row)));
  const cells = rows.map((row) => [row.scenario, ...used.map(([, cell]) => cell(row) ?? '')]);
  return rows.length === 0 ? '' : tableOf([title, ...used.map(([head]) => head)], cells);
}

/** Lists the performance goals that were missed. The goals apply to two cores. */
export function shortfallsOf(scenarios: readonly ScenarioResult[]): string[] {
  const one = scenarios.find(({ scenario }) => /^handler_.*_1$/.test(scenario))?.ordersPerSecond ?? 0;
  return scenarios.flatMap(({ scenario, ordersPerSecond: rate, ratio = 1, ...row }) => {
    const is = (pattern: RegExp) => pattern.test(scenario);
    const late = row.lateness?.p99 ?? 0;
    const peak = row.consumerPeakMegabytes ?? 0;
    const why = is(/^(flow_1000000|backlog_500000|soak_.*)$/) && whyNotSteady(row.tenths);
    const missed = [
      is(/^flow$/) && rate < 8_000 && `${inWords(rate)}/s; wanted: 8,000 orders/s`,
      is(/^flow$/) && ratio < 0.25 && `${inWords(ratio * 100)}%; wanted: 25% of the ceiling`,
      peak > 200 && `a consumer of ${inWords(peak)} MB; wanted: at most 200 MB`,
      is(/^lateness_.*_1000$/) && late > 250 && `p99 ${inWords(late)} ms; wanted: at most 250 ms`,
      why && `${why}; wanted: neither slower nor larger`,
      is(/^handler_.*_2$/) && rate <= one && `${inWords(rate)}/s; wanted: more than ${inWords(one)}/s, which one has`,
    ];
    return missed.flatMap((text) => (text ? [`* ${scenario}: ${text}.`] : []));
  });
}

export const machineOf = (at: Surroundings & { rabbitmq?: string; postgres?: string }): string =>
  [
    `${at.cores} cores (${at.cpu}) with ${at.memoryGigabytes} GB of memory, shared by all processes and servers: Node ${at.node}`,
    ...(at.rabbitmq === undefined ? [] : [`RabbitMQ ${at.rabbitmq}`]),
    ...(at.postgres === undefined ? [] : [`PostgreSQL ${at.postgres}`]),
  ].join(', ');

const runOf = ({ date, commit, loadBefore }: Surroundings): string =>
  [date.slice(0, 10), commit && `commit ${commit}`, `initial load ${loadBefore.toFixed(1)}`].filter(Boolean).join(', ');

const titleOf = (result: BenchResult | TableResult): string =>
  'name' in result ? TABLES[result.name] : `${TITLES[result.kind]}, RabbitMQ ${result.surroundings.rabbitmq}`;

export const paragraphs = (...parts: string[]): string => parts.filter((part) => part !== '').join('\n\n');

/** Leaves out the columns and tables that would be empty. */
export function tableOfResult({ head, rows }: Pick<TableResult, 'head' | 'rows'>): string {
  const tables: Pick<TableResult, 'head' | 'rows'>[] = [{ head, rows: [] }];
  for (const row of rows)
    if (row.length === 1) tables.push({ head: head.with(0, String(row[0])), rows: [] });
    else tables.at(-1)?.rows.push(row);
  const texts = tables.map(({ head, rows }) => {
    const isUsed = (_: unknown, column: number) => rows.some((row) => row[column] !== '');
    const cells = rows.map((row) =>
      row.filter(isUsed).map((cell) => (typeof cell === 'number' ? inWords(cell, 1) : cell)),
    );
    return rows.length === 0 ? '' : tableOf(head.filter(isUsed), cells);
  });
  return paragraphs(...texts);
}

/** The main table of a result, followed by its notes, missed goals and failures. */
export function figuresOf(result: BenchResult | TableResult): string {
  if ('name' in result) return tableOfResult(result);
  const { scenarios, failures } = result;
  const notes = scenarios.flatMap(({ scenario, note }) => (note === undefined ? [] : [`* ${scenario}: ${note}.`]));
  // The other lines are the log of a process, which was printed when it failed.
  const failed = failures.map(({ scenario, message }) => `* FAILED ${scenario}: ${message.split('\n', 1).join('')}`);
  const remarks = [...notes, ...shortfallsOf(scenarios), ...failed];
  return paragraphs(tableOfScenarios('scenario', COLUMNS, scenarios), remarks.join('\n'));
}

export const captionOf = (result: BenchResult | TableResult): string =>
  `**${titleOf(result)}** (${runOf(result.surroundings)})${'name' in result ? `: ${result.of}.` : ''}`;

/** A result with all its details, as a benchmark prints it. */
export function sectionOf(result: BenchResult | TableResult): string {
  const scenarios = 'name' in result ? [] : result.scenarios;
  return paragraphs(
    captionOf(result),
    `Measured on ${machineOf(result.surroundings)}.`,
    tableOfScenarios('CPU µs per order', cpuColumns(scenarios), scenarios),
    tableOfScenarios('orders/s and consumer memory in each tenth of the run', TENTHS, scenarios),
    figuresOf(result),
  );
}

export const RESULTS = join(import.meta.dirname, 'results');

/** Writes a result as JSON with a checksum, and resolves with its path. If `isLatest`, it replaces the latest result with the same name. */
export async function writeResult(
  result: BenchResult | TableResult,
  { name, isLatest, folder = RESULTS }: { name: string; isLatest: boolean; folder?: string },
): Promise<string> {
  await mkdir(folder, { recursive: true });
  const file = `${name}${isLatest ? '' : '-custom'}.json`;
  const path = join(folder, file);
  // The measurements are not more precise than this.
  const rounded = (_: string, value: unknown) => (typeof value === 'number' ? Math.round(value * 1e3) / 1e3 : value);
  const content = JSON.parse(JSON.stringify(result, rounded)) as object;
  await writeFile(path, `${JSON.stringify({ checksum: checksumOf(file, content), ...content }, null, 2)}\n`);
  return path;
}

/** Writes a result and prints it. */
export async function keepResult(...[result, options]: Parameters<typeof writeResult>): Promise<void> {
  const path = await writeResult(result, options);
  say(`\n${aligned(sectionOf(result))}\nwritten: ${relative(process.cwd(), path)}`);
}

/** The files of the latest results: full runs, starting with this machine's broker, then tables. */
function latestFiles(folder: string): string[] {
  const tables = Object.keys(TABLES).map((name) => `latest-${name}.json`);
  const runs = readdirSync(folder).flatMap((name) => /^(latest(-[\d.]+)?(-scale|-soak)?)\.json$/.exec(name)?.[1] ?? []);
  const inOrder = runs.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })).map((name) => `${name}.json`);
  return [...inOrder, ...tables.filter((name) => existsSync(join(folder, name)))];
}

export const readLatest = (folder = RESULTS): (BenchResult | TableResult)[] =>
  latestFiles(folder).map((file) => JSON.parse(readFileSync(join(folder, file), 'utf8')) as BenchResult | TableResult);

/** Throws if one of the latest results was changed after its benchmark wrote it. */
export function verifyLatest(folder = RESULTS): void {
  for (const file of latestFiles(folder)) verifyChecksum(file, readFileSync(join(folder, file), 'utf8'));
}

/** The latest full run, preferably with this machine's broker. Throws a `RangeError` if there is none. */
export function latestRun(results: readonly (BenchResult | TableResult)[] = readLatest()): BenchResult {
  const found = results.find((result) => 'kind' in result && result.kind === 'full');
  if (found === undefined || 'name' in found)
    throw new RangeError('there is no full run yet: start one with make bench');
  return found;
}

type Bar = [label: string, value: number, unit: string];

/** An SVG bar chart of a run's rates per second. */
export function chartOf({ surroundings: at, scenarios }: BenchResult): string {
  const rates = scenarios.flatMap(({ scenario, ordersPerSecond, attemptsPerSecond = 0, lateness }): Bar[] => {
    if (lateness !== undefined) return [];
    const orders: Bar = [scenario, ordersPerSecond, scenario === 'ceiling' ? 'messages/s' : 'orders/s'];
    return attemptsPerSecond > ordersPerSecond * 1.1 ? [orders, ['', attemptsPerSecond, 'attempts/s']] : [orders];
  });
  const scale = 520 / Math.max(...rates.map(([, value]) => value));
  const bars = rates.map(([label, value, unit]) => {
    const width = Math.round(value * scale);
    const rectangle = `<rect x="180" y="-12" width="${width}" height="15" fill="#2563eb"/>`;
    return `<text x="172" text-anchor="end">${label}</text>${rectangle}<text x="${width + 186}">${inWords(value)} ${unit}</text>`;
  });
  const lines = [
    '<text x="16" font-size="16" font-weight="600">Orders per second, from source row to stored order</text>',
    `<text x="16">${at.date.slice(0, 10)} · ${at.cores} cores · RabbitMQ ${at.rabbitmq} · PostgreSQL ${at.postgres} · Node ${at.node}</text>`,
    '',
    ...bars,
  ];
  const height = lines.length * 23 + 23;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="960" height="${height}" viewBox="0 0 960 ${height}" font-family="system-ui, sans-serif" font-size="12" fill="#374151" role="img">`,
    '<rect width="100%" height="100%" fill="#ffffff"/>',
    ...lines.map((line, index) => `<g transform="translate(0 ${index * 23 + 28})">${line}</g>`),
    '</svg>\n',
  ].join('\n');
}
