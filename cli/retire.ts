import { Command } from 'commander';
import { ConfigurationError, readConfiguration } from '../runtime/configuration.ts';
import { openProject } from './project.ts';

export const retire = new Command('retire')
  .description('takes a source or some of its tables out of the balance, once the config no longer names them')
  .argument('<source>', 'name of the source, as balance lists it, such as billing or queue:billing.events')
  .argument('[tables...]', 'names of its tables, such as public.invoices (default: the whole source)')
  .option('--dry-run', 'only counts the messages')
  .addHelpText(
    'after',
    `
If the config still names a table, only the kinds that were removed from it are retired.
The rows in the destination stay as they are. Their messages get the state "deleted", as do discarded ones.
Nothing changes while one of the messages waits for a retry or is a dead letter. The command can be repeated.`,
  )
  .action(async (source: string, tables: string[], { dryRun: isDryRun = false }: { dryRun?: boolean }) => {
    const { env, config } = await openProject();
    const { retire: run } = await import('../apis/source/retire.ts');
    const { listSourceApis } = await import('../apis/web/configuration.ts');
    const { HTTP_SOURCE, SCHEDULE_SOURCE, SEND_IN_SOURCE } = await import('../messages/outgoing.ts');
    const { createLogger } = await import('../runtime/logger.ts');
    const { destinationSettings } = await import('../runtime/settings.ts');
    const { FOLLOW_UP_SOURCE } = await import('../messages/outgoing.ts');
    if (source === HTTP_SOURCE) throw new ConfigurationError('Messages that arrived over HTTP cannot be retired');
    if (source === SEND_IN_SOURCE) throw new ConfigurationError('Messages of sendIn cannot be retired');
    if (source === FOLLOW_UP_SOURCE) throw new ConfigurationError('Follow-ups cannot be retired');
    if (source === SCHEDULE_SOURCE) throw new ConfigurationError('The runs of schedules cannot be retired');
    const { receivingSourcesOf } = await import('../apis/web/plugin.ts');
    const receiving = (await receivingSourcesOf(config.kinds)).find((one) => one.source === source);
    if (receiving)
      throw new ConfigurationError(
        `Remove the ${receiving.by} of source ${source} from the config, and restart the processes first`,
      );
    const isListed = listSourceApis(env.SOURCE_API_URLS ?? '').some(({ system }) => system === source);
    if (tables.length === 0 && isListed)
      throw new ConfigurationError(
        `Stop source ${source} and remove it from the config and from SOURCE_API_URLS first, or name the tables to retire`,
      );
    (await import('../db/destination/address.ts')).requireAddress(env);
    const messages = await run({
      ...{ source, tables, isDryRun, sources: config.sources },
      destinationUrl: readConfiguration(destinationSettings, env).DESTINATION_DATABASE_URL,
      logger: createLogger('retire', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' }),
    });
    const what = tables.join(', ') || `source ${source}`;
    process.stdout.write(`Messages of ${what} that ${isDryRun ? 'would be' : 'were'} retired: ${messages}\n`);
    if (messages === 0)
      process.stdout.write('Nothing is left to retire under this name. The command balance lists the sources.\n');
  });
