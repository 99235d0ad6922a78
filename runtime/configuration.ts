import ms, { type StringValue } from 'ms';
import Type, { type Static, type TProperties, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { faultOfAddress } from './url-login.ts';
import { recognizeAcrossCopies } from './copies.ts';

/**
 * A mistake in the config, the settings or the setup of your database, such as a missing migration or permission. Repeating the call does
 * not help. The text lists all mistakes that were found, one on each line.
 *
 * @example
 * ```ts
 * import { ConfigurationError, sendIn } from 'order-ingestion/client';
 *
 * try {
 *   await sendIn(db, welcome, { to: user.email });
 * } catch (error) {
 *   if (error instanceof ConfigurationError) console.error('Fix the setup:', error.message);
 *   throw error;
 * }
 * ```
 */
export class ConfigurationError extends Error {
  readonly code = 'CONFIGURATION_INVALID';
  override readonly name = 'ConfigurationError';
}
recognizeAcrossCopies(ConfigurationError, 'ConfigurationError');

/** Each setting can also be written with this prefix, for applications that use its plain name themselves. */
export const SETTING_PREFIX = 'INGESTION_';

/**
 * Reads settings from `env`, applies defaults and freezes the result. `relations` are cross-field validators, each returning an error
 * message or undefined. If validation fails, throws a `ConfigurationError` listing all errors.
 */
export function readConfiguration<P extends TProperties>(
  settings: P,
  env: NodeJS.ProcessEnv,
  relations: ((configuration: Static<Type.TObject<P>>) => string | undefined)[] = [],
): Readonly<Static<Type.TObject<P>>> {
  const schema = Type.Object(settings);
  // Treat empty variables as unset, because Compose passes `${NAME:-}` as an empty string.
  const names = Object.keys(settings);
  const given = Object.fromEntries(names.map((name) => [name, env[name]] as const).filter(([, text]) => text));
  const configuration = Value.Default(schema, readTexts(schema, given)) as Static<Type.TObject<P>>;
  // Validate each setting separately, because TypeBox caps the number of errors per call. Report only the first error per setting.
  const checked = Object.entries(settings).filter(([name, setting]) => name in given || !Type.IsOptional(setting));
  const first = checked.flatMap(([name, setting]) =>
    Value.Errors(setting, (configuration as Record<string, unknown>)[name])
      .slice(0, 1)
      .map((fault) => ({ ...fault, name })),
  );
  const faults = first.map((fault) => describeFault(fault, settings, env));
  const broken = faults.length > 0 ? faults : relations.flatMap((relation) => relation(configuration) ?? []);
  if (broken.length > 0) throw new ConfigurationError(broken.join('\n'));
  return Object.freeze(configuration);
}

/** Coerces strings to the schema's types, such as `5` to a number and `true` to a boolean. Strings that cannot be coerced are left unchanged. */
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
  { name: plain, message, params }: ReturnType<typeof Value.Errors>[number] & { name: string },
  settings: TProperties,
  env: NodeJS.ProcessEnv,
): string {
  const value = env[plain] ?? '';
  const name = env[SETTING_PREFIX + plain] === value ? SETTING_PREFIX + plain : plain;
  const setting = (settings[plain] ?? {}) as {
    isSecret?: boolean;
    default?: unknown;
    /** The example to show in error messages when the default would be a poor example. */
    example?: string;
    description?: string;
  };
  const { isSecret, example = setting.default, description = '' } = setting;
  const allowed = 'allowedValues' in params ? ` (${params.allowedValues.join(', ')})` : '';
  const fault = !('pattern' in params)
    ? message + allowed
    : example === ''
      ? `is not valid. ${description}`
      : `must look like ${String(example)}`;
  // Never show the value of a secret, or of a URL, which may contain a password.
  const isShown = isSecret !== true && !/_URLS?$/.test(name) && fault.startsWith('must');
  return `${name}${isShown ? ` is "${value}" but` : ''} ${fault}`;
}

/** If the settings are invalid, prints all errors to stderr and exits with code 1. */
export function readOrExit<C>(read: () => C, explain?: (message: string, env: NodeJS.ProcessEnv) => string): C {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    process.stderr.write(`${explain?.(error.message, process.env) ?? error.message}\n`);
    process.exit(1);
  }
}

/** Matches a comma only if a URL scheme follows. Other commas may be part of a password. */
const BETWEEN_URLS = /\s*,\s*(?=[a-z][a-z0-9+.-]*:\/\/)/i;

export const splitUrls = (text: string): string[] => text.trim().split(BETWEEN_URLS);

/** Returns an error message if the URL is invalid. MongoDB URLs can list several hosts, so only their credentials are checked. */
export const faultOfUrl = (url: string): string | undefined =>
  faultOfAddress(url) ?? (url.startsWith('mongodb') || URL.canParse(url) ? undefined : 'is not a valid URL');

/**
 * Returns an error message if the URL list is invalid. The message never quotes a URL, since URLs can contain passwords. `schemes` is a
 * pattern such as `amqps?`.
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
    // Spell out the scheme pattern, so that `amqps?` reads "amqp:// or amqps://".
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

/** Returns an error message if the duration is out of range. Malformed durations are reported elsewhere. */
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

/** Parses an ISO 8601 timestamp, or returns NaN. `Date.parse` alone would treat a missing zone as local time and roll February 30 into March. */
export function parseTime(text: string): number {
  const day = TIME.exec(text)?.[1];
  const midnight = new Date(`${day}T00:00Z`);
  const exists = day !== undefined && !Number.isNaN(midnight.getTime()) && midnight.toISOString().startsWith(day);
  return exists ? Date.parse(text.replace(' ', 'T').replace(/([+-]\d\d)$/, '$1:00')) : NaN;
}

/** A Kubernetes-style byte size, such as 500M or 1.5Gi. A trailing B is allowed. */
export const SIZE_PATTERN = '[0-9]+(\\.[0-9]+)?([kKMGT]i?)?B?';

/** Converts a string that matches `SIZE_PATTERN` to bytes. */
export function parseSize(text: string): number {
  const [, unit = '', binary] = /([KMGT])(i)?/.exec(text.replace('k', 'K')) ?? [];
  return Math.floor(Number.parseFloat(text) * (binary ? 1_024 : 1_000) ** ['', 'K', 'M', 'G', 'T'].indexOf(unit));
}

/** A sentinel for the empty prefix, needed because empty settings are treated as unset. */
export const NO_PREFIX = 'none';

/** Returns an error message if the exchange and queue name prefix is invalid. */
export function faultOfPrefix(prefix: string): string | undefined {
  if (!/^[\w.:-]{0,64}$/.test(prefix)) return 'must have at most 64 letters, digits and the characters _ . : -';
  if (prefix.startsWith('amq.')) return 'must not start with amq., which RabbitMQ reserves';
  return prefix === NO_PREFIX ? 'must be left empty if there is none' : undefined;
}
