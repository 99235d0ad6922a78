import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ADDRESS_FILE } from '../runtime/data-folder.ts';
import { STRICT_VARIABLE } from '../runtime/options.ts';
import type { Config } from '../config/define.ts';
import { isWeb, launcherPartsOf, type Project, type Running, settingsOf } from './layout.ts';
import { findProcess, stillRuns } from './services/process.ts';
import type { Screen } from './screen.ts';
import type { Form, LauncherSettings } from './settings.ts';

/** Options for `dockerForm` and `localForm`. */
export interface Launch {
  config: Config;
  /** The environment, merged with the config's settings. */
  env: NodeJS.ProcessEnv;
  settings: LauncherSettings;
  /** Writes a new SERVERS_PASSWORD to `.env`. Called before the first change to a server's data. */
  savePassword: () => void;
  screen: Screen;
  /** Aborted when the system is asked to stop. */
  stop: AbortSignal;
  /** Set by `--watch`. `env` is the raw environment. It excludes the config's settings because those can change on reload. */
  watch: { env: NodeJS.ProcessEnv } | undefined;
  /** Set by `--inspect`: the port of the consumer's inspector. */
  inspect: number | undefined;
  /** Called when all processes are ready, before the ready message is printed. With `--watch`, also called after each restart. */
  onReady: (system: ReadySystem) => void;
}

export interface ReadySystem {
  /** The server and process addresses, as environment variables. */
  settings: NodeJS.ProcessEnv;
  screen: Pick<Screen, 'say' | 'progress' | 'hideRoutine'>;
  /** Aborted when the processes stop or restart. */
  stop: AbortSignal;
}

/** The launcher process that holds a data folder's lock. */
interface Launcher {
  pid: number;
  started: string;
  form: Form;
}

const lockFile = (folder: string) => join(folder, 'launcher.json');

export async function findLauncher(folder: string): Promise<Launcher | undefined> {
  const launcher = readLock(lockFile(folder));
  return launcher && (await stillRuns(launcher)) ? launcher : undefined;
}

/** Locks a data folder for this process. Resolves with `release`, or with `heldBy` if another launcher holds the lock. */
export async function takeLock(folder: string, form: Form) {
  // Make logs and data private to the current user. An existing folder keeps its mode, because it may be shared on purpose.
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const { started = '' } = (await findProcess(process.pid)) ?? {};
  const heldBy = await findLauncher(folder);
  if (heldBy) return { heldBy };
  const own = { pid: process.pid, started, form, id: randomUUID() };
  const file = lockFile(folder);
  // Write and then rename, so that other launchers never read an incomplete lock.
  writeFileSync(`${file}.${own.id}`, JSON.stringify(own));
  renameSync(`${file}.${own.id}`, file);
  // If several launchers race, the last writer wins. Wait for any competing writes before reading the lock back.
  await sleep(200);
  const last = readLock(file);
  return last && last.id !== own.id ? { heldBy: last } : { release: () => rmSync(file, { force: true }) };
}

function readLock(file: string): (Launcher & { id: string }) | undefined {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Launcher & { id: string };
  } catch {
    return undefined;
  }
}

/**
 * Saves the running system's addresses, and the API token for CLI commands, to an env file in the data folder. The file works with a shell
 * or `node --env-file`. Returns the saved settings.
 */
export function writeRunning(
  running: readonly Running[],
  { folder, textOf, SOURCE_API_TOKEN }: LauncherSettings,
  project: Project,
  apiToken?: string,
): NodeJS.ProcessEnv {
  const apis = running.flatMap(({ service: { system }, url }) => (system === undefined ? [] : `${system}=${url}`));
  const { url: INGESTION_URL = '' } = running.find(({ service }) => isWeb(service)) ?? {};
  const saved = launcherPartsOf(project)
    .flatMap((part) => part.saved ?? [])
    .map((name) => [name, textOf(name)] as const);
  const settings = {
    ...settingsOf(running),
    INGESTION_URL,
    SOURCE_API_URLS: apis.join(','),
    ...(SOURCE_API_TOKEN && { SOURCE_API_TOKEN }),
    ...(apiToken && { INGESTION_TOKEN: apiToken }),
    ...Object.fromEntries(saved),
    [STRICT_VARIABLE]: '1',
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name}='${value.replaceAll("'", '%27')}'\n`);
  writeFileSync(join(folder, ADDRESS_FILE), lines.join(''), { mode: 0o600 });
  return settings;
}

/** Extracts the API token from the output of `first-login --token`. If token creation failed, prints the reason. */
export function apiTokenIn(answer: string, say: Screen['say']): string | undefined {
  const { token, tokenFault } = (answer.startsWith('{') ? JSON.parse(answer) : {}) as Partial<Record<string, string>>;
  if (tokenFault !== undefined)
    say(`Commands such as status may need INGESTION_TOKEN, because no token could be created for them: ${tokenFault}`);
  return token;
}

export const removeRunning = (folder: string): void => rmSync(join(folder, ADDRESS_FILE), { force: true });
