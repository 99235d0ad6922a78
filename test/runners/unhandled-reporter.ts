import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { Reporter, SerializedError } from 'vitest/node';

/** These limits keep the errors within the last lines of a log. `LONGEST_LINE` is in characters. */
const MAX_ERRORS = 3;
const MAX_FRAMES = 5;
const LONGEST_LINE = 300;

const textOf = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined);

function linesOf(error: SerializedError): string[] {
  const message = `${error.name ?? 'Error'}: ${error.message}`.split('\n').slice(0, 2);
  const frames = (error.stack ?? '').split('\n').filter((line) => /^\s+at /.test(line));
  return [...message, ...frames.slice(0, MAX_FRAMES).map((frame) => `  ${frame.trim()}`)];
}

/** The files of a worker share its process, so an earlier file may have caused the error. */
function describeError(thrown: unknown): string {
  // Vitest passes on any value that a promise was rejected with.
  const error = (typeof thrown === 'object' && thrown ? thrown : { message: String(thrown) }) as SerializedError;
  const [file, test] = [textOf(error.VITEST_TEST_PATH), textOf(error.VITEST_TEST_NAME)];
  const where = file === undefined ? '' : ` while running ${relative(process.cwd(), file)}${test ? `: ${test}` : ''}`;
  // Vitest wraps the error of a worker that has crashed.
  const cause = error.cause ? linesOf(error.cause) : [];
  return [`UNHANDLED error${where}`, ...linesOf(error), ...cause]
    .map((line) => stripVTControlCharacters(line).slice(0, LONGEST_LINE))
    .join('\n  ');
}

/** Appends unhandled errors to TEST_UNHANDLED_FILE, if that is set. They fail a run, but vitest's JSON results omit them. */
export default class UnhandledReporter implements Reporter {
  onTestRunEnd(_modules: unknown, errors: readonly SerializedError[]): void {
    const file = process.env.TEST_UNHANDLED_FILE;
    if (!file || errors.length === 0) return;
    const distinct = [...new Set(errors.map(describeError))];
    const omitted = distinct.length > MAX_ERRORS ? [`UNHANDLED ${distinct.length - MAX_ERRORS} more, see above`] : [];
    appendFileSync(file, `${[...distinct.slice(0, MAX_ERRORS), ...omitted].join('\n')}\n`);
  }
}
