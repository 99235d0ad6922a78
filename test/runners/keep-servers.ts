import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, openSync, readFileSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../../local/services/ports.ts';
import { DATA_FOLDER_VARIABLE, endProcesses, findLeftovers, findProcess } from '../../local/services/process.ts';
import { replaceFile } from '../../runtime/replace-file.ts';
import { KEPT_FILE, type KeptServers, readKeptServers } from '../harness/kept-servers.ts';
import { createServersFolder, type Started, startServers } from '../harness/servers.ts';

/** `make servers` and `make servers-stop`: test servers that stay up between test runs. */
const COMMANDS: Record<string, () => Promise<void>> = { start, stop, keep };
await COMMANDS[process.argv[2] ?? '']?.();

/** Replaces the servers of this checkout with new ones, which a background process owns. */
async function start(): Promise<void> {
  await stop();
  const folder = await createServersFolder();
  const logFile = join(folder, 'keeper.log');
  const log = openSync(logFile, 'a');
  const keeper = fork(import.meta.filename, ['keep', folder], {
    detached: true,
    stdio: ['ignore', log, log, 'ipc'],
    env: { ...process.env, [DATA_FOLDER_VARIABLE]: folder },
  });
  await Promise.race([once(keeper, 'message'), once(keeper, 'exit')]);
  if (!existsSync(KEPT_FILE)) {
    console.error(`The servers did not start:\n${readFileSync(logFile, 'utf8')}\nTheir logs are in ${folder}.`);
    process.exit(1);
  }
  keeper.disconnect();
  keeper.unref();
  console.log(`The tests now reuse the servers in ${folder}. Stop them with make servers-stop.`);
}

/** Also works if the background process was killed. */
async function stop(): Promise<void> {
  const kept = await readKeptServers();
  if (!kept) return;
  for (const folder of [join(kept.folder, 'run'), kept.folder]) await endProcesses(await findLeftovers(folder));
  await rm(kept.folder, { recursive: true, force: true, maxRetries: 5 });
  await rm(KEPT_FILE, { force: true });
}

/** Runs the servers until they are stopped, or until the checkout is deleted. */
async function keep(): Promise<void> {
  const folder = process.argv[3] ?? '';
  const started: Started = [];
  const servers = await startServers(folder, started);
  const keeper = { pid: process.pid, started: (await findProcess(process.pid))?.started ?? '' };
  const kept: KeptServers = { keeper, folder, lockPort: await freePort(), servers };
  await replaceFile(KEPT_FILE, JSON.stringify(kept), 0o600);
  // The callback ignores the error if the command was interrupted in the meantime.
  process.send?.('ready', () => undefined);
  while ((await readKeptServers())?.folder === folder) await sleep(5_000);
  await Promise.allSettled(started.map((server) => server.kill()));
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
