import { Command } from 'commander';
import type { VerifyOptions, VerifyReport } from '../apis/verify/command.ts';
import { type Difference, differencesIn, summaryOf } from '../tables/verify/result.ts';
import { createProgress } from '../runtime/progress.ts';
import { reasonOf } from '../runtime/errors.ts';
import { openProject } from './project.ts';

/** Maximum number of differences printed per table in text mode. */
const MAX_LISTED = 100;
/** The exit code for an inconclusive comparison. */
const EXIT_UNKNOWN = 2;

export const verify = new Command('verify')
  .description('compares the rows of source tables with the destination')
  .argument('[tables...]', 'names of tables, such as public.invoices, or of sources (default: all tables)')
  .option('--repair', 'publishes the rows that differ again, and waits until they are processed')
  .option('--json', 'prints every difference and the results as JSON')
  .addHelpText(
    'after',
    '\nThe application can go on writing. Rows whose change is in flight are left out.\n' +
      'The command needs the config, RABBITMQ_URL and DESTINATION_DATABASE_URL. It reads a source database directly if the config has\n' +
      'its URL, and otherwise through SOURCE_API_URLS. It stops waiting for rows in flight if their lane makes no progress for 20 seconds.\n' +
      'If two copies share a table, it does not report rows that neither of them has published.\n' +
      'Exit code: 0 if the tables are equal, 1 if they differ, 2 if a table could not be compared.',
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode && EXIT_UNKNOWN))
  .action(async (tables: string[], { repair = false, json = false }: { repair?: boolean; json?: boolean }) => {
    const progress = createProgress();
    const print = (text: string) => {
      progress.clear();
      process.stdout.write(text);
    };
    const output = json ? jsonOutput(print) : textOutput(print, repair);
    try {
      const { env, config } = await openProject();
      const { runVerify } = await import('../apis/verify/command.ts');
      const report = await runVerify(env, config, {
        tables,
        repair,
        onDifference: output.add,
        onProgress: ({ label, rows, of, isRepairing }) => {
          const counts = `${rows.toLocaleString('en-US')} of about ${of.toLocaleString('en-US')} rows`;
          progress.show(`${isRepairing ? 'checking the repair of' : 'comparing'} ${label}: ${counts}`);
        },
      });
      output.end(report);
      process.exitCode = report.code;
    } catch (error) {
      if (json) output.end({ equal: false, code: EXIT_UNKNOWN, tables: [] });
      progress.clear();
      process.stderr.write(`The tables could not be compared: ${reasonOf(error)}\n`);
      process.exitCode = EXIT_UNKNOWN;
    }
  });

interface Output {
  add: NonNullable<VerifyOptions['onDifference']>;
  end: (report: VerifyReport) => void;
}

/** Streams the differences to keep memory usage bounded. */
function jsonOutput(print: (text: string) => void): Output {
  const opening = '{"differences": [';
  let isFirst = true;
  return {
    add(difference) {
      print(`${isFirst ? opening : ','}\n  ${JSON.stringify(difference)}`);
      isFirst = false;
    },
    end: ({ equal, tables }) =>
      print(`${isFirst ? opening : '\n'}],\n"tables": ${JSON.stringify(tables, undefined, 2)},\n"equal": ${equal}}\n`),
  };
}

function textOutput(print: (text: string) => void, repairs: boolean): Output {
  const counts = new Map<string, number>();
  return {
    add({ label: name, ...difference }) {
      const count = (counts.get(name) ?? 0) + 1;
      counts.set(name, count);
      if (count <= MAX_LISTED) print(`${name}: ${lineOf(difference)}\n`);
      if (count === MAX_LISTED + 1) print(`${name}: more rows differ. --json lists all of them\n`);
    },
    end(report) {
      const lines = report.tables.flatMap(({ label, after_repair: repaired, ...result }) => [
        `${label}: ${summaryOf(result)}`,
        ...(repaired ? [`  after the repair: ${summaryOf(repaired)}`] : []),
      ]);
      print(`${counts.size > 0 ? '\n' : ''}${lines.join('\n')}\n\n${verdictOf(report, repairs)}\n`);
    },
  };
}

function lineOf({ type, key, columns, is_dead: isDead }: Difference): string {
  const row = Object.entries(key).map(
    ([name, value]) => `${name} = ${/^[\w.-]+$/.test(value) ? value : JSON.stringify(value)}`,
  );
  const how = columns.length > 0 ? ` in ${columns.join(', ')}` : '';
  return `${type === 'different' ? `different${how}` : type}: ${row.join(', ')}${isDead ? ' (a dead letter)' : ''}`;
}

function verdictOf({ code, tables }: VerifyReport, repairs: boolean): string {
  const results = tables.map((table) => table.after_repair ?? table);
  if (code === EXIT_UNKNOWN) return 'UNKNOWN: not every table could be compared.';
  if (code === 0) {
    if (results.some(({ waited_for: reason }) => reason !== null))
      return 'No difference was found, but some changes have not arrived yet. Verify again once they have.';
    if (results.some(({ overruled }) => overruled > 0))
      return 'No difference was found, except in rows that an operator has edited or discarded.';
    return tables.some(({ after_repair: repaired }) => repaired) ? 'Repaired: the tables are equal.' : 'Equal.';
  }
  if (results.every((result) => result.dead === differencesIn(result)))
    return 'DIFFERENT: the desk shows why these rows are dead letters. Correct that, and redrive them.';
  if (!repairs) {
    const runsHandlers = results.some((result) => result.compared === 'versions' && differencesIn(result) > 0);
    const warning = runsHandlers
      ? '\nThat runs their handlers again. If a column was renamed or dropped, adapt the handler first.'
      : '';
    return `DIFFERENT. To repair these rows, run: order-ingestion verify --repair${warning}`;
  }
  if (results.some(({ problem }) => problem !== null))
    return 'DIFFERENT: the repair has not finished. It goes on once the cause is removed; verify again then.';
  return 'STILL DIFFERENT after the repair. Check whether a trigger or the type of a column changes these values in the destination.';
}
