// Provides commands with a web API client, and prints their results as text or JSON.
import { setTimeout as sleep } from 'node:timers/promises';
import { createWebClient, EXIT, type WebClient, WebError, webUrlIn } from './client.ts';
import { printEnvWarnings, readDotEnv, readProjectSettings } from '../../config/project-settings.ts';
import { refuseOtherSystem } from '../../config/refused-settings.ts';
import { resolvePrefixed } from '../../config/settings.ts';
import { pause } from '../../runtime/abort.ts';
import { readRunningSettings } from '../../runtime/data-folder.ts';
import { createProgress } from '../../runtime/progress.ts';
import { escapedJson, plain } from './text.ts';
import { isError } from '../../runtime/errors.ts';

export interface WebOptions {
  url?: string;
  json?: boolean;
}

/** In milliseconds. Waiting commands poll every `POLL_INTERVAL`, and give up if the web process is down for longer than `OUTAGE_TIMEOUT`. */
const POLL_INTERVAL = 500;
const OUTAGE_TIMEOUT = 5 * 60_000;

type Output = Pick<NodeJS.WriteStream, 'write'> & Partial<Pick<NodeJS.WriteStream, 'isTTY' | 'columns'>>;
export interface Streams {
  stdout: Output;
  stderr: Output;
}

/** Runs `action` and resolves with the exit code. On failure, prints just the message if the error has a `code`, or the stack trace otherwise. */
export async function runInTerminal(
  options: WebOptions,
  action: (terminal: Terminal) => Promise<number>,
): Promise<number> {
  // Exit quietly on EPIPE, because readers such as `head` close the pipe early.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit();
    process.stderr.write(`Writing the output failed: ${error.message}\n`);
    process.exit(EXIT.failed);
  });
  try {
    const terminal = createTerminal(createWebClient(settingsFor(options.url), options.url), options, process);
    return await action(terminal).finally(terminal.progress.clear);
  } catch (error) {
    const text = isError(error) ? ('code' in error ? error.message : error.stack) : undefined;
    process.stderr.write(linesOf((text ?? String(error)).split('\n')));
    return EXIT.failed;
  }
}

/** Loads the current project's settings, if any. Drops the local system's token if the command targets a different system. */
export function settingsFor(url: string | undefined): NodeJS.ProcessEnv {
  printEnvWarnings();
  // The INGESTION_URL of a system that runs on this machine must not hide the mistake.
  if (url === undefined) refuseOtherSystem({ ...readDotEnv().values, ...process.env });
  const env = resolvePrefixed({ ...readProjectSettings(process.env), ...process.env });
  const running = readRunningSettings(env);
  const isElsewhere = (url ?? webUrlIn(env)).replace(/\/+$/, '') !== running.INGESTION_URL;
  return isElsewhere && env.INGESTION_TOKEN === running.INGESTION_TOKEN ? { ...env, INGESTION_TOKEN: undefined } : env;
}

const linesOf = (lines: readonly string[]): string => lines.map((line) => `${plain(line)}\n`).join('');

export function createTerminal(web: WebClient, { json = false, url }: WebOptions, { stdout, stderr }: Streams) {
  const progress = createProgress(stderr);
  const note = (text: string): void => progress.say(linesOf(text.split('\n')).trimEnd());

  /** Retries a read-only request while the web process is unavailable, for example during a restart. */
  async function persist<Answer>(read: () => Promise<Answer>, stop?: AbortSignal): Promise<Answer> {
    let giveUpAt: number | undefined;
    for (;;) {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof WebError && error.isTemporary) || Date.now() > (giveUpAt ?? Infinity)) throw error;
        if (giveUpAt === undefined) note(`${error.message.split('\n')[0] ?? ''}\nTrying again for five minutes.`);
        giveUpAt ??= Date.now() + OUTAGE_TIMEOUT;
        await sleep(POLL_INTERVAL, undefined, { ...(stop && { signal: stop }) });
      }
    }
  }

  return {
    web,
    json,
    /** The line width in characters. Piped output is not wrapped unless COLUMNS is set. */
    width: (stdout.isTTY ? stdout.columns : Number(process.env.COLUMNS)) || Infinity,
    progress,
    /** Writes to stderr, which stays human-readable even with --json. */
    note,
    persist,
    /** Formats a suggested command that targets the same web process. */
    command: (words: string): string => `npx order-ingestion ${words}${url === undefined ? '' : ` --url ${web.url}`}`,
    /** Prints the API response as JSON if --json is set. Otherwise, prints the text lines with control characters stripped. */
    print: (answer: unknown, lines: () => readonly string[]): void => {
      progress.clear();
      stdout.write(json ? `${escapedJson(answer, 2)}\n` : linesOf(lines()));
    },
    /** Resolves once the data is flushed, so that a slow reader applies backpressure. */
    write: (data: string | Buffer): Promise<void> => {
      if (stdout.isTTY) progress.clear();
      // Only sanitize for a TTY. Files and pipes get the raw bytes.
      const safe = stdout.isTTY ? linesOf(data.toString().trimEnd().split('\n')) : data;
      return new Promise((resolve) => stdout.write(safe, () => resolve()));
    },
    /**
     * Polls `read` until `isOver` returns true, and resolves with the last response, if any. Ctrl-C or `timeout` (in milliseconds) stops
     * the polling, but not the work on the server. Prints `onInterrupt` on Ctrl-C, timeout or error.
     */
    watch: async <Answer>(
      read: () => Promise<Answer>,
      isOver: (answer: Answer) => boolean,
      onInterrupt: string,
      timeout?: number,
    ): Promise<Answer | undefined> => {
      const stop = new AbortController();
      const interrupt = () => stop.abort();
      const interrupted = new Promise<void>((resolve) => stop.signal.addEventListener('abort', () => resolve()));
      let last: Answer | undefined;
      const poll = async () => {
        for (;;) {
          const answer = await persist(read, stop.signal);
          stop.signal.throwIfAborted();
          last = answer;
          if (isOver(answer)) return true;
          await sleep(POLL_INTERVAL, undefined, { signal: stop.signal });
        }
      };
      process.once('SIGINT', interrupt);
      if (timeout !== undefined) void pause(timeout, stop.signal).then(interrupt);
      let hasEnded: unknown;
      try {
        hasEnded = await Promise.race([interrupted, poll()]);
        return last;
      } finally {
        process.off('SIGINT', interrupt);
        stop.abort();
        progress.clear();
        if (hasEnded !== true) note(onInterrupt);
      }
    },
  };
}
export type Terminal = ReturnType<typeof createTerminal>;
