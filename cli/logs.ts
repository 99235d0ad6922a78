import { Command } from 'commander';
import { loadProjectSettings } from '../config/project-settings.ts';

export const logs = new Command('logs')
  .description('follows the logs of the system that start runs')
  .action(async () => {
    const env = loadProjectSettings(true);
    const { followLogs } = await import('../local/screen.ts');
    await followLogs(env);
  });
