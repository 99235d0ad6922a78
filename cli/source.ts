import { Command } from 'commander';
import { pinSettings } from '../config/settings.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { openProjectForProcess } from './project.ts';

export const source = new Command('source')
  .description('runs the API of a source system, which publishes the rows of its tables')
  .argument('[name]', 'name of the source in the config (default: the setting SYSTEM)')
  .action(async (name: string | undefined) => {
    const ownDatabase = process.env.SOURCE_DATABASE_URL;
    const { env, config } = await openProjectForProcess();
    const system = name ?? env.SYSTEM ?? '';
    const { attached } = config.sources[system] ?? {};
    if (attached && !attached.url)
      throw new ConfigurationError(
        `sources.${system}.url is empty. Set the environment variable from which ingestion.config.ts reads it`,
      );
    // While the system is running locally, `running.env` provides each source's database URL.
    const database =
      (process.env.INGESTION_SOURCE_DATABASE_URL ?? ownDatabase) || env[`SOURCE_DATABASE_URL_${system.toUpperCase()}`];
    const { runSource } = await import('../index.ts');
    await runSource(
      pinSettings({ ...env, SYSTEM: system, ...(database && { SOURCE_DATABASE_URL: database }) }),
      config,
    );
  });
