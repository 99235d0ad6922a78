import { randomUUID } from 'node:crypto';
import { Command } from 'commander';
import { ConfigurationError, readConfiguration } from '../runtime/configuration.ts';
import { openProject } from './project.ts';

export const notify = new Command('notify').description('tests the channels for notifications');

notify
  .command('test')
  .description('posts a test notification to each channel, and exits with code 1 if one of them fails')
  .argument('[channels...]', 'names of channels, such as slack (default: all)')
  .option('--config <file>', 'uses this config, as desk --config does')
  .action(async (names: string[], { config: file }: { config?: string }) => {
    const { env, config } = await openProject(false, { file });
    const { faultsOfCredentials } = await import('../messages/channels.ts');
    const { post } = await import('../apis/web/notifications/post.ts');
    const { testReport } = await import('../apis/web/notifications/report.ts');
    const { webSettings } = await import('../runtime/settings.ts');
    const known = config.notify.map(({ name }) => name);
    if (known.length === 0)
      throw new ConfigurationError(
        'The config has no channels. Add one, such as notify: [slack(process.env.SLACK_URL)]',
      );
    const unknown = names.find((name) => !known.includes(name));
    if (unknown !== undefined)
      throw new ConfigurationError(`The config has no channel ${unknown}. Use ${known.join(', ')}`);
    const deskUrl = readConfiguration({ DESK_URL: webSettings.DESK_URL }, env).DESK_URL.replace(/\/+$/, '');

    const fail = (problem: string) => {
      process.stderr.write(`${problem}\n`);
      process.exitCode = 1;
    };
    for (const channel of config.notify.filter(({ name }) => names.length === 0 || names.includes(name))) {
      const faults = faultsOfCredentials(channel);
      for (const fault of faults) fail(fault);
      if (faults.length > 0) continue;
      const report = testReport(channel.name, deskUrl || undefined);
      const posted = await post(channel, report, { id: randomUUID(), createdAt: new Date() });
      if (posted.outcome === 'sent') process.stdout.write(`${channel.name}: sent\n`);
      else fail(`${channel.name}: ${posted.problem}`);
    }
  });
