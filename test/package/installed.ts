import { cp, mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { inject } from 'vitest';
import { passOver } from '../../apis/web/access/first-operator.ts';
import { buildCommonJs } from '../../build/commonjs.ts';
import { LIGHT_TARBALL, packLight } from '../../build/light.ts';
import { buildTypes } from '../../build/types.ts';
import { freePort } from '../../local/services/ports.ts';
import { DATA_FOLDER_VARIABLE, runToEnd, startProcess, untilReady } from '../../local/services/process.ts';
import manifest from '../../package.json' with { type: 'json' };
import { ROOT } from '../../runtime/data-folder.ts';
import { replaceFile } from '../../runtime/replace-file.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import type { SystemUrls } from '../harness/system.ts';
import { withoutSettings } from '../harness/environment.ts';

const PORTS = { consumer: 'CONSUMER_HTTP_PORT', web: 'WEB_HTTP_PORT', source: 'HTTP_PORT' };

const npm = (cwd: string, ...args: string[]) => runToEnd({ name: `npm ${args[0] ?? ''}`, file: 'npm', args, cwd });

/** Resolves with a folder that all workers of this run share. The first caller fills it, and the others wait. */
async function sharedFolder(name: string, fill: (folder: string) => Promise<unknown>): Promise<string> {
  const folder = join(inject('services').folder, name);
  const errorFile = `${folder}.error`;
  if (await mkdir(folder).then(() => true, passOver('EEXIST')))
    await replaceFile(errorFile, await fill(folder).then(() => '', String));
  const error = await eventually(() => readFile(errorFile, 'utf8'), Infinity);
  if (error !== '') throw new Error(error);
  return folder;
}

/** Packs this package once for each test run, and resolves with the path of the tarball. */
export async function packPackage(): Promise<string> {
  const folder = await sharedFolder('packed', async (to) => {
    // The global setup has built the programs.
    await Promise.all([buildTypes(), buildCommonJs()]);
    await npm(ROOT, 'pack', '--ignore-scripts', '--pack-destination', to);
  });
  return join(folder, `${manifest.name}-${manifest.version}.tgz`);
}

/** Like `packPackage`, for the light edition, which reuses its types. */
export async function packLightPackage(): Promise<string> {
  await packPackage();
  return join(await sharedFolder('packed-light', packLight), LIGHT_TARBALL);
}

/** Installs the light edition beside other packages, and resolves with their folder. Fails if one of them asks for another Node. */
export async function installLight(others: readonly string[]): Promise<string> {
  const tarball = await packLightPackage();
  const flags = ['--save-exact', '--engine-strict', '--prefer-offline', '--no-audit', '--no-fund'];
  return sharedFolder('installed-light', (to) => npm(to, 'install', '--prefix', to, tarball, ...others, ...flags));
}

/** Installs the packed package once for each test run, as users do. Projects in its folder can import it, and need unique names. */
export async function installPackage() {
  const tarball = await packPackage();
  const folder = await sharedFolder('installed', (to) =>
    npm(to, 'install', tarball, '--prefer-offline', '--no-audit', '--no-fund'),
  );

  const command = (cwd: string, args: readonly string[], env: Record<string, string> = {}) => ({
    ...{ name: args.join(' '), file: join(folder, 'node_modules/.bin/order-ingestion'), args, cwd },
    env: { ...withoutSettings(process.env), [DATA_FOLDER_VARIABLE]: inject('services').folder, ...env },
  });
  const children: ReturnType<typeof startProcess>[] = [];
  return {
    folder,
    tarball,
    command,
    /** Copies an example from this repository. Resolves with the folder of the new project. */
    async copyExample(name: string): Promise<string> {
      const filter = (path: string) => !/\/(node_modules|\.local)$/.test(path);
      await cp(join(ROOT, 'examples', name), join(folder, name), { recursive: true, filter });
      return join(folder, name);
    },
    /** Runs a command in a project until it ends. Rejects with its output if it fails. */
    run: (project: string, ...args: string[]) => runToEnd(command(project, args)),
    /** Starts a process of a project and resolves when it is ready. */
    async start(project: string, name: keyof typeof PORTS, urls: SystemUrls, more: Record<string, string> = {}) {
      const port = await freePort();
      const env = {
        ...{ RABBITMQ_URL: urls.rabbitmq, RABBITMQ_MANAGEMENT_URL: urls.management, [PORTS[name]]: `${port}` },
        ...{ DESTINATION_DATABASE_URL: urls.endput, ATTEMPT_LOG_URL: urls.attemptLog, RETRY_DELAYS: '200ms' },
        ...OPEN_DESK,
      };
      const child = startProcess(command(project, [name], { ...env, ...more }));
      children.push(child);
      const url = `http://127.0.0.1:${port}`;
      await untilReady(child, async () => (await fetch(`${url}/health/ready`)).ok, 300_000);
      return { ...child, url };
    },
    /** Stops all processes. */
    stop: () => Promise.all(children.splice(0).map((child) => child.stop())),
  };
}
