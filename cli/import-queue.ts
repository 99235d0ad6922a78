import { Command, Option } from 'commander';
import type { ImportOptions, ImportPreview, ImportReport } from '../index.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { createProgress } from '../runtime/progress.ts';
import { openProject } from './project.ts';

type Flags = Omit<ImportOptions, 'queue'> & { urlVariable?: string; dryRun?: true };

const EXIT_INTERRUPTED = 130;
const MAX_CAUSES = 20;

export const importQueue = new Command('import-queue')
  .description('moves the messages of a RabbitMQ queue into a kind, as dead letters or to be processed')
  .argument('<queue>', 'name of the queue, such as billing.dlq')
  .requiredOption('--kind <name>', 'the kind in the config that gets the messages')
  .addOption(
    new Option('--as <state>', 'what the messages become: dead letters, or waiting messages that the handler runs')
      .choices(['dead', 'waiting'])
      .default('dead'),
  )
  .option('--url <url>', 'the broker and virtual host of the queue (default: those of the kind, or RABBITMQ_URL)')
  .addOption(new Option('--url-variable <name>', 'the environment variable that has this URL').conflicts('url'))
  .option('--source <name>', 'replaces the name of the queue in the balance')
  .option('--error-header <name>', 'the header in which the other program writes its error')
  .option('--dry-run', 'only counts the messages and their causes')
  .option('--read-quorum', 'lets a dry run read a quorum queue, although that counts toward its delivery limit')
  .addHelpText(
    'after',
    `
A message leaves the queue only after it is stored in the destination, so the command can be interrupted and repeated.
If the command is killed, up to 400 messages without a key can appear twice.
The exit code is 0 when it is done, 1 after an error, and ${EXIT_INTERRUPTED} if it was interrupted.`,
  )
  .action(async (queue: string, { urlVariable, dryRun, ...flags }: Flags) => {
    const { env, config } = await openProject();
    const url = urlVariable === undefined ? flags.url : env[urlVariable];
    if (urlVariable !== undefined && !url) throw new ConfigurationError(`The variable ${urlVariable} is not set`);
    const { importQueue: run, previewImport } = await import('../index.ts');
    const stop = new AbortController();
    // Handle each signal only once, so that a second Ctrl-C kills the process immediately.
    for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => stop.abort());
    const options = { ...flags, queue, url, signal: stop.signal };

    if (dryRun) {
      print(describePreview(await previewImport(env, config, options), options));
      if (stop.signal.aborted) process.exitCode = EXIT_INTERRUPTED;
      return;
    }
    const progress = createProgress();
    let taken = 0;
    const onProgress = (report: ImportReport) => {
      ({ taken } = report);
      const all = Math.max(taken, report.found);
      progress.show(`Moved ${taken} of ${all} messages`, taken / all);
    };
    const report = await run(env, config, { ...options, onProgress }).catch((error: unknown) => {
      progress.clear();
      if (taken > 0) process.stderr.write(`${taken} messages were moved. Run the command again to move the rest.\n`);
      throw error;
    });
    progress.clear();
    print(describeReport(report, options));
    if (stop.signal.aborted && report.taken < report.found) {
      print(['The import was interrupted. Run the command again to move the rest.']);
      process.exitCode = EXIT_INTERRUPTED;
    }
  });

/** Blanks control characters, because causes come from other programs and could contain terminal escape sequences. */
const print = (lines: readonly (string | false)[]): boolean =>
  process.stdout.write(lines.flatMap((line) => (line === false ? [] : `${line.replace(/\p{Cc}/gu, ' ')}\n`)).join(''));

const describeReport = (report: ImportReport, { queue, kind, as }: ImportOptions): (string | false)[] => [
  `Messages moved from ${queue} to kind ${kind}: ${report.taken}`,
  `  ${as === 'dead' ? 'new dead letters' : 'new messages'} of source ${report.source}: ${report.received}`,
  report.deadAgain > 0 && `  letters that were sent back and have died again: ${report.deadAgain}`,
  report.duplicates > 0 && `  duplicates of messages that the destination has: ${report.duplicates}`,
  report.ignored > 0 && `  ignored, because the kind has no handler for their type: ${report.ignored}`,
];

function describePreview(preview: ImportPreview, { queue, kind, as }: ImportOptions): (string | false)[] {
  const { found, read, undecodable, causes, hazards = [] } = preview;
  return [
    `Messages that would be moved from ${queue} to kind ${kind} as ${as}: ${found}`,
    found > 0 && read === 0 && 'Their causes were not read.',
    read > 0 && (read < found ? `Causes of the first ${read}:` : 'Causes:'),
    ...causes
      .slice(0, MAX_CAUSES)
      .map(
        ({ count, cause, queue: diedIn }) => `${String(count).padStart(7)}  ${cause}  (queue: ${diedIn ?? 'unknown'})`,
      ),
    causes.length > MAX_CAUSES && `         and ${causes.length - MAX_CAUSES} other causes`,
    undecodable > 0 && `Messages that cannot be decoded, and would be kept with their bytes: ${undecodable}`,
    ...hazards.map((text) => `Note: ${text}.`),
  ];
}
