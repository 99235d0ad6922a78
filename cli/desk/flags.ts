// Defines the flags that replace a config for the desk. Both `desk` and `doctor` accept them.
import { type Command, InvalidArgumentError, Option } from 'commander';
import { LONGEST_DELAY } from '../../messages/failure.ts';
import { faultOfTeamName } from '../../messages/teams.ts';
import { faultOfLink } from '../../desk/fields/links.ts';
import { ConfigurationError, isDuration, parseDuration } from '../../runtime/configuration.ts';

export interface DeskFlags {
  take?: string[];
  vhost?: string[];
  leave?: string[];
  team?: Record<string, { queues: string[] }>;
  retry?: string[];
  noRetry?: string[];
  watch?: string;
  hide?: string[];
  link?: Record<string, string>;
}

function addName(name: string, earlier: string[] = []): string[] {
  if (name === '') throw new InvalidArgumentError('It must not be empty.');
  return [...earlier, name];
}

function addPattern(pattern: string, earlier: string[] = []): string[] {
  if (pattern.startsWith('@')) throw new InvalidArgumentError(`For all queues of a virtual host, write '*${pattern}'.`);
  return addName(pattern, earlier);
}

function addTeam(text: string, earlier: DeskFlags['team'] = {}): DeskFlags['team'] {
  const [, name, list = ''] = /^([^=]*)=(.*)$/s.exec(text) ?? [];
  const patterns = list.split(',').map((pattern) => pattern.trim());
  if (name === undefined || patterns.includes(''))
    throw new InvalidArgumentError("It must be a name and patterns for queues, as in 'billing=billing.*,*@billing'.");
  const fault = faultOfTeamName(name);
  if (fault !== undefined) throw new InvalidArgumentError(`${fault}.`);
  const before = Object.hasOwn(earlier, name) ? earlier[name]?.queues : undefined;
  return { ...earlier, [name]: { queues: patterns.reduce((all, one) => addPattern(one, all), before ?? []) } };
}

function readDelays(text: string): string[] {
  const delays = text.split(',').map((delay) => delay.trim());
  if (delays.every(isDuration)) return delays;
  throw new InvalidArgumentError('It must be a list of durations, such as 10s,1m,10m.');
}

function addLink(text: string, earlier: Record<string, string> = {}): Record<string, string> {
  const [, name, template = ''] = /^([^=:/]*[^=:/\s])=(.*)$/s.exec(text) ?? [];
  if (name === undefined)
    throw new InvalidArgumentError("It must be a name and a URL, as in 'Logs=https://logs.example/?q={traceId}'.");
  const fault = Object.hasOwn(earlier, name) ? 'has the same name as another one' : faultOfLink(template);
  if (fault !== undefined) throw new InvalidArgumentError(`The link ${fault}.`);
  return { ...earlier, [name]: template };
}

function readWatch(text: string): string {
  if (isDuration(text) && parseDuration(text) <= LONGEST_DELAY) return text;
  throw new InvalidArgumentError('It must be a duration of up to 49 days, such as 30s or 5m.');
}

/** Commander would treat `--no-retry` as the negation of `--retry`. */
const noRetry = () =>
  Object.assign(
    new Option(
      '--no-retry <pattern>',
      "never retries what died in the queues that match, such as 'payments.*' or 'billing@staging'. It can be repeated",
    ).argParser(addName),
    { negate: false },
  );

export const withDeskFlags = (command: Command): Command =>
  command
    .option(
      '--take <pattern>',
      "reads the dead-letter queues that match, such as '*' or 'billing.*', or the error queues of a pattern such as '*_error'. It can be repeated",
      addName,
    )
    .option(
      '--vhost <pattern>',
      "uses the virtual hosts that match, such as '*', instead of that of RABBITMQ_URL. It can be repeated",
      addName,
    )
    .option(
      '--leave <pattern>',
      "keeps the dead-letter queues that match out of --take, such as 'legacy.*', or a virtual host, such as '*@staging'. It can be repeated",
      addPattern,
    )
    .option(
      '--team <name=patterns>',
      "gives a team the queues that match, such as 'billing=billing.*,*@billing'. Its members only see those. It can be repeated",
      addTeam,
    )
    .option(
      '--retry <delays>',
      'sends a rejected message back after each of these delays, such as 10s,1m,10m',
      readDelays,
    )
    .addOption(noRetry())
    .option(
      '--watch <duration>',
      'watches this long for a message that was sent back to die again, such as 5m. The default is 10s',
      readWatch,
    )
    .option('--hide <name>', 'hides this field or header. It can be repeated', addName)
    .option(
      '--link <name=url>',
      "adds a link to each letter, such as 'Logs=https://logs.example/?q={traceId}'. The other placeholders are {messageId}, {correlationId}, {queue} and {time}. It can be repeated",
      addLink,
    );

/** A config replaces all flags. */
export const configOption = (description: string): Option =>
  new Option('--config <file>', description).conflicts([
    'take',
    'vhost',
    'leave',
    'team',
    'retry',
    'noRetry',
    'watch',
    'hide',
    'link',
  ]);

/** Throws a `ConfigurationError` if a flag would have no effect. */
export function checkDeskFlags({ take, leave, team, retry, noRetry: exempt, watch, hide, link }: DeskFlags): void {
  if (!take && (leave ?? team ?? retry ?? exempt ?? watch ?? hide ?? link))
    throw new ConfigurationError(
      "--leave, --team, --retry, --no-retry, --watch, --hide and --link need --take, as in --take '*'",
    );
}
