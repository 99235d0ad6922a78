import { Command } from 'commander';
import { asksWeb, EXIT_CODES, inTerminal, type WebOptions } from './web-command.ts';

export const status = asksWeb(
  new Command('status')
    .description('shows whether anything is wrong: backlog, lag, lanes, dead letters by cause, and the balance')
    .option('--kind <name>', 'leaves out the other kinds, and compares its last 24 hours with the day before'),
)
  .addHelpText('after', EXIT_CODES)
  .action((options: WebOptions & { kind?: string }) =>
    inTerminal(options, async (terminal) => (await import('./desk/status.ts')).showStatus(terminal, options)),
  );
