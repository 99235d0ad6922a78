import { Command, Option } from 'commander';
import { addValue, asksWeb, EXIT_CODES, inTerminal, type WebOptions } from './web-command.ts';

export const status = asksWeb(
  new Command('status')
    .description('shows whether anything is wrong: the problems, the numbers of each kind, and dead letters by cause')
    .option('--kind <name>', 'shows only this kind, and compares its last 24 hours with the day before')
    .addOption(
      new Option(
        '--queue <name>',
        "shows only this queue of another program, or those that match a pattern such as 'billing.*'. It can be repeated",
      )
        .argParser(addValue)
        .conflicts('kind'),
    ),
)
  .addHelpText('after', EXIT_CODES)
  .action((options: WebOptions & { kind?: string; queue?: string[] }) =>
    inTerminal(options, async (terminal) => (await import('./api-client/status.ts')).showStatus(terminal, options)),
  );
