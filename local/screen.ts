import { appendFileSync, existsSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters, styleText } from 'node:util';
import { installCommand } from '../config/package-manager.ts';
import { dataFolder, ROOT } from '../runtime/data-folder.ts';
import { canPrettify, createPrettifier } from '../runtime/logger.ts';
import { createProgress } from '../runtime/progress.ts';
import { commandLine } from './command-line.ts';
import { versionsOf, withoutRowValues } from './log-files.ts';
import { startProcess } from './services/process.ts';
import { type LauncherSettings, logFolder } from './settings.ts';
import { UserError } from './user-error.ts';

const COLORS = ['cyan', 'magenta', 'yellow', 'green', 'blue', 'gray'] as const;

/** The prefix of our info-level log lines. */
const INFO = '{"level":30,';

/** Matches warnings and errors in the logs of PostgreSQL, RabbitMQ, Redis, MongoDB and Docker. */
const ALARMING =
  /\b(WARNING|ERROR|FATAL|PANIC):|\[(warning|error|critical)\]|^\d+:\w .{20,30} # |"s":"[EF]"|^exited with code/;

/**
 * Matches harmless server warnings that we hide. They come from server startup, our probe for the delayed-message plugin, queues that no
 * consumer has declared yet, the permission probes of `doctor`, and the deliberately short lock timeout for `store` calls.
 */
const EXPECTED =
  /the database system is |x-delayed-message|probe for the delayed-message exchange|Channel error on connection|not_found: no (queue|exchange) |due to lock timeout|inequivalent arg .* received none|invalid arg 'x-priority'/;

/** Manages the launcher's output and copies all logs to files. Calls `onGone` if stdout is closed, for example by `| head`. */
export function createScreen({ folder, LOG_FORMAT }: LauncherSettings, onGone: () => void) {
  const output = process.stdout;
  const isTerminal = output.isTTY && process.env.TERM !== 'dumb';
  const isColored = isTerminal && !process.env.NO_COLOR;
  // Our processes log JSON and we pretty-print it here, so containers behave the same whether or not they were started from a terminal.
  const isPretty = isTerminal && LOG_FORMAT !== 'json';
  const prettify = isPretty ? createPrettifier() : (line: string) => [line];
  const logs = logFolder(folder);
  mkdirSync(logs, { recursive: true });
  for (const file of readdirSync(logs).map((name) => join(logs, name)))
    if (file.endsWith('.log') && statSync(file).size > 50_000_000) renameSync(file, `${file}.1`);

  let phase: 'starting' | 'ready' | 'stopping' = 'starting';
  /** Buffers the last 2,000 log lines from our processes until everything is ready. */
  let held: { text: string; isRoutine: boolean }[] | undefined = [];
  let hidesRoutine = false;
  output.on('error', onGone);
  const progress = createProgress(output);
  const { say } = progress;
  if (isPretty && !canPrettify())
    say(`The logs are JSON. To format them, run ${installCommand(ROOT, '--save-dev pino-pretty')}`);

  const showLog = ({ text, isRoutine }: { text: string; isRoutine: boolean }) => {
    if (!isRoutine || !hidesRoutine) say(text);
  };

  const waiting = new Map<string, string>();
  let began = Date.now();
  const seconds = () => ((Date.now() - began) / 1000).toFixed(1);
  // The timer keeps running after startup, because processes restart with --watch.
  const timer = setInterval(() => {
    const parts = [...waiting].map(([name, reason]) => (reason === '' ? name : `${name} (${reason})`));
    if (parts.length > 0) say(`  ${seconds()} s  waiting for ${parts.join(', ')}`);
  }, 5_000);
  const enter = (next: 'ready' | 'stopping', text: string) => {
    phase = next;
    if (next === 'stopping') clearInterval(timer);
    progress.clear();
    say(text);
  };

  const names = new Set<string>();
  const prefixOf = (name: string) => {
    const prefix = `${name.padEnd('attempt_log'.length)} |`;
    const color = COLORS[[...names.add(name)].indexOf(name) % COLORS.length] ?? 'gray';
    return isColored ? styleText(color, prefix, { validateStream: false }) : prefix;
  };
  const toFile = (name: string, line: string) => {
    try {
      appendFileSync(join(logs, `${name}.log`), `${stripVTControlCharacters(line)}\n`);
    } catch {
      // Ignore write errors. If a full disk crashed the launcher, its child processes would be orphaned.
    }
  };

  return {
    say,
    isTerminal,
    /** A progress line that stays below the log output. */
    progress,
    /** Hides info-level logs on a terminal, so that the URLs printed at startup do not scroll out of view. Log files are unaffected. */
    hideRoutine: (hides: boolean): void => {
      hidesRoutine = hides && isTerminal;
    },
    async until(name: string, ready: Promise<unknown>): Promise<void> {
      if (phase === 'ready' && waiting.size === 0) began = Date.now();
      waiting.set(name, '');
      await ready.catch((error: unknown) => {
        waiting.delete(name);
        throw error;
      });
      if (waiting.delete(name) && phase === 'starting') say(`  ${seconds()} s  ${name} is ready`);
    },
    waitsFor: (name: string, reason: string) => {
      if (waiting.has(name)) waiting.set(name, reason);
    },
    ours: (name: string) => (line: string) => {
      const { shown, kept } = versionsOf(line);
      const lines = prettify(shown);
      toFile(name, (kept === shown ? lines : prettify(kept)).join('\n'));
      for (const pretty of lines) {
        const entry = { text: `${prefixOf(name)} ${pretty}`, isRoutine: line.startsWith(INFO) };
        if (held === undefined) showLog(entry);
        else if (held.push(entry) > 2_000) held.shift();
      }
    },
    /** Returns a handler for a server's log lines. Prints only warnings and errors, and nothing during startup or shutdown. */
    server: (name: string) => (line: string) => {
      toFile(name, withoutRowValues(line));
      if (phase === 'ready' && ALARMING.test(line) && !EXPECTED.test(line)) say(`${prefixOf(name)} ${line}`);
    },
    ready(text: (seconds: string) => string): void {
      // The addresses come last, so that they stay in view. A terminal omits the routine lines, which would bury the warnings.
      held?.filter(({ isRoutine }) => !isRoutine || !isTerminal).forEach(showLog);
      held = undefined;
      enter('ready', text(seconds()));
    },
    stopping: (text: string) => enter('stopping', text.split('\n').flatMap(prettify).join('\n')),
  };
}
export type Screen = ReturnType<typeof createScreen>;

/** Tails all log files until Ctrl-C. Throws a `UserError` if there are none. */
export async function followLogs(env: NodeJS.ProcessEnv): Promise<void> {
  // Exit explicitly on a signal or a closed stdout. If a signal killed this process instead, the `tail` children would be orphaned.
  const end = () => process.exit(0);
  process.stdout.on('error', end);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, end);
  const folder = logFolder(dataFolder(env));
  const files = existsSync(folder) ? readdirSync(folder).filter((file) => file.endsWith('.log')) : [];
  if (files.length === 0)
    throw new UserError(
      `There are no logs yet. ${commandLine(env, 'start')} writes them; if you run Docker Compose yourself, use docker compose logs.`,
    );
  const names = files.map((file) => file.slice(0, -'.log'.length));
  const width = Math.max(...names.map((name) => name.length));
  const follow = (name: string) => {
    const onLine = (line: string, stream: string) =>
      stream === 'stdout' && process.stdout.write(`${name.padEnd(width)} | ${line}\n`);
    const args = ['-n', '20', '-F', join(folder, `${name}.log`)];
    return startProcess({ name: 'tail', file: 'tail', args, onLine }).exited;
  };
  await Promise.all(names.map(follow));
}
