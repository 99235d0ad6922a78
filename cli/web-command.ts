// Shared code for commands that call the web process. The client is loaded lazily to keep --help fast.
import { type Command, InvalidArgumentError, Option } from 'commander';
import { isDuration, parseDuration } from '../runtime/configuration.ts';
import type { Terminal, WebOptions } from './api-client/terminal.ts';

export type { WebOptions };

/** The exit code for usage errors (same as `EXIT.failed`). It differs from 1, which tells scripts that the system has a problem. */
const FAILED = 3;

export const URL_OPTION = [
  '--url <url>',
  'URL of the dashboard (default: the setting INGESTION_URL, or the one that runs on this machine)',
] as const;

/** Makes usage errors exit with `FAILED`. */
export const refusingMistakes = (command: Command): Command =>
  command.exitOverride(({ exitCode }) => process.exit(exitCode && FAILED));

export const asksWeb = (command: Command): Command =>
  refusingMistakes(command)
    .option(...URL_OPTION)
    .option('--json', 'prints only JSON to standard output');

/** Runs a command's action and exits with the resulting code. Does not need a config. */
export async function inTerminal(options: WebOptions, action: (terminal: Terminal) => Promise<number>): Promise<void> {
  const { runInTerminal } = await import('./api-client/terminal.ts');
  process.exitCode = await runInTerminal(options, action);
  // Flush and exit explicitly, because a request may still be pending after Ctrl-C.
  process.stdout.write('', () => process.exit());
}

/** Adds a subcommand that calls the web process. */
export const subcommand = (parent: Command, usage: string, description: string, isDefault = false): Command =>
  asksWeb(parent.command(usage, { isDefault }).description(description));

export const EXIT_CODES =
  '\nExit code: 0 on success, 1 if something is wrong, 2 if the work is still in progress, 3 if the web process\n' +
  'cannot be reached or the command is refused. To log in, set INGESTION_TOKEN to an API token.';

/** Rejects a filter option that is repeated or empty (often an unset shell variable), because it would select the wrong dead letters. */
export function readFilter(text: string, earlier: string | undefined): string {
  if (earlier !== undefined) throw new InvalidArgumentError('Give this option only once.');
  if (text.trim() === '') throw new InvalidArgumentError('It must not be empty.');
  return text;
}

export const addValue = (text: string, earlier: string[] = []): string[] => [...earlier, readFilter(text, undefined)];

export function readCount(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number of at least 1.');
}

/** Converts a duration such as `90s` or `7d` to milliseconds. */
export function readDuration(text: string): number {
  if (isDuration(text)) return parseDuration(text);
  throw new InvalidArgumentError('It must be a duration such as 30s, 15m, 1h or 7d.');
}

export interface ListOptions extends WebOptions {
  limit: number;
}
export const withLimit = (command: Command): Command =>
  command.option('--limit <count>', 'lists at most this many rows', readCount, 20);

export interface WaitOptions extends WebOptions {
  wait?: boolean;
  /** In milliseconds. */
  timeout?: number;
}
export const withWait = (command: Command): Command =>
  command
    .option('--wait', 'shows the progress until the operation has ended. Ctrl-C stops waiting, but not the operation')
    .addOption(
      new Option('--timeout <duration>', 'like --wait, but for at most this long, such as 10m')
        .argParser(readDuration)
        .implies({ wait: true }),
    );
