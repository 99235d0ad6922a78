import { types } from 'node:util';

/** Unlike `instanceof`, this also works under Jest, where the errors of Node's own modules come from another realm. */
export const isError = (value: unknown): value is Error =>
  // oxlint-disable-next-line own/is-error -- Some libraries build their errors from the prototype alone.
  value instanceof Error || value instanceof DOMException || types.isNativeError(value);

/** A general-purpose error with a stable code and an actionable message. */
export class CodedError extends Error {
  override readonly name: string = 'CodedError';
  readonly code: string;
  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** Returns an error's message. Unwraps an `AggregateError` to its first error, and a `fetch` failure to its cause. */
export function reasonOf(error: unknown): string {
  if (!isError(error)) return String(error);
  const { name, message, cause, errors } = error as Partial<AggregateError> & Error;
  if (name === 'AggregateError' && errors?.length) return reasonOf(errors[0]);
  return name === 'TypeError' && isError(cause) ? reasonOf(cause) : message || name;
}
