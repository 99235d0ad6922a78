import { Command, Option } from 'commander';
import { loadProjectSettings } from '../config/project-settings.ts';
import type { ApiToken } from '../db/destination/access/api-tokens.ts';
import { findDestination } from './project.ts';

function load() {
  loadProjectSettings();
  return import('../apis/web/access/token-command.ts');
}

export const token = new Command('token').description('manages the API tokens of programs');

token
  .command('create')
  .description('creates a token and prints it once')
  .argument('<name>', 'its name in the audit log, such as that of the program')
  .addOption(
    new Option(
      '--role <role>',
      'what the token allows: a sender can only send jobs, a viewer can only read, and an operator can also make changes',
    )
      .choices(['sender', 'viewer', 'operator'])
      .makeOptionMandatory(),
  )
  .option(
    '--team <name>',
    'limits the role to the queues of this team. It can be repeated',
    (name: string, earlier: string[] | undefined) => [...(earlier ?? []), name],
  )
  .option('--expires <time>', 'how long it is valid, such as 12h, 90d or 1y', '90d')
  .action(async (name: string, options: { role: ApiToken['role']; team?: string[]; expires: string }) =>
    (await load()).printNewToken(await findDestination(), name, options),
  );

token
  .command('list')
  .description('lists the tokens, with their expiry and last use')
  .option('--json', 'prints JSON')
  .action(async (options: { json?: boolean }) => (await load()).printTokens(await findDestination(), options));

token
  .command('revoke')
  .description('makes a token invalid in all processes before it returns, and frees its name')
  .argument('<name>', 'the name of the token')
  .action(async (name: string) => (await load()).printRevocation(await findDestination(), name));
