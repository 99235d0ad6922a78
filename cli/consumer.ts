import { Command } from 'commander';
import { openProjectForProcess } from './project.ts';
import type { Config } from '../config/define.ts';
import { pinSettings } from '../config/settings.ts';
import { ConfigurationError } from '../runtime/configuration.ts';

export const consumer = new Command('consumer')
  .description('runs a consumer, which processes background jobs and messages. Start several to process more at once')
  .option('--lanes <names>', 'processes only these lanes, separated by commas, such as payments')
  .option('--until-idle', 'runs the jobs that are due, and then exits. It needs broker: false')
  .option('--max-time <time>', 'with --until-idle, exits within this time, such as 50s')
  .action(async ({ lanes, untilIdle, maxTime }: { lanes?: string; untilIdle?: true; maxTime?: string }) => {
    if (maxTime !== undefined && !untilIdle) throw new ConfigurationError('--max-time needs --until-idle');
    const { env, config } = await openProjectForProcess();
    if (lanes !== undefined) env.LANES = lanes;
    if (untilIdle) return runUntilIdle(env, config, maxTime);
    await (await import('../index.ts')).runConsumer(pinSettings(env), config);
  });

async function runUntilIdle(env: NodeJS.ProcessEnv, config: Config, maxTime: string | undefined): Promise<void> {
  const { forConsumer } = await import('../config/start-options.ts');
  const { runConsumer } = await import('../consumer/process.ts');
  const { createShortRun } = await import('../consumer/until-idle/run.ts');
  const shortRun = createShortRun(config.kinds, maxTime, '--max-time');
  await runConsumer(env, config.kinds, config.listeners, { ...forConsumer(config), shortRun });
}
