import { Command } from 'commander';
import { openProjectForProcess } from './project.ts';

async function run(): Promise<void> {
  const { env, config } = await openProjectForProcess();
  const { runWeb } = await import('../index.ts');
  await runWeb(env, config);
}

export const web = new Command('web')
  .description('runs the web process: the dashboard, the dead-letter desk, and the HTTP API of your kinds')
  .action(run);

/** Legacy name for `web`. This is a separate command because Commander would list an alias in the help. */
export const storefront = new Command('storefront').description('another name for web').action(run);
