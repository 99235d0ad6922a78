import { Command } from 'commander';
import {
  EXIT_CODES,
  inTerminal,
  type ListOptions,
  refusingMistakes,
  subcommand,
  type WebOptions,
  withLimit,
} from './web-command.ts';

const load = () => import('./api-client/lanes.ts');

export const lanes = refusingMistakes(new Command('lanes').description('lists, pauses and resumes lanes')).addHelpText(
  'afterAll',
  EXIT_CODES,
);

subcommand(lanes, 'list', 'lists the lanes with their backlog', true).action((options: WebOptions) =>
  inTerminal(options, async (terminal) => (await load()).listLanes(terminal)),
);

const CHANGES = {
  pause: 'pauses a lane, given its name or one of its kinds. Running attempts finish',
  resume: 'resumes a lane, given its name or one of its kinds',
};
for (const [change, description] of Object.entries(CHANGES))
  subcommand(lanes, `${change} <name>`, description).action((name: string, options: WebOptions) =>
    inTerminal(options, async (terminal) => (await load()).changeLane(terminal, change, name)),
  );

export const groups = refusingMistakes(
  new Command('groups').description('lists the groups of jobs that are blocked or held, and releases held ones'),
).addHelpText('afterAll', EXIT_CODES);

withLimit(
  subcommand(
    groups,
    'blocked [id]',
    'lists the blocked groups, or, given the ID of a dead letter, the jobs that wait behind it',
  ),
).action((id: string | undefined, options: ListOptions) =>
  inTerminal(options, async (terminal) => (await load()).listBlocked(terminal, id, options)),
);

withLimit(subcommand(groups, 'held', 'lists the groups that a handler has held')).action((options: ListOptions) =>
  inTerminal(options, async (terminal) => (await load()).listHeld(terminal, options)),
);

subcommand(
  groups,
  'release <id>',
  'ends the hold on the group of the job with this ID, and makes its retries due',
).action((id: string, options: WebOptions) =>
  inTerminal(options, async (terminal) => (await load()).releaseGroup(terminal, id)),
);
