import { Command } from 'commander';
import type { Project } from '../local/layout.ts';
import type { FromOptions } from './init/from.ts';
import { openProject } from './project.ts';
import { isError } from '../runtime/errors.ts';

export const init = new Command('init')
  .description('writes a config and a first job for this application, or a project that copies a database')
  .option('--docker', 'also writes a Dockerfile and a Compose file, with the sources in the config')
  .option('--broker', 'writes an example with RabbitMQ (default in a folder without code, and with --docker)')
  .option('--no-broker', 'writes an example that runs on PostgreSQL alone (default in an application)')
  .option('--from <url>', 'attaches the tables of this PostgreSQL database, and writes a config that copies them')
  .optionsGroup('Options for --from:')
  .option('--to <url>', 'the destination (default: DESTINATION_DATABASE_URL, or a database that start creates)')
  .option('--schemas <names>', 'copies only these schemas, separated by commas', (names) => names.split(','))
  .option('--source <name>', 'the name of the source in the config (default: that of the database)')
  .option('--dry-run', 'only says what it would do')
  .option('-y, --yes', 'does not ask for confirmation')
  .option('--take-over', 'copies tables that another project has published, which must not run again')
  .option('--allow-publications', 'continues although a publication of logical replication will include our tables')
  .action(async ({ from, broker, ...options }: Partial<FromOptions> & { broker?: boolean }, command: Command) => {
    if (from === undefined) {
      const stray = command.options.find((one) => one.attributeName() in options && one.long !== '--docker');
      if (stray) command.error(`error: option '${stray.flags}' needs --from`);
      const { initProject } = await import('./init/project.ts');
      process.stdout.write(await initProject(process.cwd(), { broker, docker: options.docker }));
    } else {
      if (broker === false) command.error('error: --from attaches tables, which needs RabbitMQ. Remove --no-broker');
      const { initFrom } = await import('./init/from.ts');
      if (!(await initFrom(process.cwd(), { ...options, from }))) return;
    }
    if (!options.docker) return;
    const { initDocker } = await import('./init/docker.ts');
    process.stdout.write(`\n${await initDocker(process.cwd(), await readProject(broker ?? true))}`);
  });

/** Falls back to an empty project if the config fails to load, since it may need packages or variables that aren't set up yet. */
async function readProject(broker: boolean): Promise<Project> {
  try {
    return (await openProject(true)).config;
  } catch (error) {
    if (!(isError(error) && 'code' in error)) throw error;
    process.stderr.write(`\nThe Compose file gets no sources, because ${error.message}\n`);
    return { kinds: Object.assign(new Map(), { broker }), sources: {}, programs: {} };
  }
}
