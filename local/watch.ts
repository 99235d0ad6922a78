// `order-ingestion start --watch`. A process cannot import a module twice, so a child process reads the config after each change.
import { readdir, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { forgetCompiled, listImports } from '../config/compile.ts';
import type { Config } from '../config/define.ts';
import { CONFIG_NAMES } from '../config/import-file.ts';
import { ROOT } from '../runtime/data-folder.ts';
import { reasonOf } from '../runtime/logger.ts';
import type { Project } from './layout.ts';
import { startProgram } from './services/node-program.ts';
import { UserError } from './user-error.ts';

/** The parts of a config that the launcher needs, in a form that can be passed as JSON. */
export interface Description extends Pick<Project, 'sources' | 'programs'>, Pick<Config, 'settings'> {
  /** The SQL files and folders of the kinds. */
  sql: string[];
}

function descriptionOf({ kinds, sources, programs, settings }: Config): Description {
  const urls = [...kinds.values()].flatMap(({ schema, migrations }) => [schema, migrations]);
  const described = Object.entries(sources).map(
    ([name, source]) => [name, { ...source, ...(source.attached && { attached: {} }) }] as const,
  );
  const sql = urls.flatMap((url) => (url === undefined ? [] : fileURLToPath(url)));
  return { sources: Object.fromEntries(described), programs, settings, sql };
}

/** Marks the output line that has the description, because the config may print other lines. */
const MARK = 'order-ingestion description: ';

/** The output of the hidden command `describe-config`. */
export const describeConfig = (config: Config): string => `\n${MARK}${JSON.stringify(descriptionOf(config))}\n`;

/** Reads the config as it is now. Rejects with a `UserError` that explains its mistake. */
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

/** Maps each file to a fingerprint that changes with it, even if an editor replaces the file. A folder stands for its SQL files. */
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

/** How often to check the files, in milliseconds. Unlike file events, polling also works on network drives and mounted folders. */
const INTERVAL = 300;

interface Watch {
  /** The environment in which the config is read. */
  env: NodeJS.ProcessEnv;
  say: (text: string) => void;
  stop: AbortSignal;
  /** Called with the config after each change, unless it is invalid. If it rejects, the error is shown. */
  onChange: (description: Description) => Promise<void>;
}

/** Watches the config, the programs, everything that they import from the project, and the SQL of the kinds. Resolves when `stop` is aborted. */
export async function watchProject(config: Config, { env, say, stop, onChange }: Watch): Promise<void> {
  let description = descriptionOf(config);
  const findSources = () =>
    listImports([...CONFIG_NAMES, ...Object.values(description.programs).map(({ main }) => main)]);
  let sources = await findSources();
  const readStamps = () => stampsOf([...sources.files, ...description.sql]);
  const pause = () => sleep(INTERVAL, true, { signal: stop }).catch(() => false);
  let known = await readStamps();
  while (await pause()) {
    // An import that cannot be resolved may be a file that is about to be created.
    if (!sources.isComplete) sources = await findSources();
    const changed = changesBetween(known, await readStamps());
    // The second pause lets an editor finish saving.
    if (changed.length === 0 || !(await pause())) continue;
    say(`Changed: ${changed.map((file) => relative(ROOT, file)).join(', ')}`);
    sources = await findSources();
    known = await readStamps();
    try {
      description = await readDescription(env, stop);
      sources = await findSources();
      // New files count as seen. The others keep their stamps, so that a change during the restart causes another one.
      known = new Map([...(await readStamps())].map(([file, stamp]) => [file, known.get(file) ?? stamp]));
      forgetCompiled();
      await onChange(description);
    } catch (error) {
      if (!stop.aborted) say(`${reasonOf(error)}\nThe processes keep running without this change.`);
    }
  }
}
