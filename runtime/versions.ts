import coerce from 'semver/functions/coerce.js';
import lt from 'semver/functions/lt.js';

/** `loose` allows leading zeros, as in Docker's 19.03. */
const numbersOf = (version: string) => coerce(version, { loose: true }) ?? '0.0.0';

/** Ignores what surrounds the numbers, as in `v2.40.3-desktop.1` or `4.1.0-rc.1`. A version without numbers counts as older. */
export const isOlderVersion = (version: string, than: string): boolean => lt(numbersOf(version), numbersOf(than));
