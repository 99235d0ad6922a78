import { Command } from 'commander';
import { openProjectForProcess } from './project.ts';

export const web = new Command('web')
  .description('runs the web process: the dashboard, the dead-letter desk, and the HTTP API of your kinds')
  .action(async () => {
    const { env, config } = await openProjectForProcess();
    const { runWeb } = await import('../index.ts');
    await runWeb(env, config);
  });
