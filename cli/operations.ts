import { Command } from 'commander';
import {
  asksWeb,
  EXIT_CODES,
  inTerminal,
  type ListOptions,
  refusingMistakes,
  subcommand,
  type WaitOptions,
  withLimit,
  withWait,
} from './web-command.ts';

const load = () => import('./api-client/operations.ts');

export const operations = refusingMistakes(
  new Command('operations').description('follows, pauses, resumes and cancels redrives and other operations'),
).addHelpText('afterAll', EXIT_CODES);

withLimit(subcommand(operations, 'list', 'lists the operations, newest first', true))
  .option('--kind <name>', 'only operations with jobs of this kind')
  .action((options: ListOptions & { kind?: string }) =>
    inTerminal(options, async (terminal) => (await load()).listOperations(terminal, options)),
  );

withWait(subcommand(operations, 'show <id>', 'shows the progress of an operation')).action(
  (id: string, options: WaitOptions) =>
    inTerminal(options, async (terminal) => (await load()).showOperation(terminal, id, options)),
);

const changing = (change: string, description: string): Command =>
  subcommand(operations, `${change} <id>`, description).action((id: string, options: WaitOptions) =>
    inTerminal(options, async (terminal) => (await load()).changeOperation(terminal, change, id, options)),
  );
changing('pause', 'pauses an operation');
withWait(changing('resume', 'resumes an operation that was paused, or stopped by its canary'));
changing('cancel', 'cancels an operation. The dead letters that it has not reached stay as they are');

export const audit = withLimit(
  asksWeb(new Command('audit').description('lists the audit log: who did what, newest first')),
)
  .addHelpText(
    'after',
    `
Actors:
  NAME                    a user with a password
  token:NAME              an API token
  sso:NAME                a user of single sign-on
  host:NAME               a user of the application that mounts the dashboard
  host:link               anyone with the login link of a dashboard without a config
  system:NAME             an application that has canceled a job or run it now
  command line (ACCOUNT)  a command such as token, and the account that ran it
  desk-user (ACCOUNT)     the command desk-user, and the account that ran it
Rejected requests are summed up in at most 41 entries per minute and web process. Its log has all of them.`,
  )
  .addHelpText('after', EXIT_CODES)
  .action((options: ListOptions) =>
    inTerminal(options, async (terminal) => (await load()).listAudit(terminal, options)),
  );
