import { closestMatch } from 'leven';
import type { TSchema } from 'typebox';
import type { Around } from '../messages/around.ts';
import { fieldsOf } from '../messages/body.ts';
import { faultsOfHidden } from '../messages/hide.ts';
import { type AnyKind, type Kinds, KindsByName, kindsOf, type ProjectKeepOptions } from '../messages/message-kind.ts';
import { checkRuns } from '../messages/runs.ts';
import { lanesOf } from '../messages/lanes.ts';
import { EVENTS, type Listener } from '../messages/listener.ts';
import { ordinaryRouteOf, pluginsOf } from '../messages/plugin.ts';
import { faultsOfKeep } from '../messages/retention.ts';
import { policiesOf, retryPolicyOf } from '../messages/retries.ts';
import type { StartServices } from '../messages/services.ts';
import type { ConfiguredSource, Decisions, SourceTables } from '../messages/source-table.ts';
import { configuredTablesOf, kindsOfPatterns } from '../messages/table-patterns.ts';
import { configureTeams, faultsOfTeams, type TeamOptions, type Teams } from '../messages/teams.ts';
import { ConfigurationError, readConfiguration, SETTING_PREFIX } from '../runtime/configuration.ts';
import { useBreakpoints } from '../runtime/debugger.ts';
import { ignoredOptions, optionsOf, unknownOptions } from '../runtime/options.ts';
import { type Channel, configureChannels, type ConfiguredChannel, faultsOfChannels } from '../messages/channels.ts';
import { faultsOfBroker } from './broker.ts';
import {
  findSetting,
  KNOWN_SETTINGS,
  pinSettings,
  prefixedIn,
  resolvePrefixed,
  type Settings,
  unknownSetting,
  withoutEmpty,
} from './settings.ts';
import { faultsOfTables, warningsOfTables } from './tables.ts';
import { warningsOfCheck, warningsOfDeletions, warningsOfKind, warningsOfMigrations } from './warnings.ts';
import {
  bindPassword,
  type DatabaseOptions,
  destinationIn,
  faultsOfDatabaseUrl,
  settingOfDatabaseUrl,
} from './database.ts';

/** A source publishes the rows of another database's tables, and then follows their changes. */
export interface Source extends Decisions {
  /**
   * The port of the source's HTTP API.
   * @defaultValue `HTTP_PORT`, or a free port under `order-ingestion start`
   */
  port?: number;
  /** The URL of the database whose tables are published, such as `process.env.BILLING_DATABASE_URL`. */
  url?: string | undefined;
  /**
   * The tables to publish, by SQL name (`public.invoices`) or by pattern (`public.*`). A pattern also matches tables that are created later.
   * Use an array to give a table several kinds, or `[]` to leave it out.
   *
   * Entries are never merged. An exact name wins, then the pattern with the most characters other than `*`, and then the first pattern.
   */
  tables?: SourceTables;
}

/** A program that `order-ingestion start` runs alongside the system, such as a mock service. */
export interface Program {
  /** The program's entry file, relative to the project's folder. It may be TypeScript. */
  main: string;
  /** The environment variable that passes the port to the program. The program is ready once `/health/ready` responds on that port. */
  portVariable: string;
  /** The preferred port. If it is taken, the program gets a free one. */
  port: number;
  /** The environment variable that passes the program's URL to the other processes. If you set it yourself, the program is not started. */
  urlVariable?: string;
  /** A path to append to the URL in `urlVariable`. */
  path?: string;
  /** Maps environment variables to file names in the data folder. The variables tell the program where to store its files. */
  files?: Readonly<Record<string, string>>;
  /** A note that `start` prints next to the program's address. */
  note?: string;
}

/** The options of {@link defineConfig}. A config needs at least one kind, either in `kinds` or for a table of a source. */
export interface ConfigDefinition extends DatabaseOptions {
  /**
   * The kinds that consumers run. You don't need to list the kinds of tables in `sources`. With RabbitMQ, the kind with `primary: true`, or
   * else the first kind, uses `primary_queue` and gets the messages that have no type.
   */
  kinds?: readonly AnyKind[];
  /**
   * Whether the system uses RabbitMQ. Set it to `false` to run on PostgreSQL alone. Sources, the option `from`, `createPublisher` and Kafka
   * need RabbitMQ.
   * @defaultValue `true`
   */
  broker?: boolean | undefined;
  /** The databases whose tables you copy or process, by name. A name has up to 63 lowercase letters, digits and `_`, and begins with a letter. */
  sources?: Readonly<Record<string, Source>>;
  /**
   * Starts your application, and returns what handlers get as `context.services`. Each consumer calls it once, before its first job. Other
   * processes never call it.
   */
  services?: StartServices | undefined;
  /** Wraps each call of a handler, a step, `onDelete` and the functions that store, for example to set up a tenant's context. */
  around?: Around | undefined;
  /** Functions that each consumer calls when an attempt starts or ends, for example to update your own metrics. */
  listeners?: readonly Listener[];
  /** The channels to which the web process reports dead letters and other problems. Create them with {@link slack} or {@link webhook}. */
  notify?: readonly Channel[];
  /**
   * The teams that own the queues of other programs, by name, such as `{ billing: { queues: ['billing.*'] } }`. A member of a team only
   * sees and changes its letters. Channels take a `team`, and the metrics of a queue get that label.
   * @defaultValue no teams, so every user sees all queues
   */
  teams?: Readonly<Record<string, TeamOptions>>;
  /**
   * How long finished jobs stay in the database, such as `{ stored: '30d', discarded: '90d' }`. A kind can override this with its own `keep`.
   * @defaultValue jobs stay forever, but the data and the results of those that have succeeded are not kept
   */
  keep?: ProjectKeepOptions | 'forever';
  /**
   * Default values for settings, such as `{ MAX_ATTEMPTS: 5 }`. Environment variables override them. Secrets, including URLs with a password,
   * are refused here.
   */
  settings?: Settings;
  /** Other programs that `order-ingestion start` runs beside the system, by name, such as the simulation of a service. */
  programs?: Readonly<Record<string, Program>>;
  /**
   * A Compose file with which `order-ingestion start` runs everything if Docker is available. Without this option, `start` does not use
   * Docker.
   */
  compose?: string;
}

/** A validated config, which {@link defineConfig} returns. Pass it to the functions that start a process or run a command. */
export interface Config {
  readonly kinds: Kinds;
  readonly sources: Readonly<Record<string, ConfiguredSource>>;
  readonly databasePassword?: DatabaseOptions['databasePassword'];
  readonly services?: StartServices | undefined;
  readonly around?: Around | undefined;
  readonly listeners: readonly Listener[];
  readonly notify: readonly ConfiguredChannel[];
  readonly teams: Teams;
  /** The values are strings, like environment variables. */
  readonly settings: Readonly<Record<string, string>>;
  readonly programs: Readonly<Record<string, Program>>;
  readonly compose: string | undefined;
  /** Non-fatal config mistakes. Each process logs them, and `doctor` reports them as problems. */
  readonly warnings: readonly string[];
}

const OPTIONS = [
  'kinds',
  'broker',
  'sources',
  'services',
  'around',
  'listeners',
  'notify',
  'teams',
  'keep',
  'settings',
  'programs',
  'compose',
  'databaseUrl',
  'databasePassword',
];

/** An extra check for mistakes that the core cannot detect. It receives the kinds before they are validated. */
type Rule = (kinds: readonly AnyKind[], sources: Config['sources']) => string[];

/** Validates a config and fills in defaults. Throws a `ConfigurationError` that lists all errors. */
export function checkConfig(definition: ConfigDefinition, rule: Rule): Config {
  const { kinds: listed = [], sources: given = {}, listeners = [], settings = {}, programs = {}, compose } = definition;
  const { notify = [], teams = {}, keep, broker, services, around, databaseUrl, databasePassword } = definition;
  const sources = Object.fromEntries(Object.entries(given).map(([name, source]) => [name, configured(source)]));
  const kinds = Array.isArray(listed) ? withKindsOfTables(listed, sources) : listed;
  const faults = [
    ...unknownOptions(definition, OPTIONS),
    ...faultsOfKinds(kinds),
    ...faultsOfKeep(keep, Array.isArray(kinds) ? kinds : []),
    ...faultsOfSources(sources),
    ...faultsOfBroker(broker, Array.isArray(kinds) ? kinds : [], sources),
    ...rule(Array.isArray(kinds) ? kinds : [], sources),
    ...faultsOfTables(given),
    ...faultsOfFunction('services', services, '() => ({ mailer })'),
    ...faultsOfFunction('around', around, '(job, next) => next()'),
    ...faultsOfDatabaseUrl(databaseUrl),
    ...faultsOfFunction('databasePassword', databasePassword, '() => signer.getAuthToken()'),
    ...faultsOfListeners(listeners),
    ...faultsOfTeams(teams, Array.isArray(kinds) && kinds.some((kind) => fieldsOf(kind).sendsBack)),
    ...faultsOfChannels(notify, (name) => canHaveKind(kinds, sources, name), Object.keys(fieldsOf(teams))),
    ...faultsOfSettings(settings),
  ];
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
  const warnings = [
    ...kinds.flatMap(warningsOfKind),
    ...kinds.flatMap(warningsOfCheck),
    ...warningsOfDeletions(kinds, withKindsOfTables([], sources)),
    ...warningsOfMigrations(kinds),
    ...warningsOfOptions(definition),
    ...warningsOfTables(given),
  ];
  const ofTables = Object.keys(sources).length > 0 ? withKindsOfTables([], sources).map(({ name }) => name) : undefined;
  const configuredTeams = configureTeams(teams);
  return {
    kinds: new KindsByName(kindsOf(...kinds), { keep, broker, ofTables }),
    sources,
    ...(services && { services }),
    ...(around && { around }),
    listeners,
    notify: configureChannels(notify, configuredTeams),
    teams: configuredTeams,
    ...(databasePassword && { databasePassword }),
    settings: { ...textsOf(settings), ...settingOfDatabaseUrl(databaseUrl) },
    programs,
    compose,
    warnings,
  };
}

/** Whether a kind with this name could exist. Any name is allowed if table patterns create kinds, because those kinds only appear at runtime. */
const canHaveKind = (kinds: unknown, sources: Config['sources'], name: string): boolean =>
  (Array.isArray(kinds) && kinds.some((kind) => fieldsOf(kind).name === name)) ||
  Object.entries(sources).some(([source, { attached }]) => attached && kindsOfPatterns(source, attached).length > 0);

function faultsOfKinds(kinds: unknown): string[] {
  if (!Array.isArray(kinds) || kinds.length === 0)
    return ['kinds must be a list with at least one kind of message, as defineKind returns it'];
  const faults = kinds.flatMap((kind: Partial<AnyKind> | undefined, n) =>
    typeof kind?.name === 'string' && typeof kind.read === 'function' && typeof kind.handle === 'function'
      ? []
      : `kinds[${n}] is not a kind of message: create it with defineKind, and check that its file exports it by this name`,
  );
  if (faults.length > 0) return faults;
  const given = kinds as AnyKind[];
  for (const kind of given)
    for (const fault of [...faultsOfSink(kind), ...faultsOfHidden(kind)]) faults.push(`kind "${kind.name}": ${fault}`);
  for (const kind of given) {
    const route = ordinaryRouteOf(kind);
    if (route && route.role !== 'sender' && route.role !== 'anyone')
      faults.push(
        `kind "${kind.name}": http.role must say who may send to ${route.path}. Add role: 'sender' to require a token, or role: 'anyone' to accept every request`,
      );
  }
  const paths = given.flatMap(({ http }) => http?.path ?? []);
  const repeated = paths.find((path, n) => paths.indexOf(path) !== n);
  if (repeated !== undefined) faults.push(`kinds: two of them have the path ${repeated}, but each needs its own`);
  try {
    const all = kindsOf(...given);
    faults.push(...pluginsOf(all).flatMap((plugin) => plugin.faults?.(all) ?? []));
    return [
      ...faults,
      ...faultsIn(() => lanesOf(all)),
      ...faultsIn(() => checkRuns(all)),
      ...faultsIn(() => policiesOf(all, retryPolicyOf(1, '0s'))),
    ];
  } catch (error) {
    return [...faults, `kinds: ${(error as Error).message}`];
  }
}

/** Validates a kind's storage options. Setting table options without `table` is an error, because no row would be stored. */
function faultsOfSink(kind: AnyKind): string[] {
  const [store, second] = (['store', 'storeMany'] as const).filter((option) => kind[option] !== undefined);
  if (second) return ['it has both store and storeMany. Remove one of them'];
  if (store && typeof kind[store] !== 'function') return [`${store} must be a function`];
  if (kind.table !== undefined) {
    if (store) return [`it has both table and ${store}. Remove table, and insert the row in ${store}`];
    return Array.isArray(kind.columns)
      ? []
      : ['it has a table, so it needs the list of columns that its handler returns'];
  }
  const unused = (['columns', 'key', 'hasNoMessageId'] as const).find((option) => kind[option] !== undefined);
  if (unused) return [`it has ${unused}, but no table. Name the table, or remove ${unused}`];
  return kind.schema
    ? [
        'it has schema, but no table. To create the tables that store writes to, put the file in a folder and set migrations to that folder',
      ]
    : [];
}

const configured = ({ port, ...source }: Source): ConfiguredSource => ({
  ...(port !== undefined && { port }),
  ...(('url' in source || source.tables) && {
    attached: {
      url: source.url,
      newSecrets: source.newSecrets,
      allow: source.allow,
      ...configuredTablesOf(source.tables ?? {}),
    },
  }),
});

const withKindsOfTables = (kinds: readonly AnyKind[], sources: Config['sources']): readonly AnyKind[] => [
  ...new Set([
    ...kinds,
    ...Object.entries(sources).flatMap(([name, { attached }]) =>
      attached ? [...attached.tables.map(({ kind }) => kind), ...kindsOfPatterns(name, attached)] : [],
    ),
  ]),
];

const SOURCE = optionsOf<Source>({ port: 1, url: 1, tables: 1, newSecrets: 1, allow: 1 });
const PROGRAM = optionsOf<Program>({ main: 1, portVariable: 1, port: 1, urlVariable: 1, path: 1, files: 1, note: 1 });

/** Warns about misspelled source and program options. */
function warningsOfOptions({ sources = {}, programs = {} }: ConfigDefinition): string[] {
  const at = (place: string, given: unknown, options: readonly string[]) =>
    ignoredOptions(fieldsOf(given), options).map((warning) => `${place}: ${warning}`);
  return [
    ...Object.entries(sources).flatMap(([name, source]) => at(`sources.${name}`, source, SOURCE)),
    ...Object.entries(programs).flatMap(([name, program]) => at(`programs.${name}`, program, PROGRAM)),
  ];
}

const faultsOfFunction = (name: string, given: unknown, example: string): string[] =>
  given === undefined || typeof given === 'function' ? [] : [`${name} must be a function, such as ${example}`];

function faultsOfListeners(listeners: unknown): string[] {
  const example = '{ dead: (attempt) => ... }';
  if (!Array.isArray(listeners)) return [`listeners must be a list, such as [${example}]`];
  return listeners.flatMap((listener: unknown, n) => {
    // A listener may have other properties, so only names that resemble an event are reported.
    for (const name of Object.keys(fieldsOf(listener))) {
      const event = closestMatch(name, EVENTS, { maxDistance: 1 });
      if (event !== undefined && fieldsOf(listener)[event] === undefined && event !== name)
        return `listeners[${n}]: ${name} is not an event. Did you mean ${event}?`;
    }
    const given = EVENTS.flatMap((event) => fieldsOf(listener)[event] ?? []);
    if (given.length > 0 && given.every((one) => typeof one === 'function')) return [];
    return `listeners[${n}] must be an object with functions for some of the events ${EVENTS.join(', ')}, such as ${example}`;
  });
}

export const SOURCE_NAME = /^[a-z][a-z0-9_]{0,62}$/;

const faultsOfSources = (sources: Config['sources']): string[] =>
  Object.keys(sources)
    .filter((name) => !SOURCE_NAME.test(name))
    .map((name) => `sources: "${name}" must consist of lower-case letters, digits and _, and begin with a letter`);

function faultsOfSettings(settings: Settings): string[] {
  const faults = Object.entries(settings).flatMap(([name, value]) => {
    const schema: (TSchema & { isSecret?: boolean }) | undefined = findSetting(name);
    if (schema === undefined) return unknownSetting(name);
    const isUrlWithPassword = /_URLS?$/.test(name) && /:\/\/[^/]*:[^/]*@/.test(String(value));
    return schema.isSecret || isUrlWithPassword
      ? `settings: ${name} is a secret. Set it as an environment variable`
      : [];
  });
  if (faults.length > 0) return faults;
  return faultsIn(() => readConfiguration(KNOWN_SETTINGS, textsOf(settings))).map((fault) => `settings: ${fault}`);
}

/** Runs `check`. If it throws a `ConfigurationError`, returns the error message split into lines. */
export function faultsIn(check: () => unknown): string[] {
  try {
    check();
    return [];
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    return error.message.split('\n');
  }
}

const textsOf = (settings: Settings): Record<string, string> =>
  Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)]));

/** Builds a process's environment, and applies the password function and `BREAKPOINTS`. Variables override the config, and empty ones count as unset. */
export function environmentOf(
  { settings, sources, databasePassword }: Pick<Config, 'settings' | 'sources' | 'databasePassword'>,
  env: NodeJS.ProcessEnv,
): NodeJS.ProcessEnv {
  const apis = Object.entries(sources).flatMap(([name, { port }]) => (port ? `${name}=http://127.0.0.1:${port}` : []));
  const given = withoutEmpty(resolvePrefixed(env));
  // If the config names a database, its token must not go to another one that the environment names.
  bindPassword(databasePassword, destinationIn(settings) ? settings : given);
  useBreakpoints(given.BREAKPOINTS ?? settings.BREAKPOINTS);
  // An empty prefixed variable hides only the plain one, so it must not hide the config's value when this is resolved again.
  const emptied = prefixedIn(given).filter((name) => !given[SETTING_PREFIX + name]);
  return pinSettings({ SOURCE_API_URLS: apis.join(','), ...settings, ...given }, emptied);
}

/** Builds the environment for the source named by `SYSTEM`. Its config provides `SOURCE_DATABASE_URL` and the default `HTTP_PORT`. */
export function environmentOfSource(config: Config, given: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const env = environmentOf(config, given);
  const { port, attached } = config.sources[env.SYSTEM ?? ''] ?? {};
  return {
    ...(port !== undefined && { HTTP_PORT: String(port) }),
    ...env,
    ...(attached?.url && { SOURCE_DATABASE_URL: attached.url }),
  };
}
