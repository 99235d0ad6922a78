import { Command, InvalidArgumentError, Option } from 'commander';
import { loadProjectSettings } from '../config/project-settings.ts';
import { LONGEST_DELAY } from '../messages/failure.ts';
import { faultOfLink } from '../messages/fields/links.ts';
import { ConfigurationError, isDuration, parseDuration } from '../runtime/configuration.ts';
import type { DeskFlags } from './desk-config.ts';
import { print } from './output.ts';

type Flags = DeskFlags & { queue?: string } & Partial<Record<'json' | 'printConfig' | 'giveBack' | 'yes', true>>;

function addName(name: string, earlier: string[] = []): string[] {
  if (name === '') throw new InvalidArgumentError('It must not be empty.');
  return [...earlier, name];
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

export const desk = new Command('desk')
  .description(
    'finds the dead-letter queues of RABBITMQ_URL, and runs retries and a dashboard for them without a config',
  )
  .option(
    '--take <pattern>',
    "reads the dead-letter queues that match, such as '*' or 'billing.*', or the error queues of a pattern such as '*_error'. It can be repeated",
    addName,
  )
  .option(
    '--retry <delays>',
    'sends a rejected message back after each of these delays, such as 10s,1m,10m',
    readDelays,
  )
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
  )
  .option('--print-config', 'prints the config that these flags stand for, and exits')
  .addOption(
    new Option('--give-back', 'returns the dead and retrying letters to their dead-letter queues, and exits').conflicts(
      'take',
    ),
  )
  .option('--queue <name>', 'gives back only the messages that we took from this queue')
  .option('--yes', 'gives them back without asking')
  .addOption(new Option('--json', 'prints the plan as JSON').conflicts(['take', 'giveBack']))
  .addHelpText(
    'after',
    `
Without flags, the command prints a plan, changes nothing, and needs no database. With DESTINATION_DATABASE_URL, it also knows
what a desk has seen. It always needs the management API.
For notifications, set SLACK_URL, or WEBHOOK_URL and WEBHOOK_SECRET.
If --give-back is killed, repeat it. Up to 100 letters can then be in their queue twice.`,
  )
  .action(async (flags: Flags) => {
    const { take, retry, watch, hide, link, printConfig, giveBack, queue, yes, json } = flags;
    if (!take && (retry ?? watch ?? hide ?? link ?? printConfig))
      throw new ConfigurationError("--retry, --watch, --hide, --link and --print-config need --take, as in --take '*'");
    if (yes && !giveBack) throw new ConfigurationError('--yes needs --give-back');
    if (queue !== undefined && !giveBack) throw new ConfigurationError('--queue needs --give-back');
    const env = loadProjectSettings();
    if (printConfig) print((await import('./desk-config.ts')).sourceOf(flags, env));
    else if (take) await (await import('./desk-run.ts')).takeQueues(flags, env);
    else if (giveBack) process.exitCode = await (await import('./desk-run.ts')).giveBack(env, queue, yes === true);
    else {
      const { settingsIn } = await import('./desk-settings.ts');
      const plan = await (await import('../plugins/preset/desk.ts')).readPlan(settingsIn(env));
      const { describePlan } = await import('./desk-plan.ts');
      const { escapedJson } = await import('./desk/text.ts');
      print(json ? escapedJson(plan, 2) : describePlan(plan, process.stdout.isTTY ? process.stdout.columns : Infinity));
    }
  });
