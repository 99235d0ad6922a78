import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { ownIndex } from '../../config/own-copy.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { addressesOf, deskNote, firstLoginFlags, readyText, nextStep } from '../addresses.ts';
import { commandLine } from '../command-line.ts';
import { chooseNames, isWeb, numbered } from '../layout.ts';
import { apiTokenIn, type Launch, writeRunning } from '../running.ts';
import { logFolder } from '../settings.ts';
import { ProcessError } from '../services/process.ts';
import { checkStore, STORE_QUERY } from '../store-check.ts';
import { BASE_IMAGE, checkBaseImage } from './base-image.ts';
import { failedStepOutput } from './build-output.ts';
import * as compose from './compose.ts';
import { runDocker, warningsOf, type DockerRun } from './engine.ts';

/** The container polling interval, in milliseconds. Each poll spawns a process that takes about 100 ms. */
const PAUSE = 2_000;

/** Runs the whole system in Docker: builds and starts the containers, waits until they are healthy, then shows their logs. */
export function dockerForm({ config: written, env: given, settings, savePassword, screen, stop, onReady }: Launch) {
  const { folder, SERVERS_PASSWORD: password } = settings;
  const following = new AbortController();
  let env = compose.composeEnvironment(given, written);
  let hasContainers = false;
  let isUp = false;
  let bringing: Promise<unknown> | undefined;
  let logs: Promise<void> | undefined;

  const watched = async (what: string, work: (run: DockerRun) => Promise<unknown>) => {
    const toFile = screen.server('docker');
    const onLine = (line: string) => {
      toFile(line);
      screen.waitsFor(what, line.trim());
    };
    await screen.until(what, work({ env, signal: stop, onLine }));
    stop.throwIfAborted();
  };

  const bringUp = async () => {
    const { project, images, containers, elsewhere, ...file } = await compose.findProject({ env, signal: stop });
    if (elsewhere !== undefined) throw new Error(elsewhere);
    const names = chooseNames(written, (name) => file.services.includes(name));
    const config = { ...written, names };
    hasContainers = containers.some(compose.isRunning);
    if (hasContainers)
      screen.say(`The Docker project ${project} is already running. Only changed containers are replaced.`);
    const ports = await compose.chooseDockerPorts(config, file.ports, containers, env);
    const info = await runDocker(['info', '--format', '{{json .}}'], { env, signal: stop });
    [...warningsOf(info.stdout), ...ports.notices].forEach(screen.say);
    env = { ...env, ...ports.env };
    const dockerfile = join(ROOT, 'Dockerfile');
    if (existsSync(dockerfile)) checkBaseImage(readFileSync(dockerfile, 'utf8'));
    await watched('the build', (run) => buildImages(images, run, screen.say));
    // Check the storage format before making any changes, so that data written by a newer release stays intact if we refuse to start.
    for (const output of await compose.askDatabases(config, STORE_QUERY, project, containers, { env, signal: stop }))
      checkStore(output, env);
    savePassword();
    const notice = await compose.claimVolumes(folder, project, { env, signal: stop });
    if (notice !== undefined) screen.say(notice);
    stop.throwIfAborted();

    hasContainers = true;
    // Follow the logs before starting the containers. Otherwise, the servers' startup output could arrive late and clutter the ready banner.
    logs = followLogs();
    await watched('every container', (run) => startContainers(containers, run));
    // List the containers again to see which ports Docker picked from any published ranges.
    const now = (await compose.listContainers({ env, signal: stop })).filter(compose.isRunning);
    const running = compose.publishedBy(now, config, password);
    const asking = [
      'compose',
      'exec',
      '-T',
      names.web,
      'order-ingestion',
      'first-login',
      ...firstLoginFlags(screen.isTerminal),
    ];
    const { stdout: login } = await runDocker(asking, { env, signal: stop });
    stop.throwIfAborted();
    const saved = writeRunning(running, settings, config, apiTokenIn(login, screen.say));
    const desk = deskNote(env, login, `docker compose exec ${names.web} cat`);
    const addresses = addressesOf(running, screen.isTerminal ? password : undefined, desk);
    const consumers = now.filter(({ Service }) => Service === 'consumer').length;
    const what = consumers === 1 ? 'consumer' : `${consumers} consumers`;
    if (consumers > 0) addresses.push([what, 'not published', 'docker compose ps lists them']);
    onReady({ settings: saved, screen, stop });
    screen.ready((seconds) => readyText(addresses, seconds, nextStep(env, config, running)));
    // Check that the ports are reachable. A Docker engine in a VM may publish them on the VM instead of the host.
    for (const { url } of running.filter(({ service }) => isWeb(service) || service.system !== undefined))
      await fetch(`${url}/health/live`, { signal: AbortSignal.timeout(3_000) }).catch(() =>
        screen.say(
          `All containers are healthy, but ${url} cannot be reached from here. The Docker engine may publish its ports elsewhere.`,
        ),
      );
    await copyOldLog(project);
  };

  /** Copies the attempt log once from the old MongoDB 8.2 volume. Failure is not fatal, because only records of past attempts would be missing. */
  const copyOldLog = async (project: string) => {
    const old = await compose.findOldLog(folder, project, { env, signal: stop });
    if (old === undefined) return;
    screen.say(`Copying the attempt log from MongoDB 8.2 (volume ${old.volume}) ...`);
    const run = { env, signal: stop, onLine: screen.server('docker') };
    const { ok } = await runDocker(['compose', 'run', '--rm', '--no-TTY', 'mongo-upgrade'], run);
    if (ok) old.setCopied();
    const log = join(logFolder(folder), 'docker.log');
    const failed = `It could not be copied; the next start tries again. The full output is in ${log}.`;
    if (!stop.aborted)
      screen.say(
        ok ? `The attempt log has been copied. The old volume is kept until ${commandLine(env, 'clean')}.` : failed,
      );
  };

  /** Streams all container logs to the screen. Resolves on abort, or when all containers have stopped. */
  const followLogs = async () => {
    const onLine = (line: string) => {
      const { name, isOurs, text } = parseLogLine(line, Object.keys(written.programs)) ?? {
        name: 'docker',
        isOurs: false,
        text: line,
      };
      (isOurs ? screen.ours : screen.server)(name)(text);
    };
    const run = { env, signal: following.signal };
    for (let since = new Date(); !run.signal.aborted;) {
      // `docker compose logs` sometimes exits while containers are still running, so check their state afterward and resume if needed.
      const args = [...compose.EVERY_PROFILE, 'logs', '--no-color', '--follow', '--since', since.toISOString()];
      await compose.runCompose(args, { ...run, onLine }).catch(() => undefined);
      since = new Date();
      const containers = await compose.listContainers(run).catch(() => undefined);
      if (isUp && containers && !containers.some(compose.isRunning)) return;
      await sleep(PAUSE, undefined, run).catch(() => undefined);
    }
  };

  return {
    /** Resolves with the reason if the system stops unexpectedly. */
    async run() {
      bringing = bringUp();
      await bringing;
      isUp = true;
      await logs;
      return 'all containers were stopped from outside';
    },
    async stop() {
      // Wait for any build or startup in progress before removing the containers.
      await bringing?.catch(() => undefined);
      if (hasContainers) await compose.takeDown({ env });
      following.abort();
      await logs;
      return hasContainers ? `The data is in Docker volumes, the logs are in ${logFolder(folder)}.` : undefined;
    },
  };
}

const NO_NETWORK =
  /dial tcp|no such host|failed to resolve|network is unreachable|i\/o timeout|TLS handshake|EAI_AGAIN/;

/** Builds our images. Even a no-op build needs the network, so this falls back to the existing images when offline. */
async function buildImages(images: readonly string[], run: DockerRun, say: (text: string) => void): Promise<void> {
  let lines: string[] = [];
  const onLine = (line: string) => {
    lines.push(line);
    run.onLine?.(line);
  };
  try {
    // A user's project uses the installed package's image as its base, so build that first. In this repository, one Dockerfile builds both.
    const installed = join(dirname(ownIndex()), '..');
    if (realpathSync(installed) !== realpathSync(ROOT)) {
      const { ok, lastLines } = await runDocker(['build', '--tag', BASE_IMAGE, installed], { ...run, onLine });
      if (!ok) throw new Error(lastLines);
      // Discard this output, because the next build reuses the same step numbers.
      lines = [];
    }
    await compose.runCompose(['build'], { ...run, onLine });
  } catch (error) {
    const text = reasonOf(error);
    const step = failedStepOutput(lines);
    if (!NO_NETWORK.test(text)) throw new ProcessError('docker', 'could not build the images', text, step);
    const { ok } = await runDocker(['image', 'inspect', ...images], { env: run.env });
    if (!ok)
      throw new ProcessError('docker', 'could not build the images, because the network seems to be down', text, step);
    say(
      'Building needs the network, which seems to be down. Using the images of the last build, without later changes.',
    );
  }
}

/** Starts the containers and waits until all are healthy. Throws if that fails, or if a newly created container keeps restarting. */
async function startContainers(before: readonly compose.Container[], run: DockerRun): Promise<void> {
  const list = () => compose.listContainers({ env: run.env }).catch(() => []);
  // Detect restart loops, because Compose would wait on them forever.
  const keepsEnding = ({ ID, State }: compose.Container) =>
    State === 'restarting' && before.every((known) => known.ID !== ID);
  const ending = new AbortController();
  run.signal?.addEventListener('abort', () => ending.abort(), { once: true });
  const args = ['up', '--detach', '--no-build', '--wait'];
  const up = compose.runCompose(args, { ...run, signal: ending.signal }).then(() => 'up', reasonOf);
  let end: string | undefined;
  while (end === undefined) {
    end = await Promise.race([up, sleep(PAUSE, undefined)]);
    if (end === undefined && (await list()).some(keepsEnding)) end = 'A container keeps restarting.';
  }
  if (end === 'up') return;
  ending.abort();
  await up;
  for (const container of await list()) {
    const how = whatIsWrong(container);
    if (how === undefined) continue;
    const { Name, Service } = container;
    const { lastLines } = await runDocker(['logs', '--tail', '40', Name], { env: run.env });
    const name = displayName(Service, compose.copyOf(container));
    const check = container.Health === 'unhealthy' ? await readLastHealthCheck(Name, run) : '';
    const where = check === '' ? `container ${Name}` : `container ${Name}, last check: ${check}`;
    throw new ProcessError(name, `${how} (${where})`, stripVTControlCharacters(lastLines));
  }
  throw new ProcessError('docker', 'could not start the containers', end);
}

/** Returns the last line that a container's health checks have printed. It is not in the container's log, and may be the only clue. */
async function readLastHealthCheck(container: string, { env }: DockerRun): Promise<string> {
  const format = '{{range .State.Health.Log}}{{println .Output}}{{end}}';
  const { stdout } = await runDocker(['inspect', '--format', format, container], { env });
  return stdout.trim().split('\n').at(-1) ?? '';
}

export function whatIsWrong(container: Omit<compose.Container, 'Name' | 'Service'>): string | undefined {
  const { State, Health, ExitCode = 0 } = container;
  if (State === 'restarting' || State === 'exited' || State === 'dead') return `ended with exit code ${ExitCode}`;
  return Health === 'unhealthy' ? 'is unhealthy' : undefined;
}

/** Returns the name used for a service on screen and for its log file. Matches the name used when running without Docker. */
const displayName = (service: string, copy = 1): string =>
  numbered(service.replace(/^api-/, '').replaceAll('-', '_'), copy);

/**
 * Parses a line of `docker compose logs`: `consumer-2  | text`, or a message from Compose such as `db1-1 exited with code 1`. `programs` has the
 * names of the config's programs.
 */
export function parseLogLine(
  line: string,
  programs: readonly string[] = [],
): { name: string; isOurs: boolean; text: string } | undefined {
  // Compose starts the line with an escape sequence, even if the output is not a terminal.
  const [, service, copy, text = '', end] =
    /^(?:\x1b\[K)?([\w.-]+)-(\d+)(?: +\| (.*)| (exited with code \d+).*)$/.exec(line) ?? [];
  if (service === undefined) return undefined;
  const name = displayName(service, Number(copy));
  const isProcess = /^(consumer$|web$|storefront$|kafka-relay$|api-)/.test(service) || programs.includes(name);
  const isOurs = end === undefined && isProcess;
  // Some servers emit color codes even when not writing to a terminal.
  return { name, isOurs, text: end ?? (isOurs ? text : stripVTControlCharacters(text)) };
}
