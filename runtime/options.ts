import { closestMatch } from 'leven';

/** Suggests the most similar name, or else lists all of them. */
export function suggest(name: string, names: readonly string[], all = `Use ${names.join(', ')}`): string {
  const similar = closestMatch(
    name.toLowerCase(),
    names.map((one) => one.toLowerCase()),
    { maxDistance: 3 },
  );
  const found = names.find((one) => one.toLowerCase() === similar);
  return found === undefined ? all : `Did you mean ${found}?`;
}

/** Reports each property that is not one of `options`. Node does not check types, and a misspelled option would have no effect. */
export const unknownOptions = (given: object, options: readonly string[]): string[] =>
  Object.keys(given)
    .filter((name) => !options.includes(name))
    .map((name) => `${name} is not an option. ${suggest(name, options)}`);

/** Checks an optional object of options in a config. */
export function faultOfOptions(name: string, given: unknown, options: readonly string[]): string | undefined {
  if (given === undefined) return undefined;
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    return `${name} must be an object with some of these properties: ${options.join(', ')}`;
  const [unknown] = unknownOptions(given, options);
  return unknown === undefined ? undefined : `${name}.${unknown}`;
}
