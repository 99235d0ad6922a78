import { Command } from 'commander';
import type { RetryOptions } from './desk/retries.ts';
import {
  addValue,
  EXIT_CODES,
  inTerminal,
  type ListOptions,
  refusingMistakes,
  subcommand,
  withLimit,
} from './web-command.ts';

const load = () => import('./desk/retries.ts');

const QUEUE = "the queue in which the messages die, or a pattern such as 'billing.*'. It can be repeated";

export const retries = refusingMistakes(
  new Command('retries').description("lists, pauses, stops and resumes the retries of other programs' queues"),
).addHelpText('afterAll', EXIT_CODES);

withLimit(subcommand(retries, 'list', 'lists the queues with the state of their retries', true))
  .option('--queue <name>', QUEUE, addValue)
  .action((options: ListOptions & { queue?: string[] }) =>
    inTerminal(options, async (terminal) => (await load()).listRetries(terminal, options)),
  );

const CHANGES = {
  pause: 'holds the retries of a queue until resume, also across a restart. Redrives go on',
  stop: 'makes the waiting retries of a queue dead letters now, and retries no new ones until resume',
  resume: 'lets the retries of a queue continue',
} as const;
for (const change of ['pause', 'stop', 'resume'] as const)
  subcommand(retries, change, CHANGES[change])
    .requiredOption('--queue <name>', QUEUE, addValue)
    .option('--comment <text>', 'the reason, for the audit log and for status')
    .action((options: RetryOptions) =>
      inTerminal(options, async (terminal) => (await load()).changeRetries(terminal, change, options)),
    );
