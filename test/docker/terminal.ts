import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { ProcessError, startProcess, SUCCESS, untilReady } from '../../local/services/process.ts';
import { ADDRESS_FILE } from '../../runtime/data-folder.ts';
import { withoutSettings } from '../harness/environment.ts';
import '../harness/end-with-worker.ts';

/** In milliseconds. The first start downloads and builds all images. */
const START_TIMEOUT = 20 * 60_000;

/** Runs commands in a folder as a user would. Its Compose project has a unique name, so the user's own containers and volumes are safe. */
export function openTerminal(cwd: string) {
  const env = {
    ...withoutSettings(process.env),
    NODE_ENV: undefined,
    // Without an engine, the start must fail instead of running without Docker.
    RUN_WITH: 'docker',
    COMPOSE_PROJECT_NAME: `order-ingestion-test-${randomBytes(4).toString('hex')}`,
  };
  const begin = (command: string) => {
    const lines: string[] = [];
    const onLine = (line: string) => lines.push(line);
    const child = startProcess({ name: command, file: 'sh', args: ['-c', command], cwd, env, onLine });
    return { ...child, output: () => lines.join('\n') };
  };
  /** Resolves with the output. Rejects with its end if the command fails. */
  const run = async (command: string): Promise<string> => {
    const child = begin(command);
    const how = await child.exited;
    if (how !== SUCCESS) throw new ProcessError(command, how, child.lastLines());
    return child.output();
  };
  return {
    run,
    /** Runs a command that starts the system. Resolves when it is ready, with the addresses that it has saved as `settings`. */
    async start(command: string) {
      const launcher = begin(command);
      await untilReady(launcher, () => Promise.resolve(launcher.output().includes('Ctrl-C stops')), START_TIMEOUT);
      return { ...launcher, settings: parseEnv(readFileSync(join(cwd, '.local', ADDRESS_FILE), 'utf8')) };
    },
    /** Removes the project's containers, volumes and images. It never rejects, because that would hide why a test has failed. */
    removeProject: (): Promise<string> => begin('docker compose down --volumes --rmi local --timeout 0').exited,
  };
}
