import { Command, InvalidArgumentError, Option } from 'commander';
import type { Action, ChangeOptions } from './api-client/changes.ts';
import type { CorrectOptions } from './desk/correct.ts';
import type { ShowOptions } from './api-client/letters.ts';
import type { FilterOptions } from './api-client/selection.ts';
import {
  addValue,
  EXIT_CODES,
  inTerminal,
  type ListOptions,
  readCount,
  readDuration,
  readFilter,
  refusingMistakes,
  subcommand,
  type WaitOptions,
  type WebOptions,
  withLimit,
  withWait,
} from './web-command.ts';

export const deadLetters = refusingMistakes(
  new Command('dead-letters').description('lists, explains, shows, exports, redrives and discards dead letters'),
).addHelpText('afterAll', EXIT_CODES);

/** Parses a time option. A duration means that long ago, by this machine's clock. A date is passed through for the API to validate. */
const readTime = (text: string, earlier: string | undefined): string =>
  /^\d{4}-/.test(readFilter(text, earlier))
    ? text
    : new Date(Math.max(0, Date.now() - readDuration(text))).toISOString();

function readShare(text: string): number {
  const share = /^\d*\.?\d+%?$/.test(text) ? Number.parseFloat(text) / (text.endsWith('%') ? 100 : 1) : NaN;
  if (share <= 1) return share;
  throw new InvalidArgumentError('It must be a share such as 0.1 or 10%. Write IDs before --canary.');
}

const STATES: Record<string, FilterOptions['state']> = {
  dead: 'dead',
  retrying: 'retrying',
  'dead,retrying': 'dead_or_retrying',
  'retrying,dead': 'dead_or_retrying',
};

function readState(text: string, earlier: string | undefined): FilterOptions['state'] {
  if (earlier !== undefined) throw new InvalidArgumentError('Give this option only once, as in --state dead,retrying.');
  if (Object.hasOwn(STATES, text)) return STATES[text];
  throw new InvalidArgumentError('It must be dead, retrying or dead,retrying.');
}

const stateOption = (byDefault = 'dead'): Option =>
  new Option(
    '--state <states>',
    `dead, retrying or dead,retrying. A retrying letter of another program still has automatic retries (default: ${byDefault})`,
  ).argParser(readState);

const readCycle = (text: string): number => (text === '0' ? 0 : readCount(text));

/** The filters that do not look into the letters. */
const narrowing = (usage: string, description: string): Command =>
  subcommand(deadLetters, usage, description)
    .option('--kind <name>', 'only this kind, including its aliases. Repeat it for several', addValue)
    .option(
      '--queue <name>',
      "only other programs' letters that died in this queue, or in those that match a pattern such as 'billing.*'. Repeat it for several",
      addValue,
    )
    .option('--cause <cause>', 'only this cause: its ID from status, or an unambiguous part of its text', readFilter)
    .option('--source <name>', 'only this source', readFilter)
    .option(
      '--since <time>',
      'only jobs that died since then: a duration such as 1h, a day in UTC, or a time such as 2026-01-31T12:00Z',
      readTime,
    )
    .option('--until <time>', 'only jobs that died before then', readTime);

const selecting = (usage: string, description: string): Command =>
  narrowing(usage, description)
    .addOption(
      new Option(
        '--fate <fate>',
        "only other programs' letters that we could not send, or whose next death we could have missed",
      ).choices(['not_sent', 'unknown']),
    )
    .option('--reason <reason>', 'only this reason, such as attempts_exhausted or invalid_message', readFilter)
    .option('--title <words>', 'only titles with words that begin like these', readFilter)
    .option(
      '--search <words>',
      'only dead letters with these words in their title, error, body, headers or properties',
      readFilter,
    )
    .option(
      '--where <condition>',
      "only dead letters with such a field, as in body.currency=CHF, key!=order.paid, 'body.amount<0', 'header.tenant~test' or body.email:missing. It can be repeated",
      addValue,
    );

const reading = (usage: string, description: string): Command =>
  selecting(usage, description)
    .addOption(stateOption().conflicts('discarded'))
    .addOption(
      new Option('--discarded', 'selects discarded jobs instead of dead letters').implies({ state: 'discarded' }),
    );

const acting = (action: Action, description: string): Command =>
  withWait(selecting(`${action} [ids...]`, description))
    .option('--all', 'selects all dead letters. It is required if you give neither IDs nor a filter')
    .option('--dry-run', 'only counts the dead letters by kind, source and cause')
    .option('--preview <id>', 'takes only the dead letters that this dry run has counted', readFilter)
    .option('--comment <text>', `the reason, for their history${action === 'discard' ? ' (required)' : ''}`);

const changing = (action: Action, description: string): Command =>
  acting(action, description).action((ids: string[], options: ChangeOptions) =>
    inTerminal(options, async (terminal) => (await changes()).changeLetters(terminal, action, ids, options)),
  );

const paced = (command: Command): Command =>
  command
    .addOption(
      new Option(
        '--canary [share]',
        'sends 1, then 10, then 100, and stops if more than this share is dead again, such as 10%',
      )
        .preset('0')
        .argParser(readShare),
    )
    .option('--rate <count>', 'redrives at most this many per second', readCount);

const letters = () => import('./api-client/letters.ts');
const changes = () => import('./api-client/changes.ts');

withLimit(subcommand(deadLetters, 'queues', 'ranks the queues of other programs by their dead letters'))
  .option(
    '--queue <name>',
    "only this queue, or those that match a pattern such as 'billing.*'. Repeat it for several",
    addValue,
  )
  .action((options: ListOptions & { queue?: string[] }) =>
    inTerminal(options, async (terminal) => (await import('./desk/queues.ts')).listQueues(terminal, options)),
  );

withLimit(reading('causes', 'counts the dead letters by cause, most frequent first')).action(
  (options: FilterOptions & ListOptions) =>
    inTerminal(options, async (terminal) => (await letters()).listCauses(terminal, options)),
);

narrowing('explain', 'says what the letters of a queue or a cause have in common')
  .addOption(stateOption('dead,retrying'))
  .option(
    '--sample <duration>',
    "compares them with the queue's live traffic of this long, such as 30s. It keeps no message",
    readDuration,
  )
  .action((options: FilterOptions & WebOptions) =>
    inTerminal(options, async (terminal) => (await import('./desk/explain.ts')).explainLetters(terminal, options)),
  );

withLimit(reading('list [ids...]', 'lists dead letters, newest first')).action(
  (ids: string[], options: FilterOptions & ListOptions) =>
    inTerminal(options, async (terminal) => (await letters()).listLetters(terminal, ids, options)),
);

reading('show [id]', 'shows a dead letter, or the newest one that matches, with its stack, attempts and body')
  .addOption(
    new Option('--body', "prints only its complete body, which for another program's letter is our envelope").conflicts(
      ['json', 'original'],
    ),
  )
  .addOption(new Option('--original', 'prints only the payload as it arrived').conflicts('json'))
  .action((id: string | undefined, options: ShowOptions & WebOptions) =>
    inTerminal(options, async (terminal) => (await letters()).showLetter(terminal, id, options)),
  );

reading(
  'export [ids...]',
  "prints a line of JSON for each dead letter, newest first, with its data in body, or in body_base64 if that is not JSON. The payload of another program's letter is in body.received.bytes, as Base64, unless its kind hides fields",
).action((ids: string[], options: FilterOptions & WebOptions) =>
  inTerminal(options, async (terminal) => (await letters()).exportLetters(terminal, ids, options)),
);

paced(
  changing('redrive', "runs dead jobs again with a new set of attempts, and sends other programs' letters back once"),
)
  .addOption(stateOption().conflicts('again'))
  .option('--limit <count>', 'redrives only this many, beginning with those that died first', readCount)
  .option('--to <queue>', "sends other programs' letters to this queue instead of their own", readFilter)
  .option(
    '--again',
    'selects the dead letters that were sent back to another program, and sends them once more. --since and --until then refer to the end of their watch',
  );
changing(
  'discard',
  'gives up on dead letters, so that they no longer count as a problem. The command restore undoes this',
).addOption(stateOption());
changing('restore', 'turns discarded jobs back into dead letters');

paced(
  acting(
    'edit',
    'corrects dead letters, and redrives them. Change many letters of other programs with --rename, --set and --unset, or with --from. To replace the body of one, give its ID and then a file with the changed output of show --body, or a hyphen to read standard input. For the letter of another program, start from show --original, and use --queue to send it elsewhere',
  ),
)
  .addOption(stateOption())
  .option('--rename <old=new>', 'renames a field, as in body.qty=body.quantity. It can be repeated', addValue)
  .option(
    '--set <field=value>',
    'sets a field, as in body.currency=CHF, and keeps its type. To choose the type, give JSON, as in body.quantity:=2. It can be repeated',
    addValue,
  )
  .option('--unset <field>', 'removes a field, such as header.x-test. It can be repeated', addValue)
  .addOption(
    new Option('--from <file>', 'applies the changes in an export, or in standard input if the file is a hyphen')
      .argParser(readFilter)
      .conflicts(['rename', 'set', 'unset']),
  )
  .option(
    '--header <name=value>',
    'for one letter of another program: sets a header, or removes it if there is no =. It can be repeated',
    (text: string, earlier: CorrectOptions['header']) => {
      const [name = '', ...value] = text.split('=');
      return { ...earlier, [name]: value.length > 0 ? value.join('=') : null };
    },
  )
  .option(
    '--cycle <number>',
    'for one letter: refuses the edit if someone else has redriven it since you saw this cycle in its details',
    readCycle,
  )
  .action((words: string[], options: CorrectOptions) =>
    inTerminal(options, async (terminal) => (await import('./desk/correct.ts')).editLetters(terminal, words, options)),
  );

withWait(
  subcommand(
    deadLetters,
    'rebuild',
    'empties the RabbitMQ queue dlq_queue, and publishes the current dead letters to it',
  ),
).action((options: WaitOptions) =>
  inTerminal(options, async (terminal) => (await changes()).rebuildQueue(terminal, options)),
);
