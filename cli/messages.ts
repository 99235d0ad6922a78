import { Command } from 'commander';
import { JOB_STATES } from '../messages/job-state.ts';
import type { FindOptions } from './api-client/messages.ts';
import {
  EXIT_CODES,
  inTerminal,
  readCount,
  refusingMistakes,
  subcommand,
  type WebOptions,
  withLimit,
} from './web-command.ts';

const load = () => import('./api-client/messages.ts');

export const messages = refusingMistakes(
  new Command('messages').description(
    'finds and shows jobs and messages in any state, and cancels or runs waiting ones',
  ),
).addHelpText('afterAll', EXIT_CODES);

withLimit(subcommand(messages, 'list', 'lists jobs by kind and state'))
  .option('--kind <name>', 'only this kind')
  .option('--state <state>', `only this state: ${JOB_STATES.join(', ')}`)
  .action((options: FindOptions) =>
    inTerminal(options, async (terminal) => (await load()).findMessages(terminal, [], options, 'job_state')),
  );

withLimit(
  subcommand(messages, 'find [words...]', 'finds jobs by their ID, their key, or words of their title, error or data'),
)
  .option('--kind <name>', 'only this kind')
  .option('--state <state>', 'only this state, as for list, or deleted. Here, waiting includes all unfinished jobs')
  .action((words: string[], options: FindOptions) =>
    inTerminal(options, async (terminal) => (await load()).findMessages(terminal, words, options)),
  );

subcommand(messages, 'show <id>', 'shows the state of a job, its data, its result and its attempts').action(
  (id: string, options: WebOptions) =>
    inTerminal(options, async (terminal) => (await load()).showMessage(terminal, id)),
);

withLimit(subcommand(messages, 'scheduled', 'lists the jobs that were sent for later, soonest first'))
  .option('--kind <name>', 'only this kind')
  .action((options: FindOptions) =>
    inTerminal(options, async (terminal) => (await load()).listScheduled(terminal, options)),
  );

withLimit(subcommand(messages, 'running', 'lists the running handlers, with their progress'))
  .option('--kind <name>', 'only this kind')
  .action((options: FindOptions) =>
    inTerminal(options, async (terminal) => (await load()).listRunning(terminal, options)),
  );

subcommand(messages, 'cancel <id>', 'cancels a waiting or running job. This cannot be undone').action(
  (id: string, options: WebOptions) =>
    inTerminal(options, async (terminal) => (await load()).changeMessage(terminal, 'cancel', id)),
);

subcommand(messages, 'run <id>', 'makes a waiting job due now, or ends the wait of its step')
  .option('--step <name>', 'only if it waits in this step')
  .action((id: string, options: WebOptions & { step?: string }) =>
    inTerminal(options, async (terminal) => (await load()).changeMessage(terminal, 'run', id, options.step)),
  );

subcommand(messages, 'retry', 'makes all retrying jobs of a kind due now, for example after an outage')
  .requiredOption('--kind <name>', 'the kind whose jobs to retry')
  .option('--rate <count>', 'retries at most this many per second', readCount)
  .action((options: WebOptions & { kind: string; rate?: number }) =>
    inTerminal(options, async (terminal) => (await load()).retryNow(terminal, options.kind, options.rate)),
  );

export const schedules = refusingMistakes(
  new Command('schedules').description('runs a cron job outside its schedule'),
).addHelpText('afterAll', EXIT_CODES);

subcommand(schedules, 'run <kind>', 'starts an additional run now, unless another one has not ended').action(
  (kind: string, options: WebOptions) =>
    inTerminal(options, async (terminal) => (await load()).runSchedule(terminal, kind)),
);
