import { type Argument, type Command, Help, type Option } from 'commander';
import { examplesOf, pathOf } from '../../cli/examples.ts';
import { GROUPS, program } from '../../cli/program.ts';
import { EXIT_CODES, URL_OPTION } from '../../cli/web-command.ts';
import { block, code, list, page, prose, sentence, table } from './text.ts';

const help = new Help();
const childrenOf = (parent: Command): Command[] =>
  help.visibleCommands(parent).filter((command) => command.name() !== 'help');
const leavesOf = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : childrenOf(command).flatMap(leavesOf);

/** The commands that run something, without their parents and the hidden ones. */
export const COMMANDS = leavesOf(program);

const FILTERS = [
  '--kind',
  '--queue',
  '--cause',
  '--source',
  '--since',
  '--until',
  '--fate',
  '--reason',
  '--title',
  '--search',
  '--where',
];
const filtersOf = ({ parent, options }: Command): Option[] =>
  parent?.name() === 'dead-letters' && options.some(({ long }) => long === '--cause')
    ? options.filter(({ long = '' }) => FILTERS.includes(long))
    : [];
const isOnCall = (command: Command) =>
  command.options.some(({ description }) => description === URL_OPTION[1]) &&
  command.options.some(({ long }) => long === '--json');

function described(term: string, one: Option | Argument): string {
  const preset: unknown = one.defaultValue;
  const notes = [
    'helpGroupHeading' in one && one.helpGroupHeading === 'Options for --from:' && 'Only with `--from`.',
    'mandatory' in one && one.mandatory && 'Required.',
    one.argChoices && `One of ${one.argChoices.map(code).join(', ')}.`,
    (typeof preset === 'string' || typeof preset === 'number') && `Default: ${code(String(preset))}.`,
    'presetArg' in one && typeof one.presetArg === 'string' && `Without a value: ${code(one.presetArg)}.`,
  ];
  return [`${code(term)}:`, sentence(prose(one.description)), ...notes].filter(Boolean).join(' ');
}
const optionLine = (option: Option) => described(option.flags, option);
const termOf = (argument: Argument): string => {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]`;
};

/** Returns the text that `--help` prints below the options, as Markdown. The exit codes of the commands on call are listed only once. */
function notesOf(command: Command): string[] {
  let text = '';
  command.configureHelp({ formatHelp: () => '' }).configureOutput({ writeOut: (more) => void (text += more) });
  command.outputHelp();
  const notes = text.replace(EXIT_CODES, '').trim();
  if (/^ {2}/m.test(notes)) return [block('text', notes.replace(/\n(?=\S)/g, '\n\n'))];
  return notes.split(/\n(?=Exit code)/).map(prose);
}

function noteOnFilters(command: Command): string[] {
  const lacking = FILTERS.filter((name) => !filtersOf(command).some(({ long }) => long === name));
  if (lacking.length === FILTERS.length) return [];
  const except = lacking.length > 0 ? `, except ${lacking.map(code).join(', ')},` : '';
  return [`The [filters](#filters-for-dead-letters)${except} select the dead letters.`];
}

function sectionOf(command: Command): string[] {
  const path = pathOf(command);
  const isShared = (option: Option) =>
    filtersOf(command).includes(option) || (isOnCall(command) && ['--url', '--json'].includes(option.long ?? ''));
  const terms = command.registeredArguments.map(termOf);
  return [
    `### ${path}`,
    sentence(prose(command.description())) + (terms.length > 0 ? ` Usage: ${code([path, ...terms].join(' '))}.` : ''),
    block('sh', ...examplesOf(path)),
    list([
      ...command.registeredArguments.filter(({ description }) => description).map((one) => described(termOf(one), one)),
      ...command.options.filter((option) => !isShared(option)).map(optionLine),
      ...noteOnFilters(command),
    ]),
    ...notesOf(command),
  ];
}

function onCall(): string[] {
  const selecting = COMMANDS.find((command) => filtersOf(command).length > 0);
  if (!selecting) throw new Error('no command has the filters for dead letters');
  const { options } = selecting;
  return [
    'These commands ask the web process, so they need neither a config nor a database. Unless `start` runs the system, give them the URL of the dashboard and an [API token](../access.md):',
    block(
      'sh',
      'export INGESTION_URL=https://tools.example/ingestion',
      'read -rs INGESTION_TOKEN && export INGESTION_TOKEN',
    ),
    "Instead of a token, you can set `DESK_OPERATOR_PASSWORD` to a user's password, and `DESK_OPERATOR_NAME` if that user is not `operator`. With neither, the commands can only read what is public. " +
      'They follow no redirects, so the token reaches no other server. A proxy with a login has to let their requests to `/v0` pass, or accept Basic authentication from the URL.',
    'All of them take these options:',
    list(options.filter(({ long }) => long === '--url' || long === '--json').map(optionLine)),
    'Progress and errors go to standard error. In a pipe, a table has one line for each row. A list that `--limit` has cut has `more: true` in its JSON. ' +
      'If the web process is unavailable, `--wait` and `export` keep trying for five minutes, but no command repeats a request that changes something.',
    table(
      ['Exit code', 'Meaning'],
      [
        '0',
        'Success. `status` found nothing wrong, or an operation has started. With `--wait`, the operation has succeeded.',
      ],
      [
        '1',
        'Something is wrong. `status` lists a problem or a warning, a canary has stopped, a job is dead again, or the operation was canceled or left out some of the given IDs, or an edit did not apply to a letter.',
      ],
      [
        '2',
        'After `--wait` or `operations show`, the operation is still running or is paused. This includes Ctrl-C and `--timeout`. Follow it with `operations show ID --wait`.',
      ],
      [
        '3',
        'The web process does not respond, the token is refused, the command has a mistake, or no dead letter matches a change. Or `status` could not check everything.',
      ],
    ),
    '### Filters for dead letters',
    'A command that changes dead letters needs IDs, `--all`, or at least one of these filters:',
    list(filtersOf(selecting).map(optionLine)),
    'If hundreds of thousands of dead letters match `--title`, then `causes` may time out, and so may a `--cause` that is not a whole `cause_key`.',
  ];
}

export function commandsPage(): string {
  const groups = Object.entries(GROUPS).map(([title, commands]) => ({ title, commands }));
  const linkTo = (command: Command) =>
    `[${code(command.name())}](#${pathOf(leavesOf(command)[0] ?? command).replace(' ', '-')})`;
  return page(
    'the commands in cli/',
    'Commands',
    "Run commands in your project's folder, where they find the config and the [settings](settings.md). Each command prints its part of this page with `--help`.",
    block('sh', 'npx order-ingestion dead-letters redrive --help'),
    list(groups.map(({ title, commands }) => `${title}: ${commands.map(linkTo).join(', ')}`)),
    'Unless its section says otherwise, a command exits with 0 on success and with 1 after an error.',
    ...groups.flatMap(({ title, commands }) => [
      `## ${title}`,
      ...(title === 'On call' ? onCall() : []),
      ...commands.flatMap(leavesOf).flatMap(sectionOf),
    ]),
  );
}
