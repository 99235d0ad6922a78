import type { TProperties, TSchema } from 'typebox';
import { GIVEN_BY_LAUNCHER } from '../../runtime/data-folder.ts';
import { launcherSettings } from '../../runtime/launcher-settings.ts';
import * as groups from '../../runtime/settings.ts';
import { block, code, list, page, prose } from './text.ts';

interface Setting {
  description?: string;
  default?: string | number;
  /** The schema's default is then empty, or only suits the demonstration. */
  example?: string;
  enum?: string[];
  minimum?: number;
  maximum?: number;
  shortest?: string;
  longest?: string;
  isSecret?: boolean;
}

const { INGESTION_URL, INGESTION_TOKEN, ...ofStart } = launcherSettings;
const { RABBITMQ_PREVIOUS_PREFIX, ...ofDatabase } = groups.destinationSettings;
const SECTIONS = {
  Consumer: groups.consumerSettings,
  Databases: { ...ofDatabase, ...groups.databaseSettings, ...groups.attemptLogSettings },
  'Dashboard and HTTP API': groups.webSettings,
  'Every process': groups.processSettings,
  'Commands that ask the dashboard': { INGESTION_URL, INGESTION_TOKEN },
  'The command start': ofStart,
  RabbitMQ: { ...groups.rabbitmqSettings, RABBITMQ_PREVIOUS_PREFIX },
  'Sources of tables': groups.sourceSettings,
  'Kafka relay': groups.kafkaRelaySettings,
};

type NameIn<Section> = Section extends object ? keyof Section : never;
/** These come first, and are left out of their own sections. */
const COMMON: NameIn<(typeof SECTIONS)[keyof typeof SECTIONS]>[] = [
  'DESTINATION_DATABASE_URL',
  'DESTINATION_CONNECTIONS',
  'MAX_ATTEMPTS',
  'RETRY_DELAYS',
  'HANDLER_TIMEOUT',
  'STOP_TIMEOUT',
  'MIGRATE',
  'LOG_LEVEL',
  'HTTP_HOST',
  'WEB_HTTP_PORT',
  'ALLOWED_ORIGINS',
  'DESK_READING',
  'DESK_OPERATOR_PASSWORD',
  'DESK_SIGNING_SECRET',
];

function sectionOf([name, setting]: [string, Setting]): string[] {
  const { description = '', default: preset = '', example, enum: choices = [], isSecret } = setting;
  const [from, to] = [setting.shortest ?? setting.minimum, setting.longest ?? setting.maximum];
  const facts = [
    example === undefined && preset !== '' && `Default: ${code(String(preset))}.`,
    example !== undefined && !description.includes(example) && `Example: ${code(example)}.`,
    choices.length > 0 && `One of ${choices.map(code).join(', ')}.`,
    from !== undefined && !name.endsWith('_PORT') && `From ${code(String(from))} to ${code(String(to))}.`,
    isSecret && 'This is a secret.',
    GIVEN_BY_LAUNCHER.some((given) => given === name) && 'The command `start` sets this itself.',
  ];
  // A description explains each choice in a phrase such as "auto means".
  const explained = new RegExp(`(?<=(?:[.,]|, and) )(${choices.join('|')})(?= (?:means|uses))`, 'g');
  const text = prose(choices.length > 0 ? description.replaceAll(explained, code) : description);
  return [`### ${name}`, text, facts.filter(Boolean).join(' ')];
}

export function settingsPage(): string {
  const all: TProperties = Object.fromEntries(Object.values(SECTIONS).flatMap((section) => Object.entries(section)));
  return page(
    'runtime/settings.ts, runtime/consumer-settings.ts and runtime/launcher-settings.ts',
    'Settings',
    'Settings are environment variables, which each process reads and validates when it starts. [settings.env](../settings.env) has the same list as lines that you can copy.',
    block('sh', 'MAX_ATTEMPTS=8 RETRY_DELAYS=1s,10s,2m npx order-ingestion consumer'),
    list([
      'The commands also read [the file `.env`](#the-env-file), but the environment takes precedence.',
      'Every setting can also be written with the prefix `INGESTION_`, as in `INGESTION_LOG_LEVEL`. That variable takes precedence over the plain one, even from `.env`. If it is empty, the plain one is ignored, and the config or the default applies.',
      'A [duration](#durations-and-rates) needs a unit, as in `250ms`, `10s` or `1h30m`.',
      'The config can change the default of any setting except a secret, as in `settings: { MAX_ATTEMPTS: 8 }`.',
      'Encode the user and the password in a URL with `encodeURIComponent`, so that `p@ss` becomes `p%40ss`.',
    ]),
    '## Most used',
    ...COMMON.flatMap((name) => sectionOf([name, all[name] ?? {}])),
    ...Object.entries(SECTIONS).flatMap(([title, settings]) => [
      `## ${title}`,
      ...Object.entries<TSchema>(settings)
        .filter(([name]) => !COMMON.some((common) => common === name))
        .flatMap(sectionOf),
    ]),
    '## Durations and rates',
    'A duration looks like `250ms`, `1.5h`, `6m0s` or `1 hour`, in settings and in code alike. ' +
      'The units are `ms`, `s`, `m`, `h`, `d` (24 hours), `w` and `y` (365.25 days), in lowercase. You can also spell them out, or write `sec`, `min` and `hr`.',
    'A rate is a number per unit, or per duration of up to a year, such as `50/s` or `100/10s`.',
    '## The .env file',
    'Each line is `NAME=value`, optionally after `export`. A `#` begins a comment at the start of a line or after a space. ' +
      'A quoted value may span lines, `\\n` in double quotes is a line break, and `$NAME` is not expanded. ' +
      'Put secrets in single quotes and use UTF-8, so that Docker Compose and shells read the same values.',
  );
}
