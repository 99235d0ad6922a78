// Runs a real service as child processes, in a temporary folder.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ProcessError, runToEnd, startProcess } from '../../local/services/process.ts';
import '../harness/end-with-worker.ts';
import { LONGEST_WAIT } from '../harness/eventually.ts';
import type { RealService } from './real-services.ts';
import { build, type Words } from './toolchains.ts';
import { type Run, type Service, shovel, type World } from './world.ts';

/** Spring does not decode the password in a URL, so it gets the parts. */
function settingsOf(url: string) {
  const { host, pathname, username, password } = new URL(url);
  return {
    BROKER_URL: url,
    BROKER_ADDRESS: host,
    BROKER_VHOST: pathname.slice(1),
    BROKER_USER: username,
    BROKER_PASSWORD: decodeURIComponent(password),
  };
}

/** Declares the topology of a service. Its worker runs after a call of `start`. */
export async function prepareService(world: World, real: RealService) {
  const { name, queue, errorQueue } = real.expected;
  const folder = await build(real.folder, real.toolchain);
  const commands = real.commandsIn(folder);
  const cwd = await mkdtemp(join(tmpdir(), 'framework-'));
  world.onTestFinished(() => rm(cwd, { recursive: true }));
  const env = { ...process.env, ...settingsOf(world.url), VARIANT: real.variant, PYTHONPATH: folder };
  const commandOf = ([file, ...args]: Words) => ({
    name,
    file,
    args,
    cwd,
    env,
    signal: AbortSignal.timeout(LONGEST_WAIT),
  });
  await writeFile(join(cwd, 'runs'), '');
  await runToEnd(commandOf(commands.declare));

  const service: Service = {
    send: (...numbers) => runToEnd(commandOf([...commands.send, ...numbers.map((n) => `pay-${1001 + n}`)])),
    async runs() {
      const lines = (await readFile(join(cwd, 'runs'), 'utf8')).matchAll(/^(\S+) (\S+)\n/gm);
      return [...lines].map(([, outcome, message]) => ({ outcome, message }) as Run);
    },
    faults: [],
    setFixed: (isFixed) => (isFixed ? writeFile(join(cwd, 'fixed'), '') : rm(join(cwd, 'fixed'))),
    recover: async () =>
      commands.requeue ? runToEnd(commandOf(commands.requeue)) : shovel(world, await world.take(errorQueue), queue),
  };
  function start(): void {
    const worker = startProcess({ ...commandOf(commands.work), signal: undefined });
    world.onTestFinished(worker.kill);
    void worker.exited.then((how) => service.faults.push(new ProcessError(name, how, worker.lastLines())));
  }
  return { ...service, start, folders: [folder, cwd] };
}
