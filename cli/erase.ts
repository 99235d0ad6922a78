import { Command } from 'commander';
import type { EraseOptions } from './desk/erase.ts';
import { asksWeb, inTerminal, type WebOptions } from './web-command.ts';

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export const erase = asksWeb(
  new Command('erase')
    .description('removes the content of messages or of a source row from all our stores, and keeps the counts')
    .argument('[ids...]', 'message IDs')
    .option('--kind <name>', 'the kind of message, with --key or --group')
    .option('--table <name>', 'a source table, with --key. Erases the row for all of its kinds')
    .option('--source <name>', 'the source, if several have such a table')
    .option('--key <value>', 'the key of a message or a row. Repeat it for each column of a composite key', collect)
    .option('--group <key>', 'all messages of a group')
    .option('--reason <text>', 'required. The audit log keeps it forever, so it must not name a person')
    .option('--no-follow-ups', 'only names the follow-ups of the messages, instead of erasing them, too')
    .option('--dry-run', 'shows what would be erased, and changes nothing'),
)
  .addHelpText(
    'after',
    '\nWaiting and dead messages become discarded for good, except for changes of source rows. The command can be repeated.\n' +
      'Exit code: 0 if everything was erased, 1 if no such message exists, 2 if the erasure is not complete\n' +
      '(the output says why), 3 if the request failed.',
  )
  .action((ids: string[], options: WebOptions & EraseOptions) =>
    inTerminal(options, async (terminal) => (await import('./desk/erase.ts')).runErase(terminal, ids, options)),
  );
