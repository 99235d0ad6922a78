import { Command } from 'commander';
import type { EraseOptions } from './api-client/erase.ts';
import { asksWeb, inTerminal, type WebOptions } from './web-command.ts';

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export const erase = asksWeb(
  new Command('erase')
    .description('removes the content of jobs or of a source row wherever we have stored it, and keeps the counts')
    .argument('[ids...]', 'IDs of jobs')
    .option('--kind <name>', 'the kind of the jobs, with --key or --group')
    .option('--table <name>', 'a source table, with --key. Erases the row for all of its kinds')
    .option('--source <name>', 'the source, if several have such a table')
    .option('--key <value>', 'the key of a job or a row. Repeat it for each column of a composite key', collect)
    .option('--group <key>', 'all jobs of this group')
    .option(
      '--reason <text>',
      'why you erase (required). The audit log keeps this text forever, so it must not name a person',
    )
    .option('--no-follow-ups', 'lists the follow-ups of the jobs, but does not erase them')
    .option('--dry-run', 'shows what would be erased, and changes nothing')
    .option('--preview <id>', 'erases only what this dry run has shown'),
)
  .addHelpText(
    'after',
    '\nWaiting jobs and dead letters become discarded for good, except for changes of source rows. The command can be repeated.\n' +
      'With --group, it scans all jobs. A search that takes more than a minute fails, and erases nothing.\n' +
      'Exit code: 0 if everything was erased, 1 if no such job exists, 2 if the erasure is not complete\n' +
      '(the output says why), 3 if the request failed.',
  )
  .action((ids: string[], options: WebOptions & EraseOptions) =>
    inTerminal(options, async (terminal) => (await import('./api-client/erase.ts')).runErase(terminal, ids, options)),
  );
