// What all commands that ask the web process share. It loads nothing else before a command runs, so that --help answers at once.
import type { Command } from 'commander';
import type { Terminal, WebOptions } from './desk/terminal.ts';

export type { WebOptions };

/** The same as `EXIT.failed`. A script must not take a mistake in its command for a finding. */
const FAILED = 3;

export const URL_OPTION = [
  '--url <url>',
  'URL of the web process (default: the setting WEB_URL, or the one that runs on this machine)',
] as const;

/** Makes a mistake in the arguments of a command end with the exit code of a refusal. */
export const refusingMistakes = (command: Command): Command =>
  command.exitOverride(({ exitCode }) => process.exit(exitCode && FAILED));

/** Adds the options `--url` and `--json`. */
export const asksWeb = (command: Command): Command =>
  refusingMistakes(command)
    .option(...URL_OPTION)
    .option('--json', 'prints only JSON');

/** Runs the action of a command, which resolves with its exit code. It needs no config. */
export async function inTerminal(options: WebOptions, action: (terminal: Terminal) => Promise<number>): Promise<void> {
  const { runInTerminal } = await import('./desk/terminal.ts');
  process.exitCode = await runInTerminal(options, action);
}
