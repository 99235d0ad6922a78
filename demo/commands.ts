import { mkdir } from 'node:fs/promises';
import { loadProjectSettings } from '../config/project-settings.ts';
import { BROKER_PROGRAMS, installForProject } from '../local/install.ts';
import { dataFolder } from '../runtime/data-folder.ts';
import { loadSample } from './sample.ts';
import { UserError } from '../local/user-error.ts';

const demonstration = async () => (await import('../ingestion.config.ts')).default;

/** Commands used by this repository's Makefile. They do not ship with the package. */
const COMMANDS: Record<string, () => Promise<void>> = {
  sample: async () => loadSample(process.env, await demonstration()),
  'sample-desk': async () => (await import('./sample-desk.ts')).loadDeskSample(process.env, await demonstration()),
  'fix-services': async () => (await import('./sample-desk.ts')).fixServices(process.env, await demonstration()),
  // Installs the server programs that tests and benchmarks need. They run without Docker, even if the system itself uses it.
  requirements: async () => {
    const folder = dataFolder({});
    // Restrict the folder to its owner, because starting the system later stores data here.
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await installForProject(['redis-server', ...BROKER_PROGRAMS], folder, process.env, { say: console.log });
  },
};

loadProjectSettings(true);
try {
  await COMMANDS[process.argv[2] ?? '']?.();
} catch (error) {
  if (!(error instanceof UserError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
