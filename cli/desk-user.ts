import { Command } from 'commander';
import { DESK_USER_USAGE } from '../apis/web/access/desk-user-usage.ts';
import { loadProjectSettings } from '../config/project-settings.ts';
import { resolvePrefixed } from '../config/settings.ts';
import { findDestination } from './project.ts';

export const deskUser = new Command('desk-user')
  .description('manages the users of the dashboard')
  .argument('[arguments...]', 'one of the commands below')
  .addHelpText('after', `\n${DESK_USER_USAGE.trimEnd()}`)
  .allowUnknownOption()
  .action(async (args: string[]) => {
    const env = loadProjectSettings();
    const { runDeskUser } = await import('../apis/web/access/desk-user.ts');
    process.exitCode = await runDeskUser(args.length > 0 ? await findDestination() : env, args);
  });

/** Hidden command that `start` runs to print login instructions. */
export const firstLogin = new Command('first-login')
  .option('--token')
  .option('--no-password')
  .action(async (options: { token?: boolean; password: boolean }) => {
    const { printFirstLogin } = await import('../apis/web/access/first-operator.ts');
    await printFirstLogin(options.token ? await findDestination() : resolvePrefixed(process.env), options);
  });
