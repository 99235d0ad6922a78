import { Command } from 'commander';
import { URL_OPTION } from './web-command.ts';

export const balance = new Command('balance')
  .description('checks that every row of every source is accounted for')
  .option(...URL_OPTION)
  .addHelpText(
    'after',
    '\nExit code: 0 if every row is accounted for, 1 if not, 2 while messages are still in progress, 3 if the web process does not answer.',
  )
  .action(async ({ url }: { url?: string }) => {
    const [{ askBalance }, { settingsFor }, { plain }] = await Promise.all([
      import('./api-client/balance.ts'),
      import('./api-client/terminal.ts'),
      import('./api-client/text.ts'),
    ]);
    const { code, text } = await askBalance(settingsFor(url), url);
    process.stdout.write(`${text.split('\n').map(plain).join('\n')}\n`);
    process.exitCode = code;
  });
