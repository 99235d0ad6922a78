// The result of a step reaches later steps through JSON, which must not change it silently.
import { InvalidResultError, isPlain, textOf } from './failure.ts';
import { warnOnce } from '../runtime/arguments.ts';

/** Returns the result as later steps will get it. A value with `toJSON`, such as a `Date`, chooses its own form. */
export function savedResultOf(step: string, result: unknown): unknown {
  function check(this: Record<string, unknown>, name: string, value: unknown): unknown {
    // This is only a warning, because `Promise.all` of functions without a result is a common way to end a step.
    if (value === undefined && Array.isArray(this))
      warnOnce(
        `step ${step} returned an array with undefined, which later steps get as null. Use null for such entries, or do not return the array`,
      );
    return refuseLoss.call(this, name, value);
  }
  try {
    return JSON.parse(JSON.stringify(result ?? null, check));
  } catch (error) {
    throw new InvalidResultError(
      `step ${step} returned a result that JSON cannot represent: ${textOf(error)}. Return plain objects, arrays, strings and numbers`,
    );
  }
}

function refuseLoss(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const lost = lossOf(name, name) ?? lossOf(this[name], value);
  if (lost === undefined) return value;
  throw new TypeError(`${name === '' ? 'it' : `its field ${JSON.stringify(name)}`} is ${lost}`);
}

/** Describes a value that would not survive. `value` is what its `toJSON` has returned, if it has one. */
function lossOf(given: unknown, value: unknown): string | undefined {
  if (ArrayBuffer.isView(given)) return 'binary data';
  if (value === null) return tagOf(given) === 'Date' ? 'an invalid Date' : undefined;
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (typeof value === 'string')
    return isPlain(value) ? undefined : 'a string with a NUL character or half of a surrogate pair';
  if (value === undefined || typeof value === 'boolean' || Array.isArray(value)) return undefined;
  if (tagOf(value) !== 'Object') return `of type ${tagOf(value)}`;
  return hasUnlistedContent(value) ? 'an instance of a class with getters or only private fields' : undefined;
}

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1);
const prototypeOf = (value: object) => Object.getPrototypeOf(value) as object | null;

function hasUnlistedContent(value: object): boolean {
  // The last prototype is that of plain objects, in whichever realm they were created.
  for (let above = prototypeOf(value); above && prototypeOf(above); above = prototypeOf(above)) {
    const members = Object.values(Object.getOwnPropertyDescriptors(above));
    if (Object.keys(value).length === 0 || members.some((member) => 'get' in member)) return true;
  }
  return false;
}
