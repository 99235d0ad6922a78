import { once } from 'node:events';
import { forChildProcess, pinSettings } from '../config/settings.ts';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hasBroker, KindsByName } from '../messages/message-kind.ts';
import { parseDuration } from '../runtime/configuration.ts';
import { deskFolder, ROOT, PRIVATE_BROKER_VARIABLE } from '../runtime/data-folder.ts';
import { IS_LIGHT } from '../runtime/edition.ts';
import { ON_TERMINAL_VARIABLE } from '../runtime/logger.ts';
import { STRICT_VARIABLE } from '../runtime/options.ts';
import { addressesOf, addressTable, deskNote, firstLoginFlags, readyText, nextStep } from './addresses.ts';
import { readBrokerHistory } from './broker-history.ts';
import { commandLine } from './command-line.ts';
import { explainFailure } from './failure.ts';
import { BROKER_PROGRAMS, installForProject } from './install.ts';
import {
  chooseNames,
  CONSUMER,
  layOut,
  MANAGEMENT,
  ownUrlOf,
  type Project,
  RABBITMQ,
  servicesOf,
  settingsOf,
} from './layout.ts';
import { needsPostgres, serverParts } from './local-servers.ts';
import { apiTokenIn, type Launch, writeRunning } from './running.ts';
import type { Service } from './service.ts';
import { nodeProgram, startServer } from './services/node-program.ts';
import { choosePorts, freePorts } from './services/ports.ts';
import { findPostgres } from './services/postgres.ts';
import { DATA_FOLDER_VARIABLE, endProcesses, findLeftovers, findOnPath, outputOf } from './services/process.ts';
import { launcherEnvironment, type LauncherSettings, readLauncherSettings } from './settings.ts';
import { checkStore } from './store-check.ts';
import { type Part, supervise, type Supervised } from './supervise.ts';
import { UserError } from './user-error.ts';
import { type Description, watchProject } from './watch.ts';

const INSPECT = '--inspect';
/** RabbitMQ 3.10 takes about 6 s to shut down with the management plugin enabled. */
const SERVER_STOP_TIMEOUT = 6_300;

/** The config and its settings at one point in time. With `--watch`, every change to the project creates a new one. */
interface Version {
  project: Project;
  env: NodeJS.ProcessEnv;
  settings: LauncherSettings;
}

/** Runs the whole system without Docker. Starts the servers, then our processes, and restarts any that exit unexpectedly. */
export function localForm({ config, savePassword, screen, stop, watch, inspect, onReady, ...launch }: Launch) {
  const { folder, SERVERS_PASSWORD: password } = launch.settings;
  const names = chooseNames(config, (name) => existsSync(join(folder, name, 'data')));
  const hasMongod = !IS_LIGHT && findOnPath('mongod', launch.env.PATH) !== undefined;
  const history = readBrokerHistory(folder, hasBroker(config.kinds), launch.env);
  const servers: Supervised[] = [];
  const processes: Supervised[] = [];
  /** Maps setting names to ports. A service keeps its port until the launcher stops. */
  const ports: Record<string, number> = {};
  let consumers: number[] | undefined;
  /** The most recently printed service addresses, as JSON. A restart prints them again only if they have changed. */
  let shown: string | undefined;
  let apiToken: string | undefined;

  const versionOf = (project: Project, env: NodeJS.ProcessEnv): Version => ({
    project: { ...withoutReplaced(project, env), names, logsInDestination: history.logsInDestination },
    env,
    settings: readLauncherSettings(env, project),
  });
  const sharedOf = ({ env, settings }: Version): NodeJS.ProcessEnv => ({
    ...env,
    [DATA_FOLDER_VARIABLE]: folder,
    [PRIVATE_BROKER_VARIABLE]: '1',
    [STRICT_VARIABLE]: '1',
    [ON_TERMINAL_VARIABLE]: screen.isTerminal ? '1' : '',
    DESK_SECRETS_FOLDER: deskFolder(env),
    STOP_TIMEOUT: settings.STOP_TIMEOUT,
  });
  const first = versionOf(config, launch.env);

  const startAll = async (parts: readonly Part[], started: Supervised[], signal: AbortSignal) => {
    signal.throwIfAborted();
    started.push(...parts.map((part) => supervise(part, screen.say)));
    await Promise.all(started.map(({ name, ready }) => screen.until(name, ready)));
    signal.throwIfAborted();
  };

  const assignPorts = async ({ project, env, settings }: Version) => {
    const { servers, served, intake } = servicesOf(project, hasMongod);
    const portRequestOf = (service: Service) => {
      const { title: owner, variable } = service;
      // Don't reserve the configured port if the user provides their own server.
      const port = ownUrlOf(service, env) === undefined ? settings.portOf(variable) : 0;
      return { name: variable, owner, variable, port };
    };
    const wanted = [
      ...servers,
      ...served,
      ...(env.INTAKE_PORT ? intake : []),
      ...(settings.CONSUMERS > 0 ? [CONSUMER] : []),
    ];
    const requests = wanted.map(portRequestOf);
    if (inspect !== undefined)
      requests.push({ name: INSPECT, owner: 'the debugger', variable: INSPECT, port: inspect });
    const chosen = await choosePorts(requests.filter(({ variable }) => !(variable in ports)));
    chosen.notices.forEach(screen.say);
    Object.assign(ports, chosen.ports);
    const own = ports[CONSUMER.variable];
    consumers ??= own === undefined ? [] : [own, ...(await freePorts(settings.CONSUMERS - 1))];
    return consumers;
  };

  const startServers = async () => {
    const { env, settings } = first;
    const project = history.isLeaving ? { ...first.project, kinds: new KindsByName(config.kinds) } : first.project;
    if (history.isLeaving) screen.say('RabbitMQ starts once more, to check that it holds no messages.');
    if (needsPostgres(project, env, hasMongod))
      await findPostgres(
        ', or name your own database in DESTINATION_DATABASE_URL (and ATTEMPT_LOG_URL, if you use RabbitMQ)',
      );
    const needed = servicesOf(project).shared.map(({ program }) => program);
    if (hasBroker(project.kinds)) needed.push(...BROKER_PROGRAMS);
    const { PATH, LD_LIBRARY_PATH } = await installForProject(needed, folder, env, { say: screen.say, signal: stop });
    await assignPorts({ ...first, project });
    const forServers = { ...sharedOf(first), PATH, LD_LIBRARY_PATH };
    const parts = serverParts({ env: forServers, settings, screen }, project, ports, hasMongod);
    // Check all databases before making any changes, so that data written by a newer release stays intact if we refuse to start.
    await Promise.all(parts.map(async ({ check }) => checkStore((await check?.()) ?? '', env)));
    if (parts.length > 0) savePassword();
    history.noteStart();
    await startAll(parts, servers, stop);
  };

  const startProcesses = async (version: Version, signal: AbortSignal) => {
    const { project, env, settings } = version;
    const former = (history.isLeaving ? [RABBITMQ, MANAGEMENT] : []).map((service) => ({
      service,
      url: service.url(ports[service.variable] ?? 0, password),
    }));
    const shared = { ...sharedOf(version), ...settingsOf(former) };
    const place = { ports, consumers: await assignPorts(version), password, folder, hasMongod };
    const system = layOut(project, place, { ...env, HTTP_HOST: settings.HTTP_HOST });
    const inspector = ports[INSPECT] && `127.0.0.1:${ports[INSPECT]}`;
    const parts = system.processes.map(({ name, env: own, isOptional, ...program }): Part => ({
      name,
      async start(started) {
        const all: NodeJS.ProcessEnv = { ...shared, ...own };
        const nodeOptions = inspector && program.main === 'consumer' ? [`--inspect=${inspector}`] : [];
        // The debugger attaches later, when the connections already exist.
        if (nodeOptions.length > 0 && all.BREAKPOINTS !== 'off') all.BREAKPOINTS = 'on';
        const onLine = screen.ours(name);
        const server = await startServer({ ...program, name, nodeOptions, env: forChildProcess(all), onLine });
        started(server);
        if (!isOptional) await server.ready(Infinity, (reason) => screen.waitsFor(name, reason));
      },
    }));
    await startAll(parts, processes, signal);
    if (history.isLeaving) {
      await servers.find(({ name }) => name === 'rabbitmq')?.stop(SERVER_STOP_TIMEOUT);
      history.noteLeft();
    }

    const addresses = JSON.stringify(system.running);
    if (addresses === shown) {
      onReady({ settings: writeRunning(system.running, settings, project, apiToken), screen, stop: signal });
      screen.say('The processes have restarted.');
      return;
    }
    const firstLogin = [...(await nodeProgram('first-login')), ...firstLoginFlags(screen.isTerminal)];
    const withDestination = pinSettings({ ...shared, ...settingsOf(system.running) });
    const login = await outputOf(process.execPath, firstLogin, { cwd: ROOT, env: withDestination, timeout: 30_000 });
    signal.throwIfAborted();
    apiToken = apiTokenIn(login, screen.say);
    const saved = writeRunning(system.running, settings, project, apiToken);
    const table = addressesOf(system.running, screen.isTerminal ? password : undefined, deskNote(env, login));
    if (inspector) table.push(['debugger', inspector, 'attach your editor, or open chrome://inspect']);
    onReady({ settings: saved, screen, stop: signal });
    if (shown === undefined)
      screen.ready((seconds) => readyText(table, seconds, nextStep(env, config, system.running)));
    else screen.say(`The processes have restarted.\n\n${addressTable(table).join('\n')}\n`);
    shown = addresses;
  };

  // Processes may take up to STOP_TIMEOUT to stop, so wait slightly longer.
  const stopTimeout = parseDuration(first.settings.STOP_TIMEOUT) + 300;
  const stopProcesses = async () => {
    await Promise.all(processes.map((part) => part.stop(stopTimeout)));
    processes.length = 0;
  };

  /** Restarts our processes whenever the project changes, until the system is stopped. */
  const restartOnChange = async (given: NodeJS.ProcessEnv) => {
    // Summarizes which servers we run, to detect config changes that need a full restart. Each non-attached source has its own database.
    const serversOf = ({ project, env }: Version) =>
      JSON.stringify([
        Object.keys(project.sources).filter((name) => !project.sources[name]?.attached),
        hasBroker(project.kinds),
        !env.ATTEMPT_LOG_URL,
        !env.DESTINATION_DATABASE_URL,
      ]);
    const begin = (version: Version) => {
      const superseded = new AbortController();
      const starting = startProcesses(version, superseded.signal).catch((error: unknown) => {
        if (superseded.signal.aborted) return;
        screen.say(`${explainFailure(error, folder)}\nThe processes restart when you save a file.`);
      });
      return async () => {
        superseded.abort();
        await stopProcesses();
        await starting;
      };
    };
    let end = begin(first);
    const restart = async (changed: Description) => {
      const project = { ...changed, kinds: new KindsByName(config.kinds, changed) };
      const version = versionOf(project, launcherEnvironment(changed, given, password));
      if (serversOf(version) !== serversOf(first))
        throw new UserError(
          `This change needs other servers. Stop with Ctrl-C, and run ${commandLine(given, 'start')} again.`,
        );
      await end();
      if (!stop.aborted) end = begin(version);
    };
    stop.addEventListener('abort', () => void end(), { once: true });
    await watchProject(config, { env: given, say: screen.say, stop, onChange: restart });
  };

  return {
    async run() {
      await startServers();
      if (watch) await restartOnChange(watch.env);
      else await startProcesses(first, stop);
      if (!stop.aborted) await once(stop, 'abort');
      return String(stop.reason);
    },
    async stop() {
      await stopProcesses();
      await Promise.all(servers.map((part) => part.stop(SERVER_STOP_TIMEOUT)));
      // Kill any processes that were still starting.
      await endProcesses(await findLeftovers(folder));
      return servers.length > 0 ? `Data and logs are in ${folder}.` : undefined;
    },
  };
}

/** Omits programs that the user has replaced by setting their URL. */
function withoutReplaced(project: Project, env: NodeJS.ProcessEnv): Project {
  const programs = Object.entries(project.programs).filter(([, { urlVariable = '' }]) => !env[urlVariable]);
  return { ...project, programs: Object.fromEntries(programs) };
}
