import { Command, Option } from 'commander';
import { loadProjectSettings } from '../config/project-settings.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { checkDeskFlags, configOption, type DeskFlags, withDeskFlags } from './desk/flags.ts';
import { print } from './output.ts';

type Switch = 'dryRun' | 'json' | 'definitions' | 'printConfig' | 'giveBack' | 'removeQueues' | 'yes';
type Flags = DeskFlags & { queue?: string; config?: string } & Partial<Record<Switch, true>>;

export const desk = withDeskFlags(new Command('desk'))
  .description('finds the dead-letter queues of RABBITMQ_URL, and runs retries and a dashboard for them in one process')
  .addOption(
    configOption('runs this config instead of the flags, such as the output of --print-config').conflicts([
      'printConfig',
      'giveBack',
      'removeQueues',
      'definitions',
    ]),
  )
  .addOption(
    new Option(
      '--dry-run',
      'prints what --take or --config would take, with the retries and the team of each queue, and exits',
    ).conflicts('printConfig'),
  )
  .option('--print-config', 'prints the config that these flags stand for, and exits')
  .addOption(
    new Option(
      '--give-back',
      'returns the dead and retrying letters to their dead-letter queues, removes our exchanges, and exits',
    ).conflicts('take'),
  )
  .option(
    '--queue <name>',
    'gives back only the messages that we took from this queue, or from those that match a pattern',
  )
  .option('--yes', 'gives them back without asking')
  .addOption(
    new Option('--remove-queues', 'deletes the queues that the desk has declared for itself, and exits').conflicts([
      'take',
      'vhost',
      'giveBack',
    ]),
  )
  .addOption(new Option('--json', 'prints the plan as JSON').conflicts(['printConfig', 'giveBack', 'removeQueues']))
  .addOption(
    new Option(
      '--definitions',
      "prints the plan's queue and policies as a definitions file, which the management UI can import",
    ).conflicts(['take', 'giveBack', 'removeQueues', 'json']),
  )
  .addHelpText(
    'after',
    `
Without --take or --config, the command prints a plan, changes nothing, and needs no database. With DESTINATION_DATABASE_URL, it also knows
what a desk has seen. It always needs the management API.
For notifications, set SLACK_URL, or WEBHOOK_URL and WEBHOOK_SECRET.
If --give-back is killed, repeat it. Up to 100 letters can then be in their queue twice.`,
  )
  .action(async (flags: Flags) => {
    const { take, config, vhost, dryRun, json, printConfig, giveBack, removeQueues, queue, yes } = flags;
    checkDeskFlags(flags);
    if (printConfig && !take) throw new ConfigurationError("--print-config needs --take, as in --take '*'");
    if (dryRun && !take && config === undefined) throw new ConfigurationError('--dry-run needs --take or --config');
    if (json && (take ?? config) !== undefined && !dryRun)
      throw new ConfigurationError('--json only prints a plan. With --take or --config, add --dry-run');
    if (yes && !giveBack) throw new ConfigurationError('--yes needs --give-back');
    if (queue !== undefined && !giveBack) throw new ConfigurationError('--queue needs --give-back');
    const env = loadProjectSettings();
    if (printConfig) print(await (await import('./desk/config.ts')).sourceOf(flags, env));
    else if (config !== undefined) await useConfig(config, flags, env);
    else if (take && dryRun) await (await import('./desk/dry-run.ts')).dryRunOfFlags(flags, env, json === true);
    else if (take) await (await import('./desk/run.ts')).takeQueues(flags, env);
    else if (giveBack)
      process.exitCode = await (
        await import('./desk/leave.ts')
      ).giveBack(env, { queue, virtualHosts: vhost }, yes === true);
    else if (removeQueues) await (await import('./desk/leave.ts')).removeQueues(env);
    else await (await import('./desk/plan.ts')).printPlan(env, flags);
  });

async function useConfig(file: string, { dryRun, json }: Flags, env: NodeJS.ProcessEnv): Promise<void> {
  const config = await (await import('./desk/config-file.ts')).loadDeskConfig(file);
  if (dryRun) await (await import('./desk/dry-run.ts')).dryRunOfConfig(config, env, json === true);
  else await (await import('./desk/run.ts')).runConfig(config, env);
}
