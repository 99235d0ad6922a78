import { type Logger, reasonOf } from './logger.ts';

const CLASSES = [TypeError, RangeError, ReferenceError, SyntaxError];
const MISSING_MODULE = ['MODULE_NOT_FOUND', 'ERR_MODULE_NOT_FOUND'];

/** Whether an error comes from a bug or an incomplete installation. It says nothing about a server, so it must never count as an outage. */
export function isProgrammingError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // `fetch` reports a network failure as a `TypeError` with a cause.
  if (error instanceof TypeError && error.cause instanceof Error) return isProgrammingError(error.cause);
  const { code = '', syscall } = error as NodeJS.ErrnoException;
  // A server that has stopped removes its Unix socket.
  if (code === 'ENOENT') return syscall !== 'connect';
  return MISSING_MODULE.includes(code) || CLASSES.some((type) => error instanceof type);
}

/** Says why work has failed. `prefix` names its server, which is not to blame for a programming error. */
export const explainFailure = (error: unknown, prefix = ''): string =>
  (isProgrammingError(error) ? 'programming error: ' : prefix) + reasonOf(error);

/** Logs a failure of work that will be repeated: a programming error as an error, and anything else with the warning `outage`. */
export function logFailure(logger: Logger, fields: { err: unknown; [name: string]: unknown }, outage: string): void {
  if (isProgrammingError(fields.err))
    logger.error(
      fields,
      'a programming error has occurred. Check that the installation is complete, or report this stack trace',
    );
  else logger.warn(fields, outage);
}
