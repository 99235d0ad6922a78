import { Command } from 'commander';
import type { AddOptions } from './desk/known.ts';
import {
  addValue,
  EXIT_CODES,
  inTerminal,
  type ListOptions,
  readFilter,
  refusingMistakes,
  subcommand,
  type WebOptions,
  withLimit,
} from './web-command.ts';

const load = () => import('./desk/known.ts');

const QUEUE = "the queue in which the messages die, or a pattern such as 'billing.*'. It can be repeated";

export const known = refusingMistakes(
  new Command('known').description('lists, adds and removes known causes, whose letters do not alert anyone'),
).addHelpText('afterAll', EXIT_CODES);

withLimit(subcommand(known, 'list', 'lists the known causes with their letters', true))
  .option('--queue <name>', QUEUE, addValue)
  .action((options: ListOptions & { queue?: string[] }) =>
    inTerminal(options, async (terminal) => (await load()).listKnown(terminal, options)),
  );

subcommand(known, 'add', 'mutes the present and future letters of a selection. Adding the same one again renews it')
  .requiredOption('--queue <name>', QUEUE, addValue)
  .option('--where <condition>', "only letters with such a field, as in 'body.to~@test.'. It can be repeated", addValue)
  .option('--cause <id or text>', 'only letters with this cause', readFilter)
  .requiredOption('--note <text>', 'why these letters are harmless. It is shown with each of them', readFilter)
  .option('--for <duration>', 'how long it lasts, up to 90d (default: 7d)', readFilter)
  .option(
    '--unless-over <rate>',
    'escalates above a rate such as 5/m, 20/h or 100/d (default: ten times its rate so far)',
    readFilter,
  )
  .option('--no-retry', 'makes its letters dead without retries')
  .option('--discard', 'discards its letters without retries. They can be restored')
  .action((options: AddOptions) => inTerminal(options, async (terminal) => (await load()).addKnown(terminal, options)));

subcommand(known, 'remove <id>', 'removes a known cause, so that its dead letters count and notify again').action(
  (id: string, options: WebOptions) =>
    inTerminal(options, async (terminal) => (await load()).removeKnown(terminal, id)),
);
