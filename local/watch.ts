// Implements `order-ingestion start --watch`. Node caches imported modules, so after each change we load the config in a new child process.
import { readdir, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { forgetCompiled, listImports } from '../config/compile.ts';
import type { Config } from '../config/define.ts';
import { configPaths, findConfig } from '../config/toolchain.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { ROOT } from '../runtime/data-folder.ts';
import { reasonOf } from '../runtime/errors.ts';
import { refuseMistakes } from '../runtime/options.ts';
import type { Project } from './layout.ts';
import { startProgram } from './services/node-program.ts';
import { UserError } from './user-error.ts';

/** The JSON-serializable subset of the config that the launcher needs. */
export interface Description extends Pick<Project, 'sources' | 'programs'>, Pick<Config, 'settings'> {
  /** Paths to the kinds' schema files and migration folders. */
  sql: string[];
  broker: boolean | undefined;
}

function descriptionOf({ kinds, sources, programs, settings }: Config): Description {
  const urls = [...kinds.values()].flatMap(({ schema, migrations }) => [schema, migrations]);
  const described = Object.entries(sources).map(
    ([name, source]) => [name, { ...source, ...(source.attached && { attached: {} }) }] as const,
  );
  const sql = urls.flatMap((url) => (url === undefined ? [] : fileURLToPath(url)));
  return { sources: Object.fromEntries(described), programs, settings, sql, broker: kinds.broker };
}

/** Marks the output line that carries the config's JSON summary, to distinguish it from anything that the config file itself prints. */
const MARK = 'order-ingestion description: ';

/** The output of the hidden command `describe-config`. */
export function describeConfig(config: Config): string {
  refuseMistakes(config.warnings, (text) => new ConfigurationError(text));
  return `\n${MARK}${JSON.stringify(descriptionOf(config))}\n`;
}

/** Loads the current config in a child process. Rejects with a `UserError` if the config is invalid. */
async function readDescription(env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<Description> {
  let description: Description | undefined;
  const onLine = (line: string) => {
    if (line.startsWith(MARK)) description = JSON.parse(line.slice(MARK.length)) as Description;
  };
  const child = await startProgram({ name: 'config', main: 'describe-config', env, onLine, signal });
  const timer = setTimeout(() => void child.kill(), 60_000);
  const how = await child.exited;
  clearTimeout(timer);
  if (description) return description;
  throw new UserError(child.lastLines() || `The process that reads the config ${how}.`);
}

/** Maps each file to a fingerprint that changes when the file is modified or replaced. Folders are expanded to the SQL files they contain. */
async function stampsOf(paths: readonly string[]): Promise<Map<string, string>> {
  const listing = paths.map(async (path) => {
    const names = await readdir(path).catch(() => undefined);
    return names?.filter((name) => /^[^.].*\.sql$/.test(name)).map((name) => join(path, name)) ?? [path];
  });
  const stamping = (await Promise.all(listing)).flat().map(async (file) => {
    const found = await stat(file).catch(() => undefined);
    return found ? [[file, `${found.ino} ${found.size} ${found.mtimeMs}`] as const] : [];
  });
  return new Map((await Promise.all(stamping)).flat());
}

const changesBetween = (before: Map<string, string>, after: Map<string, string>): string[] =>
  [...new Set([...before.keys(), ...after.keys()])].filter((file) => before.get(file) !== after.get(file));

/** The polling interval, in milliseconds. Unlike file events, polling also works on network drives and mounted folders. */
const INTERVAL = 300;

interface Watch {
  /** The environment used to load the config. */
  env: NodeJS.ProcessEnv;
  say: (text: string) => void;
  stop: AbortSignal;
  /** Called after each change if the new config is valid. Errors from this callback are printed. */
  onChange: (description: Description) => Promise<void>;
}

/** Watches the config, the programs, their local imports and the kinds' SQL files. Resolves when `stop` is aborted. */
export async function watchProject(config: Config, { env, say, stop, onChange }: Watch): Promise<void> {
  let description = descriptionOf(config);
  const findSources = () => {
    const configs = new Set([configPaths(ROOT), findConfig(ROOT) ?? []].flat());
    return listImports([...configs, ...Object.values(description.programs).map(({ main }) => main)]);
  };
  let sources = await findSources();
  const readStamps = () => stampsOf([...sources.files, ...description.sql]);
  const pause = () => sleep(INTERVAL, true, { signal: stop }).catch(() => false);
  let known = await readStamps();
  while (await pause()) {
    // Keep rescanning while an import is unresolved, because the file may be about to be created.
    if (!sources.isComplete) sources = await findSources();
    const changed = changesBetween(known, await readStamps());
    // After detecting a change, pause once more so that the editor can finish saving.
    if (changed.length === 0 || !(await pause())) continue;
    say(`Changed: ${changed.map((file) => relative(ROOT, file)).join(', ')}`);
    sources = await findSources();
    known = await readStamps();
    try {
      description = await readDescription(env, stop);
      sources = await findSources();
      // Record size and mtime for new files only. Known files keep their old values, so that an edit during this restart triggers another one.
      known = new Map([...(await readStamps())].map(([file, stamp]) => [file, known.get(file) ?? stamp]));
      forgetCompiled();
      await onChange(description);
    } catch (error) {
      if (!stop.aborted) say(`${reasonOf(error)}\nThe processes keep running without this change.`);
    }
  }
}
