import { once } from 'node:events';
import { readdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { requireCompiler } from '../config/compile.ts';
import { resolvePrefixed } from '../config/settings.ts';
import { type Config, environmentOf } from '../config/define.ts';
import { checkForWeb } from '../messages/plugin.ts';
import { ConfigurationError, readConfiguration } from '../runtime/configuration.ts';
import { dataFolder, DESK_FOLDER } from '../runtime/data-folder.ts';
import { launcherSettings } from '../runtime/launcher-settings.ts';
import { refuseMistakes } from '../runtime/options.ts';
import { composeEnvironment, stopContainers, takeDown } from './docker/compose.ts';
import { commandLine } from './command-line.ts';
import { dockerForm } from './docker/docker-form.ts';
import { findDocker, type Docker } from './docker/engine.ts';
import { explainFailure } from './failure.ts';
import { localForm } from './local-form.ts';
import { findLauncher, type Launch, removeRunning, takeLock } from './running.ts';
import { createScreen } from './screen.ts';
import { endProcesses, findLeftovers, findProcess, stopLeftovers } from './services/process.ts';
import {
  type Form,
  ignoredSettings,
  launcherEnvironment,
  logFolder,
  readLauncherSettings,
  serversPassword,
} from './settings.ts';
import { UserError } from './user-error.ts';

interface StartOptions extends Partial<Pick<Launch, 'onReady' | 'inspect'>> {
  watch?: boolean;
}

/**
 * Runs the whole system on this machine until SIGINT, SIGTERM or SIGHUP. Resolves with the exit code: 0 after a normal shutdown, or 1 if
 * startup failed. Throws if the settings are invalid. With `watch`, our processes restart whenever a project file changes.
 */
export async function start(given: NodeJS.ProcessEnv, config: Config, options: StartOptions = {}): Promise<number> {
  const { watch = false, inspect, onReady = () => undefined } = options;
  refuseMistakes(config.warnings, (text) => new ConfigurationError(text));
  const { password, savePassword } = serversPassword(resolvePrefixed(given));
  const env = launcherEnvironment(config, given, password);
  const settings = readLauncherSettings(env, config);
  const { folder } = settings;
  let form: Form = 'local';
  const stop = listenForStop(() => {
    console.error('Killing everything.');
    const inDocker = () =>
      takeDown({ env: composeEnvironment(env, config), signal: AbortSignal.timeout(5_000) }, '--timeout', '0');
    const ending = form === 'docker' ? inDocker() : findLeftovers(folder).then(endProcesses);
    void ending.finally(() => process.exit(1));
  });
  const localFlag = watch ? '--watch' : inspect === undefined ? undefined : '--inspect';
  if (localFlag && settings.RUN_WITH === 'docker')
    throw new UserError(`${localFlag} runs without Docker, but RUN_WITH=docker is set. Remove one of them.`);
  if (inspect !== undefined && settings.CONSUMERS !== 1)
    throw new UserError(
      `--inspect debugs one consumer, but CONSUMERS is ${settings.CONSUMERS}. Set it to 1, or run your own consumer with node --inspect.`,
    );
  if (watch) await requireCompiler('--watch');
  // With RUN_WITH=local, never call Docker, because the engine may hang or the Compose file may be invalid.
  const mayUseDocker = config.compose !== undefined && settings.RUN_WITH !== 'local';
  if (localFlag && mayUseDocker) console.log(`${localFlag} runs without Docker, so it uses the data in ${folder}.`);
  const docker = mayUseDocker && !localFlag ? await findDocker(env, stop.signal) : undefined;
  if (stop.signal.aborted) return 0;
  const choice = chooseForm(settings.RUN_WITH, docker);
  form = choice.form;
  // Fail early if the web process could not start. Skipped for Docker, where a container may get environment variables that we lack.
  if (form === 'local') checkForWeb(config.kinds);
  const { heldBy, release } = await takeLock(folder, form);
  if (heldBy) {
    const where = heldBy.form === 'docker' ? 'in Docker' : 'without Docker';
    const running = `The system is already running, ${where} (process ${heldBy.pid}).`;
    const [logs, stopIt] = [commandLine(env, 'logs'), commandLine(env, 'stop')];
    throw new UserError(`${running} ${logs} shows its logs, ${stopIt} stops it.`);
  }
  process.once('exit', release);
  if (choice.note !== undefined) console.log(choice.note);

  const screen = createScreen(settings, () => stop.abort('its output was closed'));
  const system = (form === 'docker' ? dockerForm : localForm)({
    ...{ config, env, settings, savePassword, screen, onReady, inspect },
    stop: stop.signal,
    watch: watch ? { env: given } : undefined,
  });
  let exitCode = 0;
  const fail = (error: unknown) => {
    exitCode = 1;
    screen.stopping(`\n${explainFailure(error, folder)}\n`);
  };
  ignoredSettings(form, env, config).forEach(screen.say);
  const stopped = once(stop.signal, 'abort').then(() => String(stop.signal.reason));
  // First stop any processes orphaned by a killed launcher, because they still hold the ports and the data.
  const run = stopLeftovers(folder, screen.say).then(() => system.run());
  await Promise.race([stopped, run]).then((why) => screen.stopping(`Stopping (${why}) ...`), fail);
  const hasFailedInDocker = form === 'docker' && exitCode !== 0;
  const began = Date.now();
  removeRunning(folder);
  await system.stop().then((data) => {
    const seconds = ((Date.now() - began) / 1000).toFixed(1);
    if (data !== undefined) screen.say(`Everything has stopped (${seconds} s). ${data}`);
  }, fail);
  if (hasFailedInDocker)
    screen.say(`To run without Docker, with separate data: RUN_WITH=local ${commandLine(env, 'start')}`);
  return exitCode;
}

/** Chooses Docker or local mode, with a note explaining any unexpected fallback. Throws a `UserError` if Docker is required but unusable. */
export function chooseForm(runWith: 'auto' | Form, docker?: Docker): { form: Form; note?: string } {
  if (runWith === 'docker' && !docker)
    throw new UserError(
      'RUN_WITH=docker is set, but the config does not name a Compose file. npx order-ingestion init --docker writes one.',
    );
  if (runWith === 'local' || !docker) return { form: 'local' };
  if (docker.kind === 'usable') return { form: 'docker' };
  const { why, remedy } = docker;
  if (runWith === 'docker')
    throw new UserError(`RUN_WITH=docker is set, but ${why}.\n${remedy}, or set RUN_WITH=local to run without Docker.`);
  // If Docker is not installed, running without it needs no explanation.
  if (docker.kind === 'absent') return { form: 'local' };
  const note = `Running without Docker, because ${why}. (RUN_WITH=local skips this check.)`;
  return { form: 'local', note };
}

/** Returns a controller that aborts on the first signal, with the signal name as the reason. Later signals call `onSecondSignal`. */
function listenForStop(onSecondSignal: () => void): AbortController {
  const stop = new AbortController();
  let first: number | undefined;
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(name, () => {
      first ??= Date.now();
      // npm forwards the Ctrl-C that the terminal has already delivered, so a second signal within half a second is ignored.
      if (Date.now() - first > 500) onSecondSignal();
      else stop.abort(name);
    });
  return stop;
}

/**
 * Stops the system, with or without Docker, along with any processes orphaned by a killed launcher. Keeps the data. The config is only
 * needed for Docker. It is loaded after the launcher has stopped, so that a broken config cannot prevent that.
 */
export async function stop(given: NodeJS.ProcessEnv, load: () => Promise<Config>): Promise<void> {
  const env = resolvePrefixed(given);
  const wasRunning = await stopLauncher(dataFolder(env));
  const config = await load().catch((error: unknown) => {
    if (!wasRunning) throw error;
  });
  const hasStopped = [wasRunning, config && (await stopContainers(env, config))].includes(true);
  console.log(hasStopped ? 'Everything has stopped. The data is kept.' : 'Nothing is running.');
}

/** Matches the entries that the launcher creates in the data folder. Does not cover files created by the project's programs. */
const DATA =
  /^(db\d+|destination|endput|attempt_log(_in_destination)?|mongodb|redis|rabbitmq|programs(\.unfinished)?|compiled)$/;

/**
 * Stops the system and deletes its data. RUN_WITH=docker keeps the local data, and RUN_WITH=local keeps the Docker volumes. Deletes only
 * what the launcher created, because LOCAL_DIR may be any folder.
 */
export async function clean(given: NodeJS.ProcessEnv, config: Config): Promise<void> {
  const env = environmentOf(config, given);
  const folder = dataFolder(env);
  const { RUN_WITH } = readConfiguration({ RUN_WITH: launcherSettings.RUN_WITH }, env);
  const { form } = (await findLauncher(folder)) ?? {};
  if (form && RUN_WITH !== 'auto' && form !== RUN_WITH)
    throw new UserError(`RUN_WITH=${RUN_WITH} is set, but the system runs with RUN_WITH=${form}. Nothing was deleted.`);
  await stopLauncher(folder);
  if (RUN_WITH !== 'local') await stopContainers(env, config, folder);
  const { heldBy, release } = await takeLock(folder, 'local');
  if (heldBy) throw new UserError(`The system was started again (process ${heldBy.pid}). Nothing was deleted.`);
  const files = Object.values(config.programs).flatMap((program) => Object.values(program.files ?? {}));
  const data = [...(await readdir(folder)).filter((name) => DATA.test(name)), ...files, DESK_FOLDER];
  const made = RUN_WITH === 'docker' ? [] : data.map((name) => join(folder, name));
  removeRunning(folder);
  await Promise.all([logFolder(folder), ...made].map((path) => rm(path, { recursive: true, force: true })));
  release();
  // Deletes the folder itself only if it is empty now.
  await rmdir(folder).catch(() => undefined);
  console.log('Data and logs have been deleted.');
}

async function stopLauncher(folder: string): Promise<boolean> {
  const launcher = await findLauncher(folder);
  const running = launcher && (await findProcess(launcher.pid));
  if (running) {
    console.log(`Stopping (process ${running.pid}) ...`);
    // Containers may take up to two minutes to stop.
    await endProcesses([running], 'SIGTERM', 180_000);
    await endProcesses([running]);
  }
  return (await stopLeftovers(folder, console.log)) || running !== undefined;
}
