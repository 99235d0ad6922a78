import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { reasonOf } from '../runtime/errors.ts';
import type { Requirement } from './service.ts';
import { findOnPath, startProcess } from './services/process.ts';
import { findRabbitmq } from './services/servers.ts';
import { unpackPackages, withUnpacked } from './unpack.ts';
import { UserError } from './user-error.ts';

export interface Machine {
  isRoot: boolean;
  packageManager: 'apt-get' | 'dnf' | 'brew' | undefined;
  hasSystemd: boolean;
}

const PACKAGES: Record<NonNullable<Machine['packageManager']>, Record<Requirement, string>> = {
  'apt-get': { 'redis-server': 'redis-server', 'rabbitmq-server': 'rabbitmq-server', epmd: 'erlang-base' },
  dnf: { 'redis-server': 'redis', 'rabbitmq-server': 'rabbitmq-server', epmd: 'erlang-erts' },
  brew: { 'redis-server': 'redis', 'rabbitmq-server': 'rabbitmq', epmd: 'erlang' },
};

interface Installer {
  say: (text: string) => void;
  signal?: AbortSignal;
}

export const BROKER_PROGRAMS: readonly Requirement[] = ['rabbitmq-server', 'epmd'];

/** Lists the required programs that are not installed. */
export const missingRequirements = (needed: readonly Requirement[], path = process.env.PATH): Requirement[] =>
  needed.filter((program) => !(program === 'rabbitmq-server' ? findRabbitmq(path) : findOnPath(program, path)));

/** Installs missing servers when running as root on Debian. Otherwise throws a `UserError` with installation instructions. */
async function installRequirements(needed: readonly Requirement[], installer: Installer): Promise<void> {
  const missing = missingRequirements(needed);
  if (missing.length === 0) return;
  const plan = planInstallation(missing, thisMachine());
  if (plan.advice !== undefined) throw new UserError(plan.advice);
  installer.say(`Missing: ${missing.join(', ')}.`);
  const failure = await installByApt(plan.packages, () => missingRequirements(needed).length === 0, installer);
  if (failure !== undefined) throw new UserError(failure);
}

/**
 * Installs missing server programs and resolves with an environment that has them on its PATH. For non-root users on Debian, the programs
 * are unpacked into the data folder instead of being installed system-wide.
 */
export async function installForProject(
  needed: readonly Requirement[],
  folder: string,
  env: NodeJS.ProcessEnv,
  installer: Installer,
): Promise<NodeJS.ProcessEnv> {
  const found = await withUnpacked(env, folder);
  if (missingRequirements(needed, found.PATH).length === 0) return found;
  const { isRoot, packageManager } = thisMachine();
  if (isRoot || packageManager !== 'apt-get') {
    await installRequirements(needed, installer);
    return env;
  }
  // Unpacking replaces the whole folder, so programs unpacked earlier must be downloaded again. Search the original PATH, which excludes them.
  const missing = missingRequirements(needed, env.PATH);
  const packages = [...new Set(missing.map((requirement) => PACKAGES['apt-get'][requirement]))];
  installer.say(`Downloading ${packages.join(', ')} to ${folder} with apt-get, which takes about a minute ...`);
  try {
    await unpackPackages(packages, folder, installer.signal);
  } catch (error) {
    installer.signal?.throwIfAborted();
    installer.say(`That has failed: ${reasonOf(error)}`);
    await installRequirements(needed, installer);
  }
  return withUnpacked(env, folder);
}

export function thisMachine(): Machine {
  return {
    isRoot: process.getuid?.() === 0,
    packageManager: (['apt-get', 'dnf', 'brew'] as const).find((manager) => findOnPath(manager)),
    // This folder exists only if systemd has booted the machine.
    hasSystemd: existsSync('/run/systemd/system'),
  };
}

/** Returns either the packages to install or manual instructions. Automatic installation requires apt-get and root. */
export function planInstallation(missing: readonly Requirement[], { packageManager, isRoot, hasSystemd }: Machine) {
  const heading = `These programs are needed and not installed: ${missing.join(', ')}.`;
  if (packageManager === undefined) {
    const what = 'Install them so that these programs are on the PATH. epmd is part of Erlang.';
    return { advice: `${heading}\n${what}\nThey do not need to run as services.` };
  }
  const packages = [...new Set(missing.map((requirement) => PACKAGES[packageManager][requirement]))];
  if (packageManager === 'apt-get' && isRoot) return { packages };
  const sudo = isRoot ? '' : 'sudo ';
  const names = packages.join(' ');
  const command = {
    'apt-get': `${sudo}apt-get update && ${sudo}apt-get install -y --no-install-recommends ${names}`,
    dnf: `${sudo}dnf install -y ${names}`,
    brew: `brew install ${names}`,
  }[packageManager];
  const hint =
    'If they are installed, add their folder to the PATH. Otherwise run this, and then the same command again:';
  const advice = `${heading}\n${hint}\n\n  ${command}`;
  // Debian's packages start a service, which is not needed and occupies the default port.
  const services = packageManager === 'apt-get' ? packages.filter((name) => name.endsWith('-server')) : [];
  if (!hasSystemd || services.length === 0) return { advice };
  const about =
    'The second line stops the services that the first one starts. They are not needed. If you keep them, they occupy\n' +
    'their default ports, and this command chooses and shows others.';
  return { advice: `${advice}\n  sudo systemctl disable --now ${services.join(' ')}\n\n${about}` };
}

/** Installs Debian packages and verifies the result with `isThere`. Resolves with an error message, or undefined on success or abort. */
export async function installByApt(
  packages: readonly string[],
  isThere: () => boolean,
  { say, signal }: Installer,
): Promise<string | undefined> {
  say(`Installing ${packages.join(', ')} with apt-get, which takes about a minute ...`);
  const allowServices = keepServicesFromStarting();
  const apt = ['apt-get', '-q', '-o', 'DPkg::Lock::Timeout=300'];
  const commands = [
    // Finish any interrupted package configuration first, or every install would fail.
    ['dpkg', '--configure', '-a'],
    [...apt, 'update'],
    [...apt, 'install', '-y', '--no-install-recommends', ...packages],
  ];
  let output = '';
  try {
    for (const [file = '', ...args] of commands) {
      if (signal?.aborted) return undefined;
      const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive', NEEDRESTART_SUSPEND: '1' };
      const child = startProcess({ name: file, file, args, env });
      const interrupt = () => child.signal('SIGINT');
      signal?.addEventListener('abort', interrupt, { once: true });
      await child.exited;
      signal?.removeEventListener('abort', interrupt);
      output += `${child.lastLines()}\n`;
    }
  } finally {
    allowServices();
  }
  return signal?.aborted || isThere() ? undefined : `apt-get could not install ${packages.join(', ')}:\n${output}`;
}

/**
 * Prevents Debian packages from starting their services until the returned function is called. Writes a `policy` script that exits with 101, which
 * denies the start. An administrator's existing script is left alone, but a stale script from our own interrupted install is overwritten.
 */
export function keepServicesFromStarting(policy = '/usr/sbin/policy-rc.d'): () => void {
  const why = '# Put here by order-ingestion while it installs packages, so that no system service starts.';
  const ours = `#!/bin/sh\n${why}\nexit 101\n`;
  if (existsSync(policy) && readFileSync(policy, 'utf8') !== ours) return () => undefined;
  writeFileSync(policy, ours, { mode: 0o755 });
  const remove = () => rmSync(policy, { force: true });
  process.once('exit', remove);
  return () => {
    process.off('exit', remove);
    remove();
  };
}
