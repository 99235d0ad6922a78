import distance from 'leven';
import { adviceOnForeign } from './foreign-options.ts';

/** Suggests the closest name. If no name is close, lists them all. */
export function suggest(name: string, names: readonly string[], all = `Use ${names.join(', ')}`): string {
  const given = name.toLowerCase();
  // Break ties in favor of a common prefix, so that `retry` suggests `retries` rather than `key`.
  const costOf = (one: string) => distance(given, one) - (one.startsWith(given.slice(0, 3)) ? 0.5 : 0);
  const [found] = names
    .filter((one) => distance(given, one.toLowerCase()) <= 3)
    .toSorted((a, b) => costOf(a.toLowerCase()) - costOf(b.toLowerCase()));
  return found === undefined ? all : `Did you mean ${found}?`;
}

/** A likely typo, such as `delay` for `delays`, takes precedence over the option of another job queue. */
function adviceOn(name: string, options: readonly string[]): string {
  const isTypo = options.some((option) => distance(name, option) <= 1);
  return (isTypo ? undefined : adviceOnForeign(name, options)) ?? suggest(name, options);
}

const sorted = (text: string) => text.split('').sort().join('');

/** Stricter than `suggest`, so that a property of the user's own, such as `meta` next to `data`, is not taken for a typo. */
function isNearMiss(name: string, option: string): boolean {
  const [given, ours] = [name.toLowerCase(), option.toLowerCase()];
  const allowed = given.slice(0, 4) === ours.slice(0, 4) ? 3 : Math.min(2, Math.floor(ours.length / 3));
  return distance(given, ours) <= allowed || sorted(given) === sorted(ours);
}

/** Whether an unknown name is a near miss of one of the `options`, or an option of another job queue. */
export const isMistake = (name: string, options: readonly string[]): boolean =>
  /^[\w-]{1,40}$/.test(name) &&
  !options.includes(name) &&
  (options.some((option) => isNearMiss(name, option)) || adviceOnForeign(name, options) !== undefined);

/** Reports each property that is not in `options`. Node does not check types, so a misspelled option would otherwise be silently ignored. */
export const unknownOptions = (given: object, options: readonly string[]): string[] =>
  Object.keys(given)
    .filter((name) => !options.includes(name))
    .map((name) => `${name} is not an option. ${adviceOn(name, options)}`);

/** Warnings are plain strings in the public types, so these words are what marks a mistake. */
const MISTAKE = 'is not an option, so it is ignored';

/** Like `unknownOptions`, but returns warnings instead of errors. Skips undefined values, which would have no effect anyway. */
export const ignoredOptions = (given: object, options: readonly string[]): string[] =>
  Object.entries(given)
    .filter(([name, value]) => value !== undefined && !options.includes(name))
    .map(
      ([name]) =>
        `${name} ${isMistake(name, options) ? MISTAKE : 'is unknown, so it is ignored'}. ${adviceOn(name, options)}`,
    );

export const mistakesAmong = (warnings: readonly string[]): string[] => warnings.filter((one) => one.includes(MISTAKE));

/** Throws for the mistakes among these warnings. Only development and tests do this, because production has to keep running. */
export function refuseMistakes(
  warnings: readonly string[],
  errorOf = (text: string): Error => new TypeError(text),
): void {
  const mistakes = mistakesAmong(warnings);
  if (mistakes.length > 0) throw errorOf(mistakes.join('\n').replaceAll(', so it is ignored', ''));
}

/** Positive under `start`, and while a system of `startForTest` runs. The publisher and HTTP then refuse mistakes. */
export const STRICT_VARIABLE = 'ORDER_INGESTION_STRICT';

/** Lists a type's option names at run time. They are passed as object keys so that the compiler can check that none is missing. */
export const optionsOf = <Options>(all: Record<keyof Options, 1>): string[] => Object.keys(all);

/** Validates an options object in the config, if present. */
export function faultOfOptions(name: string, given: unknown, options: readonly string[]): string | undefined {
  if (given === undefined) return undefined;
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    return `${name} must be an object with some of these properties: ${options.join(', ')}`;
  const [unknown] = unknownOptions(given, options);
  return unknown === undefined ? undefined : `${name}.${unknown}`;
}

/** Drops undefined properties, so that the result is assignable to a type with optional properties. */
export const withoutUndefined = <T extends object>(object: T) =>
  Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };

export const isSynchronous = (given: unknown): boolean =>
  typeof given === 'function' && given.constructor.name !== 'AsyncFunction';

/** The limit for warnings about unknown options. It bounds memory and log output, because option names may come from external input. */
export const MAX_WARNINGS = 20;

/**
 * Returns a function that warns once per unknown option of a sender, and returns the name of the first mistake. In development and tests, it
 * throws for a mistake instead.
 */
export function warnOfIgnored(
  options: readonly string[],
  warn: (warning: string) => void,
  errorOf?: (text: string) => Error,
) {
  const warned = new Set<string>();
  return (given: object): string | undefined => {
    let mistake: string | undefined;
    for (const [name, value] of Object.entries(given)) {
      if (value === undefined || options.includes(name)) continue;
      if (mistake === undefined && isMistake(name, options)) {
        mistake = name;
        if (Number(process.env[STRICT_VARIABLE]) > 0)
          refuseMistakes(ignoredOptions({ [name]: true }, options), errorOf);
      }
      if (warned.has(name) || warned.size >= MAX_WARNINGS) continue;
      warned.add(name);
      for (const warning of ignoredOptions({ [name.slice(0, 100)]: true }, options)) warn(warning);
    }
    return mistake;
  };
}
