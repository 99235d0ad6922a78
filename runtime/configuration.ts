import ms, { type StringValue } from 'ms';
import Type, { type Static, type TProperties, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { conflictsIn, nameIn } from './released-names.ts';
import { faultOfLogin } from './url-login.ts';

/** A setting is missing or invalid. The message lists every fault, not only the first one. */
export class ConfigurationError extends Error {
  readonly code = 'CONFIGURATION_INVALID';
  override readonly name = 'ConfigurationError';
}

/**
 * Reads the settings of a process from `env`, applies defaults and freezes the result. Each of `relations` checks settings
 * that depend on each other, and returns what is wrong or undefined. Throws a `ConfigurationError` that lists all faults at
 * once.
 */
export function readConfiguration<P extends TProperties>(
  settings: P,
  env: NodeJS.ProcessEnv,
  relations: ((configuration: Static<Type.TObject<P>>) => string | undefined)[] = [],
): Readonly<Static<Type.TObject<P>>> {
  const schema = Type.Object(settings);
  // An empty variable counts as not set, because Compose passes `${NAME:-}` as an empty string.
  const names = Object.keys(settings);
  const given = Object.fromEntries(
    names.map((name) => [name, env[nameIn(env, name)]] as const).filter(([, text]) => text),
  );
  const configuration = Value.Default(schema, readTexts(schema, given)) as Static<Type.TObject<P>>;
  // Settings are checked one by one, because the number of errors for a whole object is limited. Only the first fault of each counts.
  const checked = Object.entries(settings).filter(([name, setting]) => name in given || !Type.IsOptional(setting));
  const first = checked.flatMap(([name, setting]) =>
    Value.Errors(setting, (configuration as Record<string, unknown>)[name])
      .slice(0, 1)
      .map((fault) => ({ ...fault, name })),
  );
  const faults = [...conflictsIn(env, names), ...first.map((fault) => describeFault(fault, settings, env))];
  const broken = faults.length > 0 ? faults : relations.flatMap((relation) => relation(configuration) ?? []);
  if (broken.length > 0) throw new ConfigurationError(broken.join('\n'));
  return Object.freeze(configuration);
}

/** Settings that earlier versions had, and what to do instead. */
const REMOVED: Record<string, string> = {
  STOREFRONT_ORIGINS: 'use ALLOWED_ORIGINS',
  REDRIVE_OVERDUE: 'use SWEEP_OVERDUE',
  DEAD_LETTER_SWEEP_INTERVAL: 'operators start a rebuild of dlq_queue at the desk',
  DEAD_LETTER_SWEEP_RATE: 'operators start a rebuild of dlq_queue at the desk',
};

/** Returns a warning for each removed setting in `env`. */
export const removedSettings = (env: NodeJS.ProcessEnv): string[] =>
  Object.entries(REMOVED)
    .filter(([name]) => env[name])
    .map(([name, instead]) => `${name} was removed and has no effect: ${instead}.`);

/** Converts strings to the types in the schema, such as `5` to a number and `true` to a boolean. Strings that do not fit stay as they are. */
export function readTexts(schema: TSchema, given: object): Record<string, unknown> {
  const read = ([name, text]: [string, unknown]): [string, unknown] => {
    const wanted = Type.IsObject(schema) ? schema.properties[name] : undefined;
    if (wanted === undefined || typeof text !== 'string') return [name, text];
    if (Type.IsBoolean(wanted) && /^(true|false)$/i.test(text)) return [name, text.toLowerCase() === 'true'];
    const isNumber = (Type.IsInteger(wanted) || Type.IsNumber(wanted)) && /^\s*-?\d+(\.\d+)?\s*$/.test(text);
    return [name, isNumber ? Number(text) : text];
  };
  return Object.fromEntries(Object.entries(given).map(read));
}

function describeFault(
  { name: current, message, params }: ReturnType<typeof Value.Errors>[number] & { name: string },
  settings: TProperties,
  env: NodeJS.ProcessEnv,
): string {
  const name = nameIn(env, current);
  const value = env[name] ?? '';
  const setting = (settings[current] ?? {}) as {
    isSecret?: boolean;
    /** Values that earlier versions supported, with the reason for their removal. */
    removed?: Record<string, string>;
    default?: unknown;
    /** Shown instead of a default that would make a poor example. */
    example?: string;
    description?: string;
  };
  const { isSecret, removed = {}, example = setting.default, description = '' } = setting;
  if (Object.hasOwn(removed, value)) return `${name} is "${value}", which was removed: ${removed[value]}`;
  const allowed = 'allowedValues' in params ? ` (${params.allowedValues.join(', ')})` : '';
  const fault = !('pattern' in params)
    ? message + allowed
    : example === ''
      ? `is not valid. ${description}`
      : `must look like ${String(example)}`;
  // URLs can contain passwords, so their values are not shown either.
  const isShown = isSecret !== true && !/_URLS?$/.test(name) && fault.startsWith('must');
  return `${name}${isShown ? ` is "${value}" but` : ''} ${fault}`;
}

/** If the settings are invalid, prints all faults to stderr and exits with code 1. */
export function readOrExit<C>(read: () => C): C {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exit(1);
  }
}

/** A comma that is followed by a URL scheme. Other commas can be part of a password. */
const BETWEEN_URLS = /\s*,\s*(?=[a-z][a-z0-9+.-]*:\/\/)/i;

/** Splits a setting that can have several URLs. */
export const splitUrls = (text: string): string[] => text.trim().split(BETWEEN_URLS);

/** Explains why a URL is invalid. Returns undefined if it is valid. Only the login of a MongoDB URL is checked, because it can have several hosts. */
export const faultOfUrl = (url: string): string | undefined =>
  faultOfLogin(url) ?? (url.startsWith('mongodb') || URL.canParse(url) ? undefined : 'is not a valid URL');

/**
 * Explains why a list of URLs is invalid. Returns undefined if it is valid. The result never quotes a URL, because it can contain a password.
 * `schemes` is a pattern such as `amqps?`.
 */
export function faultOfUrls(text: string, schemes: string): string | undefined {
  const urls = splitUrls(text);
  const faults = urls.flatMap((url, index) => {
    const fault = faultOf(url, schemes);
    return fault === undefined ? [] : [urls.length === 1 ? fault : `(URL ${index + 1} of ${urls.length}) ${fault}`];
  });
  if (faults.length > 0) return faults.join(', ');
  const paths = new Set(urls.map((url) => new URL(url).pathname.replace(/^\/$/, '')));
  return paths.size > 1 ? 'has URLs with different paths, but all of them must have the same path' : undefined;
}

function faultOf(url: string, schemes: string): string | undefined {
  if (!new RegExp(`^(${schemes})://`).test(url)) {
    // `amqps?` becomes `amqp:// or amqps`.
    return `does not begin with ${schemes.replace(/^(\w+)s\?$/, '$1:// or $1s')}://`;
  }
  const fault = faultOfUrl(url);
  if (fault !== undefined) return fault;
  const { hostname } = new URL(url);
  if (hostname === '') return 'has no host';
  return hostname.includes(',') ? 'has a comma in its host: every URL in a list needs its own scheme' : undefined;
}

// Units are lowercase, because 1M could mean a month. Helm checks these patterns, too, so they must also be valid in Go.
const UNIT = '(millisecond|msec|second|sec|minute|min|hour|hr|day|week|year)s?|ms|[smhdwy]';
const PART = `[0-9]{1,12}(\\.[0-9]{1,9})? ?(${UNIT})`;
const DURATION = `\\s*(${PART}\\s*)+`;
export const DURATION_PATTERN = `^${DURATION}$`;
export const DURATIONS_PATTERN = `^${DURATION}(,${DURATION})*$`;
const MATCHES = new RegExp(DURATION_PATTERN);
const PARTS = new RegExp(PART, 'g');

export const isDuration = (text: unknown): boolean => typeof text === 'string' && MATCHES.test(text);

/** Converts a duration such as `10s`, `1 hour` or `6m0s` to whole milliseconds. Throws a `RangeError` if the text is not a duration. */
export function parseDuration(text: string): number {
  if (!isDuration(text))
    throw new RangeError(`"${text}" is not a duration: write a number and a unit, such as 250ms, 10s, 1h30m or 2 days`);
  return Math.round([...text.matchAll(PARTS)].reduce((sum, [part]) => sum + ms(part as StringValue), 0));
}

/** Explains why a duration is out of range. Returns undefined if it is not. Strings that are not durations are checked elsewhere. */
export function faultOfDuration(text: string, shortest: string, longest: string): string | undefined {
  if (!isDuration(text)) return undefined;
  const isWithin = parseDuration(text) >= parseDuration(shortest) && parseDuration(text) <= parseDuration(longest);
  return isWithin ? undefined : `must be from ${shortest} to ${longest}`;
}

/** Converts a comma-separated list of durations to milliseconds. Throws a `RangeError` that quotes the invalid entry. */
export function parseDurations(list: string): number[] {
  return list.split(',').map((entry) => parseDuration(entry.trim()));
}

const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d(:?\d\d)?)$/;

/** Reads a time in ISO 8601, or returns NaN. `Date.parse` alone would take a time without a zone as local, and February 30 as a day in March. */
export function parseTime(text: string): number {
  const day = TIME.exec(text)?.[1];
  const midnight = new Date(`${day}T00:00Z`);
  const exists = day !== undefined && !Number.isNaN(midnight.getTime()) && midnight.toISOString().startsWith(day);
  return exists ? Date.parse(text.replace(' ', 'T').replace(/([+-]\d\d)$/, '$1:00')) : NaN;
}

/** A number of bytes as Kubernetes writes it, such as 500M or 1.5Gi. A final B is allowed. */
export const SIZE_PATTERN = '[0-9]+(\\.[0-9]+)?([kKMGT]i?)?B?';

/** Converts a string that matches `SIZE_PATTERN` to bytes. */
export function parseSize(text: string): number {
  const [, unit = '', binary] = /([KMGT])(i)?/.exec(text.replace('k', 'K')) ?? [];
  return Math.floor(Number.parseFloat(text) * (binary ? 1_024 : 1_000) ** ['', 'K', 'M', 'G', 'T'].indexOf(unit));
}

/** Stands for the empty prefix, because an empty setting counts as unset. */
export const NO_PREFIX = 'none';

/** Returns what is wrong with a prefix of exchanges and queues, or undefined. */
export function faultOfPrefix(prefix: string): string | undefined {
  if (!/^[\w.:-]{0,64}$/.test(prefix)) return 'must have at most 64 letters, digits and the characters _ . : -';
  if (prefix.startsWith('amq.')) return 'must not start with amq., which RabbitMQ reserves';
  return prefix === NO_PREFIX ? 'must be left empty if there is none' : undefined;
}
