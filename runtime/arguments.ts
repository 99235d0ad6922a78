// Checks the arguments of public functions, because JavaScript callers can pass anything.
import { ignoredOptions, MAX_WARNINGS } from './options.ts';

export interface Rule {
  /** Completes the sentence "... must be". */
  expected: string;
  accepts: (value: unknown) => boolean;
  /** Says what is wrong with a value if its type would not. Returns undefined otherwise. */
  mistakeOf?: (value: unknown) => string | undefined;
  /** The rules for the properties of an object. Any other property causes a warning. */
  options?: Readonly<Record<string, Rule>>;
}

/** Throws a `TypeError` that names the first invalid argument. Unless its rule says more, it shows only the type of the value, which may be a secret. */
export function checkArguments(caller: string, all: Readonly<Record<string, readonly [unknown, Rule]>>): void {
  for (const [name, [value, rule]] of Object.entries(all)) check(caller, name, value, rule);
}

function check(caller: string, name: string, value: unknown, given: Rule): void {
  const { expected, accepts, mistakeOf, options } = given;
  if (!accepts(value))
    throw new TypeError(`${caller}: ${name} must be ${expected}, but it is ${mistakeOf?.(value) ?? describe(value)}`);
  if (options && isObject(value)) {
    for (const warning of ignoredOptions(value, Object.keys(options))) warnOnce(`${caller}: ${warning}`);
    for (const [option, rule] of Object.entries(options)) check(caller, `${name}.${option}`, value[option], rule);
  }
}

function describe(value: unknown): string {
  if (value === undefined || value === null || typeof value === 'number') return String(value);
  if (value === '') return 'empty';
  if (Array.isArray(value)) return 'an array';
  if (hasMethods(value, 'then')) return 'a promise. Await it first';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

const warned = new Set<string>();

export function warnOnce(warning: string): void {
  if (warned.has(warning) || warned.size >= MAX_WARNINGS) return;
  warned.add(warning);
  process.emitWarning(warning);
}

export const hasMethods = (value: unknown, ...names: string[]): boolean =>
  names.every((name) => typeof (value as Record<string, unknown> | undefined)?.[name] === 'function');

/** Does not read a missing `then`, because a proxy such as a service container may throw. */
const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' &&
  value !== null &&
  !Array.isArray(value) &&
  !('then' in value && hasMethods(value, 'then'));

export const rule = (expected: string, accepts: Rule['accepts']): Rule => ({ expected, accepts });
/** For a string of a certain form. `mistake` describes a string that lacks the form. */
export const ofString = (given: Rule, mistake: (text: string) => string): Rule => ({
  ...given,
  mistakeOf: (value) => (typeof value === 'string' && value !== '' ? mistake(value) : undefined),
});
/** Only for values that are never secret, such as states and durations. */
export const quoting = (given: Rule): Rule => ofString(given, (text) => JSON.stringify(text.slice(0, 50)));
export const optional = (given: Rule): Rule => ({
  ...given,
  accepts: (value) => value === undefined || value === null || given.accepts(value),
});

/** For values that have no wrong form, or that are validated where they are used. */
export const ANYTHING = rule('anything', () => true);
export const OBJECT = rule('an object', isObject);
export const STRING = rule('a string', (value) => typeof value === 'string');
export const NAME = rule('a non-empty string', (value) => typeof value === 'string' && value !== '');
export const STRINGS = rule('an array of strings', (value) => Array.isArray(value) && value.every(STRING.accepts));
export const FUNCTION = rule('a function', (value) => typeof value === 'function');
export const FLAG = optional(rule('true or false', (value) => typeof value === 'boolean'));
export const MILLISECONDS = rule('a number of milliseconds', (value) => typeof value === 'number' && value >= 0);
export const DATE = rule('a valid Date', (value) => hasMethods(value, 'getTime') && !Number.isNaN(Number(value)));
export const SIGNAL = rule('an AbortSignal', (value) => hasMethods(value, 'addEventListener'));
export const LOGGER = rule('a pino logger', (value) => !value || hasMethods(value, 'child'));

/** An options object. The compiler checks that each option has a rule. */
export const objectWith = <Options>(options: Record<keyof Options, Rule>): Rule => ({ ...OBJECT, options });
