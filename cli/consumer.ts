import { Command } from 'commander';
import { openProjectForProcess } from './project.ts';

export const consumer = new Command('consumer')
  .description('runs a consumer, which processes messages; start several to process more at once')
  .option('--lanes <names>', 'processes only these lanes, separated by commas, such as payments')
  .action(async ({ lanes }: { lanes?: string }) => {
    const { env, config } = await openProjectForProcess();
    if (lanes !== undefined) env.LANES = lanes;
    const program = (await import('../plugins/preset/clone.ts')).findOwnConsumer();
    if (program === undefined) return (await import('../index.ts')).runConsumer(env, config);

    // The project has its own consumer script, which reads its settings from the environment. The quarantine process reruns this command,
    // so it runs that script too.
    Object.assign(process.env, env);
    const { createLogger } = await import('../runtime/logger.ts');
    const logger = createLogger('consumer', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
    for (const warning of config.warnings) logger.warn(warning);
    await (await import('../config/import-file.ts')).importFile(program);
  });
