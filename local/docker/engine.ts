import { follow } from '../../runtime/abort.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { isOlderVersion } from '../../runtime/versions.ts';
import { findOnPath, startProcess, SUCCESS } from '../services/process.ts';
import { parsedOf } from '../../messages/body.ts';

export interface DockerRun {
  env: NodeJS.ProcessEnv;
  signal?: AbortSignal | undefined;
  /** Called for each line of output. If this is set, the result's `stdout` is empty. */
  onLine?: (line: string) => void;
}

/** The result of a docker command. `how` describes the exit for use in messages, such as "ended with exit code 1". */
export interface DockerAnswer {
  ok: boolean;
  how: string;
  stdout: string;
  lastLines: string;
}

/** Runs `docker` in the checkout. Never rejects: check `ok`. */
export async function runDocker(args: readonly string[], { env, signal, onLine }: DockerRun): Promise<DockerAnswer> {
  if (signal?.aborted) return { ok: false, how: 'was not started', stdout: '', lastLines: '' };
  const stdout: string[] = [];
  const child = startProcess({
    ...{ name: `docker ${args.join(' ')}`, file: 'docker', args, env, cwd: ROOT, signal },
    onLine: onLine ?? ((line, stream) => stream === 'stdout' && stdout.push(line)),
  });
  const how = await child.exited;
  return { ok: how === SUCCESS, how, stdout: stdout.join('\n'), lastLines: child.lastLines() };
}

/** Whether Docker can run the system. `why` is printed after the word "because". `remedy` is a sentence with no trailing period. */
export type Docker = { kind: 'usable' } | { kind: 'absent' | 'unusable'; why: string; remedy: string };

/** The minimum versions for our Dockerfiles and Compose files. Compose must support `!override`, used in docker-compose.storefronts.yml. */
const OLDEST_ENGINE = '25';
const OLDEST_COMPOSE = '2.24.4';

/** Compose 5 no longer includes a builder. It needs at least this version of Buildx. */
const OLDEST_BUILDX = '0.17';

/** Before this version, other machines on the local network could reach ports published on 127.0.0.1. */
const SAFE_ENGINE = '28';

/** The memory Docker needs, in GiB: 1.1 for the containers under load, up to 0.7 more for MongoDB, and headroom for health checks and the engine. */
const MEMORY_NEEDED = 2.5;

/** Checks whether Docker can run the system. Waits up to 15 s: on a busy machine, starting `docker` alone takes seconds. */
export async function findDocker(env: NodeJS.ProcessEnv, signal?: AbortSignal): Promise<Docker> {
  const remedy = `Install Docker Engine ${OLDEST_ENGINE} or newer with Compose ${OLDEST_COMPOSE} or newer (or Docker Desktop)`;
  if (!findOnPath('docker', env.PATH)) return { kind: 'absent', why: 'docker is not on the PATH', remedy };
  const late = AbortSignal.timeout(15_000);
  const ending = follow(...(signal ? [signal, late] : [late]));
  const run = { env, signal: ending.signal };
  const [engine, compose, buildx] = await Promise.all([
    runDocker(['version', '--format', '{{json .Server}}'], run),
    runDocker(['compose', 'version', '--short'], run),
    runDocker(['buildx', 'version'], run),
  ]);
  ending.release();
  if (late.aborted) engine.how = 'did not answer within 15 s';
  const fault = faultOf({ engine, compose, buildx }, env.DOCKER_HOST);
  return fault ? { kind: 'unusable', why: fault[0], remedy: fault[1] } : { kind: 'usable' };
}

export function faultOf(
  { engine, compose, buildx }: Record<'engine' | 'compose' | 'buildx', DockerAnswer>,
  host = '',
): [why: string, remedy: string] | undefined {
  const server = parse<{ Version: string; Os: string }>(engine.stdout);
  // Detect Podman. Its `docker` shim succeeds without reporting a server, while the real Docker CLI lists Podman as a server component.
  if (engine.ok && (!server || engine.stdout.includes('Podman Engine')))
    return ['it is Podman, not Docker Engine', `Install Docker Engine ${OLDEST_ENGINE} or newer`];
  if (/permission denied/i.test(engine.ok ? '' : engine.lastLines)) {
    const remedy = 'Run sudo usermod -aG docker "$USER" and log in again';
    return ['this user may not use Docker (permission denied on its socket)', remedy];
  }
  if (!engine.ok || server?.Version === undefined) {
    const said = engine.lastLines.split('\n').findLast((line) => line.trim() !== '' && line !== 'null');
    const why = said ? `the Docker engine does not answer (${said.trim()})` : `the Docker engine ${engine.how}`;
    return [why, 'Start the engine (Docker Desktop, or sudo systemctl start docker)'];
  }
  if (isElsewhere(host)) {
    const why = `the Docker engine is on another machine (DOCKER_HOST=${host}), where its ports cannot be reached`;
    return [why, 'Unset DOCKER_HOST to use the engine of this machine'];
  }
  if (server.Os !== undefined && server.Os !== 'linux')
    return [`the Docker engine runs ${server.Os} containers`, 'Switch it to Linux containers'];
  if (isOlderVersion(server.Version, OLDEST_ENGINE))
    return [`Docker Engine ${server.Version} is older than ${OLDEST_ENGINE}`, 'Update Docker Engine'];
  if (!compose.ok)
    return ['Docker Compose is missing', `Install Compose ${OLDEST_COMPOSE} or newer (docker-compose-plugin)`];
  const version = compose.stdout.trim();
  if (isOlderVersion(version, OLDEST_COMPOSE))
    return [`Docker Compose ${version} is older than ${OLDEST_COMPOSE}`, 'Update Docker Compose'];
  // The version is the second word of the output, as in "github.com/docker/buildx v0.17.1 257815a".
  const builder = (buildx.ok && buildx.stdout.split(' ')[1]) || 'none';
  if (isOlderVersion(version, '5') || !isOlderVersion(builder, OLDEST_BUILDX)) return undefined;
  const why = `Docker Compose ${version} needs Buildx ${OLDEST_BUILDX} or newer, and the installed version is ${builder}`;
  return [why, 'Install Buildx (docker-buildx-plugin, or brew install docker-buildx)'];
}

export function warningsOf(info: string, platform = process.platform): string[] {
  const engine = parse<{ MemTotal: number; ServerVersion: string; OperatingSystem: string }>(info);
  const { MemTotal = 0, ServerVersion, OperatingSystem } = engine ?? {};
  const warnings: string[] = [];
  const memory = MemTotal / 2 ** 30;
  if (memory > 0 && memory < MEMORY_NEEDED)
    warnings.push(
      `Docker has ${memory.toFixed(1)} GiB of memory, but the containers need ${MEMORY_NEEDED}, so some may be killed (exit code 137). Give Docker\n` +
        'more (colima start --memory 4, or the settings of Docker Desktop), or set RUN_WITH=local to run without it.',
    );
  // On macOS and with Docker Desktop, the engine runs in a virtual machine that the network cannot reach.
  const isInNetwork = platform === 'linux' && OperatingSystem !== 'Docker Desktop';
  if (ServerVersion && isInNetwork && isOlderVersion(ServerVersion, SAFE_ENGINE))
    warnings.push(
      `With Docker Engine ${ServerVersion}, other machines on the local network may be able to reach ports published on 127.0.0.1.\n` +
        `Update it to ${SAFE_ENGINE} or newer, unless you trust that network.`,
    );
  return warnings;
}

const parse = <T>(text: string) => parsedOf(text, Infinity) as Partial<T> | null | undefined;

const isElsewhere = (host: string): boolean =>
  /^(ssh|tcp|https?):\/\//.test(host) && !/:\/\/([^@/]*@)?(localhost|127\.[\d.]+|\[::1\])([:/]|$)/.test(host);
