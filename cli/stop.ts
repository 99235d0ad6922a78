import { Command } from 'commander';
import { loadProjectSettings } from '../config/project-settings.ts';

export const stop = new Command('stop')
  .description('stops the system that start runs, and keeps its data')
  .action(async () => {
    loadProjectSettings(true);
    const { loadConfig } = await import('../plugins/preset/load.ts');
    const launcher = await import('../local/start.ts');
    await launcher.stop(process.env, loadConfig);
  });
