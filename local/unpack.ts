import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { runToEnd } from './services/process.ts';

/** The folder where programs are unpacked for non-root users. */
const rootOf = (folder: string) => join(folder, 'programs');

/**
 * Downloads Debian packages and their missing dependencies, and unpacks them into the data folder. Does not require root or modify anything
 * outside that folder. Rejects if apt-get fails.
 */
export async function unpackPackages(packages: readonly string[], folder: string, signal?: AbortSignal): Promise<void> {
  const unfinished = `${rootOf(folder)}.unfinished`;
  await rm(unfinished, { recursive: true, force: true });
  const archives = join(unfinished, 'cache', 'archives');
  const root = join(unfinished, 'root');
  for (const path of [join(unfinished, 'state', 'lists', 'partial'), join(archives, 'partial'), root])
    await mkdir(path, { recursive: true });
  const options = {
    ...{ 'Dir::State': join(unfinished, 'state'), 'Dir::State::status': '/var/lib/dpkg/status' },
    ...{ 'Dir::Cache': join(unfinished, 'cache'), 'Debug::NoLocking': '1' },
  };
  const apt = ['-q', ...Object.entries(options).flatMap(([name, value]) => ['-o', `${name}=${value}`])];
  const run = (file: string, ...args: string[]) => runToEnd({ name: file, file, args, signal });
  await run('apt-get', ...apt, 'update');
  await run('apt-get', ...apt, 'install', '-y', '--no-install-recommends', '--download-only', ...packages);
  for (const file of (await readdir(archives)).filter((name) => name.endsWith('.deb')))
    await run('dpkg', '-x', join(archives, file), root);
  // This script hard-codes Erlang's usual installation folder, so point it to ours.
  const erl = join(root, 'usr', 'lib', 'erlang', 'bin', 'erl');
  if (existsSync(erl)) {
    const place = join(rootOf(folder), 'usr', 'lib', 'erlang');
    await writeFile(erl, (await readFile(erl, 'utf8')).replaceAll('/usr/lib/erlang', place));
  }
  // Rename last, so that an interrupted installation is not mistaken for a complete one.
  await rm(rootOf(folder), { recursive: true, force: true });
  await rename(root, rootOf(folder));
  await rm(unfinished, { recursive: true });
}

/** Returns `env` with the unpacked programs prepended to PATH and their libraries prepended to LD_LIBRARY_PATH. */
export async function withUnpacked(env: NodeJS.ProcessEnv, folder: string): Promise<NodeJS.ProcessEnv> {
  const usr = join(rootOf(folder), 'usr');
  if (!existsSync(usr)) return env;
  const list = (...paths: (string | undefined)[]) => paths.filter((path) => path).join(delimiter);
  const libraries = (await readdir(join(usr, 'lib'))).filter((name) => name.endsWith('-linux-gnu'));
  return {
    ...env,
    PATH: list(join(usr, 'lib', 'rabbitmq', 'bin'), join(usr, 'bin'), env.PATH),
    LD_LIBRARY_PATH: list(...libraries.map((name) => join(usr, 'lib', name)), env.LD_LIBRARY_PATH),
  };
}
