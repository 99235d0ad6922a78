import { existsSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ROOT } from '../../runtime/data-folder.ts';
import type { Config } from '../../config/define.ts';
import { commandLine } from '../command-line.ts';
import { type Project, type Running, servicesInDocker, servicesOf } from '../layout.ts';
import { choosePorts } from '../services/ports.ts';
import { connects } from '../services/process.ts';
import { UserError } from '../user-error.ts';
import { findDocker, runDocker, type DockerAnswer, type DockerRun } from './engine.ts';

/** Runs `docker compose` in the project. If the command fails and was not aborted, throws a `UserError` with the last lines of output. */
export async function runCompose(args: readonly string[], run: DockerRun): Promise<DockerAnswer> {
  const answer = await runDocker(['compose', ...args], run);
  if (!answer.ok && !run.signal?.aborted)
    throw new UserError(`docker compose ${args.join(' ')} ${answer.how}:\n${answer.lastLines}`);
  return answer;
}

/** Returns an environment that points Compose at the config's `compose` file. An existing COMPOSE_FILE takes precedence. */
export function composeEnvironment(
  env: NodeJS.ProcessEnv,
  { compose = '' }: Pick<Config, 'compose'>,
): NodeJS.ProcessEnv {
  // For default filenames, leave COMPOSE_FILE unset so that Compose also picks up the override file.
  if (env.COMPOSE_FILE || /^(\.\/)?(docker-)?compose\.ya?ml$/.test(compose)) return env;
  return { ...env, COMPOSE_FILE: compose };
}

/** Selects all profiles, to include services that were started under a profile that is no longer active. */
export const EVERY_PROFILE = ['--profile', '*'];

/** Stops and removes the project's containers and networks. Keeps the volumes. */
export async function takeDown(run: DockerRun, ...more: string[]): Promise<void> {
  await runCompose([...EVERY_PROFILE, 'down', '--remove-orphans', ...more], run);
}

interface Section {
  build?: object;
  image?: string;
  ports?: { target: number; published?: string }[];
}

/**
 * Parses the output of `docker compose config --format json`. `ports` maps a service and container port (`db1:5432`) to the published port,
 * where 0 means any free port. Port ranges are skipped, because Docker picks the port. `images` lists the locally built images.
 */
export function parseComposeFile(text: string) {
  const { name: project, services } = JSON.parse(text) as { name: string; services: Record<string, Section> };
  const sections = Object.entries(services);
  const ports = sections.flatMap(([service, { ports = [] }]) =>
    ports.flatMap(({ target, published = '' }): [string, number][] =>
      /^\d+$/.test(published) ? [[`${service}:${target}`, Number(published)]] : [],
    ),
  );
  const images = sections.flatMap(([service, { build, image = `${project}-${service}` }]) => (build ? [image] : []));
  return { project, services: Object.keys(services), ports: new Map(ports), images };
}

export interface Container {
  ID: string;
  Name: string;
  Service: string;
  State: 'created' | 'running' | 'restarting' | 'paused' | 'exited' | 'removing' | 'dead';
  Health?: '' | 'starting' | 'healthy' | 'unhealthy';
  ExitCode?: number;
  Labels?: string;
  Publishers?: { TargetPort: number; PublishedPort: number }[] | null;
}

export async function listContainers(run: DockerRun): Promise<Container[]> {
  const { stdout } = await runCompose(['ps', '--all', '--format', 'json'], run);
  const lines = stdout.split('\n').filter((line) => line !== '');
  return lines.map((line) => JSON.parse(line) as Container);
}

export const isRunning = ({ State }: Container): boolean => State === 'running' || State === 'restarting';

/** Reads the Compose project. If it was started from another folder, `containers` is empty and `elsewhere` holds a message for the user. */
export async function findProject(run: DockerRun) {
  const asking = [runCompose(['config', '--format', 'json'], run), listContainers(run)] as const;
  const [config, containers] = await Promise.all(asking);
  run.signal?.throwIfAborted();
  const file = parseComposeFile(config.stdout);
  const other = containers
    .flatMap(({ Labels = '' }) => /com\.docker\.compose\.project\.working_dir=([^,]+)/.exec(Labels)?.[1] ?? [])
    .find((folder) => !existsSync(folder) || relative(realpathSync(ROOT), realpathSync(folder)).startsWith('..'));
  if (other === undefined) return { ...file, containers, elsewhere: undefined };
  const elsewhere =
    `The Docker project ${file.project} was started from another folder, ${other}. Run ${commandLine(run.env, 'stop')} there, or set\n` +
    `COMPOSE_PROJECT_NAME=another-name here (in ${ROOT}) to get separate containers and data.`;
  return { ...file, containers: [] as Container[], elsewhere };
}

const portsOf = ({ Service, Publishers }: Container): [string, number][] =>
  (Publishers ?? [])
    .filter(({ PublishedPort }) => PublishedPort !== 0)
    .map(({ TargetPort, PublishedPort }) => [`${Service}:${TargetPort}`, PublishedPort]);

/** Chooses the published ports before startup. Running containers keep their current ports unless the user has overridden them. */
export async function chooseDockerPorts(
  config: Project,
  wanted: ReadonlyMap<string, number>,
  containers: readonly Container[],
  env: NodeJS.ProcessEnv,
): Promise<{ env: Record<string, string>; notices: string[] }> {
  const own = new Map(containers.filter(isRunning).flatMap(portsOf));
  const requests = servicesInDocker(config).flatMap(({ title: owner, variable, container }) => {
    const port = wanted.get(container);
    if (port === undefined) return [];
    const isAsked = Boolean(env[variable]) && port !== 0;
    return [{ name: variable, owner, variable, port: isAsked ? port : (own.get(container) ?? port) }];
  });
  // Probe by connecting instead of binding, because Docker can publish ports that this user is not allowed to bind.
  const errorOf = async (port: number) => {
    const isFree = [...own.values()].includes(port) || !(await connects(port).catch(() => false));
    return isFree ? undefined : 'EADDRINUSE';
  };
  const { ports, notices } = await choosePorts(requests, errorOf);
  const chosen = Object.entries(ports).map(([variable, port]) => [variable, String(port)]);
  return { env: Object.fromEntries(chosen) as Record<string, string>, notices };
}

/** Returns the replica number, which Compose appends to the name of each container. */
export const copyOf = ({ Name }: Container): number => Number(/-(\d+)$/.exec(Name)?.[1] ?? 1);

/** Lists the published services in display order. */
export function publishedBy(containers: readonly Container[], config: Project, password: string): Running[] {
  const published = containers.flatMap((container) => {
    return portsOf(container).map(([key, port]) => ({ key, port, copy: copyOf(container) }));
  });
  published.sort((a, b) => a.copy - b.copy);
  return servicesInDocker(config).flatMap((service) => {
    const copies = published.filter(({ key }) => key === service.container);
    return copies.map(({ port, copy }) => ({ service, copy, url: service.url(port, password) }));
  });
}

/** Removes the project's containers and returns whether there were any. To delete the volumes too, set `clean` to the data folder's path. */
export async function stopContainers(given: NodeJS.ProcessEnv, config: Config, clean?: string): Promise<boolean> {
  if (config.compose === undefined) return false;
  const env = composeEnvironment(given, config);
  const docker = await findDocker(env);
  if (docker.kind === 'unusable' && clean !== undefined)
    console.log(`Docker volumes of an earlier start, if any, have not been deleted, because ${docker.why}.`);
  if (docker.kind !== 'usable') return false;
  const { project, containers, elsewhere } = await findProject({ env });
  if (elsewhere !== undefined) console.log(elsewhere);
  if (containers.length > 0) {
    console.log(`Stopping the containers of the Docker project ${project} ...`);
    await takeDown({ env });
  }
  if (clean !== undefined && elsewhere === undefined) await deleteVolumes(clean, project, { env });
  return containers.length > 0;
}

/** Lists the project's volumes and whether this checkout created them. A marker file records that, since all checkouts share one project name. */
async function findVolumes(folder: string, project: string, run: DockerRun) {
  const mark = join(folder, `docker-volumes-of-${project}`);
  return { mark, isOurs: existsSync(mark), volumes: await listVolumes(project, run) };
}

async function listVolumes(project: string, run: DockerRun): Promise<string[]> {
  const filter = ['--quiet', '--filter', `label=com.docker.compose.project=${project}`];
  const { stdout } = await runDocker(['volume', 'ls', ...filter], run);
  return stdout.split('\n').filter((name) => name !== '');
}

/** Marks the volumes as ours before startup. If they already exist and are not ours, returns a warning instead. */
export async function claimVolumes(folder: string, project: string, run: DockerRun): Promise<string | undefined> {
  const { mark, isOurs, volumes } = await findVolumes(folder, project, run);
  if (!isOurs && volumes.length > 0)
    return (
      `The Docker project ${project} already has volumes, which were not created from this folder. Their data is used, and\n` +
      `${commandLine(run.env, 'clean')} will not delete them. To start with separate data, set COMPOSE_PROJECT_NAME=another-name.`
    );
  writeFileSync(mark, '');
  return undefined;
}

/** Runs `copy ... to stdout` in every database that already has data, without changing anything. Returns the outputs. */
export async function askDatabases(
  config: Project,
  copy: string,
  project: string,
  containers: readonly Container[],
  run: DockerRun,
) {
  const volumes = await listVolumes(project, run);
  // The query runs as the superuser, who can only log in inside the container. A stopped database is read in single-user mode.
  const running = ['exec', '-T'];
  const stopped = ['run', '--rm', '--no-TTY', '--no-deps'];
  const asking = servicesOf(config).databases.map(async ({ name: service }) => {
    const isUp = containers.some((container) => container.Service === service && isRunning(container));
    if (!isUp && !volumes.includes(`${project}_${service}-data`)) return '';
    const ask = isUp
      ? 'psql -qX -U postgres -d "$POSTGRES_DB" -c "$0"'
      : 'printf "%s\\n\\n" "$0" | gosu postgres postgres --single -j -D "$PGDATA" "$POSTGRES_DB"';
    const args = ['compose', ...(isUp ? running : stopped), service, 'bash', '-c', ask, copy];
    return (await runDocker(args, run)).stdout;
  });
  return Promise.all(asking);
}

const oldLogOf = (project: string) => `${project}_mongo-data`;

/** Finds the volume with an attempt log of MongoDB 8.2. Returns undefined if it is missing or already copied. */
export async function findOldLog(folder: string, project: string, run: DockerRun) {
  const volume = oldLogOf(project);
  const mark = join(folder, `copied-${volume}`);
  if (existsSync(mark) || !(await listVolumes(project, run)).includes(volume)) return undefined;
  return { volume, setCopied: () => writeFileSync(mark, '') };
}

/** Deletes the project's volumes if they were created from this folder. Throws a `UserError` if the deletion fails. */
async function deleteVolumes(folder: string, project: string, run: DockerRun): Promise<void> {
  const { mark, isOurs, volumes } = await findVolumes(folder, project, run);
  if (volumes.length > 0 && !isOurs) {
    console.log(
      `The volumes of the Docker project ${project} have not been deleted: they were not created from this folder, and may\n` +
        'belong to another one. docker compose down --volumes deletes them.',
    );
  } else if (volumes.length > 0) {
    console.log(`Deleting the volumes of the Docker project ${project} ...`);
    const { ok, lastLines } = await runDocker(['volume', 'rm', ...volumes], run);
    if (!ok) throw new UserError(`The volumes could not be deleted:\n${lastLines}`);
  }
  for (const file of [mark, join(folder, `copied-${oldLogOf(project)}`)]) rmSync(file, { force: true });
}
