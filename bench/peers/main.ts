/** `make bench WHAT=peers`: compares this system with other tools. `plan.ts` has the rows and the options, and bench/README.md the rules. */
import { join } from 'node:path';
import { findOnPath } from '../../local/services/process.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { aligned, keepResult, RESULTS, say, type TableResult, tableOf, writeResult } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { withFolder } from '../system.ts';
import { measureBacklog } from './backlog.ts';
import { DEBEZIUM, downloadJars } from './copy/debezium.ts';
import { measureCopy, measureWriters } from './copy/jobs.ts';
import { measureCounts } from './counts.ts';
import { measureMessages } from './messages.ts';
import { measureOldSnapshot } from './old-snapshot.ts';
import manifest from './package.json' with { type: 'json' };
import { CONTENDERS, type Contender, HEADINGS, type MessageRow, type Plan, planOf } from './plan.ts';
import { openProgress } from './progress.ts';
import { startServers } from './session.ts';
import { withStage } from './stage.ts';
import { HEAD, linesOf, type Outcome } from './table.ts';
import { measureTypical } from './typical.ts';

const plan = await prepare().catch((error: unknown) => {
  process.stderr.write(`${reasonOf(error)}\n`);
  process.exit(2);
});
const FILE = 'latest-peers';
const measured = new Set<string>(plan.rows.flatMap(({ contenders }) => contenders));
const versions: Record<string, string> = {
  ...manifest.dependencies,
  'bullmq-postgres': manifest.dependencies.bullmq,
  debezium: DEBEZIUM,
};
const of = Object.entries(CONTENDERS)
  .flatMap(([name, title]) => (measured.has(name) && versions[name] ? `${title} ${versions[name]}` : []))
  .join(', ');
const progressFile = join(RESULTS, 'unfinished-peers.json');
const progress = await openProgress(await describeSurroundings(), plan.isFull ? progressFile : undefined);
const remaining = plan.rows.filter(({ name }) => !progress.hasSucceeded(name));
if (remaining.length < plan.rows.length) say(`Continuing an unfinished run. To start over, delete ${progressFile}.`);

const LONG_ROWS: Record<string, typeof measureMessages> = {
  backlog: measureBacklog,
  'old-snapshot': measureOldSnapshot,
};

await withFolder(async (folder) => {
  const messageRows = remaining.filter((row) => 'via' in row);
  if (messageRows.length > 0)
    await withStage(folder, async (stage) => {
      const servers = await startServers(stage);
      Object.assign(progress.surroundings, servers.versions);
      const measure = (row: MessageRow) => {
        const measureRow = row.isCounted
          ? measureCounts
          : row.slots
            ? measureTypical
            : (LONG_ROWS[row.name] ?? measureMessages);
        return measureRow(servers, row, plan).catch(failed(row.contenders));
      };
      // The rows that only count share their minute.
      const counted = messageRows.filter((row: MessageRow) => row.isCounted);
      const counts = await Promise.all(counted.map(async (row) => [row.name, await measure(row)] as const));
      for (const [name, outcomes] of counts) await report(name, outcomes);
      for (const row of messageRows) if (!counted.includes(row)) await report(row.name, await measure(row));
    });

  for (const { name, contenders } of remaining) {
    if (name === 'copy') {
      const outcomes: Outcome[] = [];
      for (const contender of contenders) {
        const copying = withStage(folder, async (stage) => [await measureCopy(stage, contender, plan)]);
        outcomes.push(...(await copying.catch(failed([contender]))));
      }
      await report(name, outcomes);
    } else if (name === 'writers') {
      const writing = withStage(folder, (stage) => measureWriters(stage, contenders, plan));
      await report(name, await writing.catch(failed(contenders)));
    }
  }
});
await keepResult(resultSoFar(), { name: FILE, isLatest: plan.isFull });
if (!plan.rows.every(({ name }) => progress.hasSucceeded(name))) process.exit(1);
await progress.remove();
process.exit(0);

/** Reads the options and checks the requirements, so that a missing program does not end a run halfway. */
async function prepare(): Promise<Plan> {
  const plan = planOf(process.argv.slice(2));
  const { node } = process.versions;
  if (process.platform !== 'linux') throw new Error('This benchmark needs Linux, because it reads /proc.');
  const needsNewNode = plan.rows.some(
    ({ contenders }) => contenders.includes('graphile-worker') || contenders.includes('pg-boss'),
  );
  if (needsNewNode && node.localeCompare('22.18', 'en', { numeric: true }) < 0)
    throw new Error(
      `Graphile Worker and pg-boss need Node 22.18 or newer, but this is ${node}. Switch to a newer Node, or leave them out with --only.`,
    );
  const hasDebezium = plan.rows.some(({ name, contenders }) => name === 'copy' && contenders.includes('debezium'));
  const hasWriters = plan.rows.some(({ name }) => name === 'writers');
  const missing = [...(hasDebezium ? ['java', 'mvn'] : []), ...(hasWriters ? ['pgbench'] : [])].find(
    (program) => !findOnPath(program),
  );
  if (missing) throw new Error(`${missing} is missing. Install it, or choose other rows with --rows.`);
  if (hasDebezium) await downloadJars();
  return plan;
}

function failed(contenders: Contender[]): (error: unknown) => Outcome[] {
  return (error) => contenders.map((contender) => ({ contender, figures: {}, error: reasonOf(error) }));
}

function resultSoFar(): TableResult & { details: Record<string, string | undefined> } {
  const rows: string[][] = [];
  const details: Record<string, string | undefined> = {};
  for (const { name } of plan.rows) {
    const outcomes = progress.rows[name];
    if (!outcomes) continue;
    const heading = HEADINGS[name];
    if (heading && plan.isFull) rows.push([heading]);
    rows.push(...linesOf(name, outcomes));
    for (const outcome of outcomes) details[`${name}, ${outcome.contender}`] = outcome.error ?? outcome.details;
  }
  return { name: 'peers', of, surroundings: progress.surroundings, head: HEAD, rows, details };
}

/** Prints a finished row, and saves the rows so far in case the run is interrupted. */
async function report(row: string, outcomes: Outcome[]): Promise<void> {
  await progress.add(row, outcomes);
  await writeResult(resultSoFar(), { name: FILE, isLatest: false });
  for (const { contender, error } of outcomes) if (error !== undefined) say(`FAILED ${row}, ${contender}: ${error}`);
  const head = HEAD.with(0, `${row}, after ${process.uptime().toFixed(0)} s`);
  say(`\n${aligned(tableOf(head, linesOf(row, outcomes)))}`);
}
