import type { FastifyReply } from 'fastify';
import { isDatabaseError } from '../../db/errors.ts';
import { follow } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { ApiError, invalidRequest } from '../http/errors.ts';
import { BodyError, BodyTooLargeError, isUuid } from '../../messages/body.ts';
import { writeBody } from '../../messages/content.ts';
import { isPlain } from '../../messages/failure.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { isProgrammingError } from '../../runtime/programming-errors.ts';

/** Maps destination database errors to an `ApiError`: 400 if the database rejects a request value, otherwise 503. */
export async function onDestination<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof ApiError || isProgrammingError(error)) throw error;
    // The statement timed out.
    if (isDatabaseError(error, 'query_canceled')) {
      const message = 'The destination database took too long to respond. Try again later, or narrow the search.';
      throw new ApiError(503, 'ENDPUT_TOO_SLOW', message, { cause: error });
    }
    // For example, an impossible date or a NUL character.
    if (isDatabaseError(error, 'data_exception')) {
      const message = `The destination database rejects a value of this request (${reasonOf(error)}). Correct that value.`;
      throw invalidRequest(message, { cause: error });
    }
    const message = `The destination database is unavailable: ${reasonOf(error)}. Try again later.`;
    throw new ApiError(503, 'ENDPUT_UNAVAILABLE', message, { cause: error });
  }
}

/** Like `onDestination`, for work that rejects once its signal is aborted. After `time` milliseconds, the answer is a 503 with `message`. */
export async function withinTime<T>(
  { time, message }: { time: number; message: string },
  closed: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { signal, release } = follow(closed, AbortSignal.timeout(responseTimeout(time)));
  try {
    return await onDestination(() => work(signal));
  } catch (error) {
    throw signal.aborted ? new ApiError(503, 'ENDPUT_TOO_SLOW', message) : error;
  } finally {
    release();
  }
}

/** Returns a signal that is aborted once the client has gone, or has its response. */
export function abortedOnClose(reply: Pick<FastifyReply, 'raw'>): AbortSignal {
  const closed = new AbortController();
  reply.raw.once('close', () => closed.abort());
  return closed.signal;
}

/** Validators for each type of cursor component. */
const SORTS = {
  id: isUuid,
  /** An ID, a number or nothing. */
  part: (text: string) => isUuid(text) || /^\d{0,18}$/.test(text),
  number: (text: string) => /^-?\d{1,16}$/.test(text) && Number.isSafeInteger(Number(text)),
  bigint: (text: string) => /^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text),
  /** Uses PostgreSQL's timestamp format, because a JavaScript date would lose the microseconds. */
  time: (text: string) => /^\d{4}-\d{2}-\d{2} \d{2}:\d{2}:\d{2}(?:\.\d{1,6})?[+-]\d{2}(?::\d{2})?$/.test(text),
};

export const writeCursor = (...parts: readonly (string | number)[]): string => parts.join('~');

/** Parses the `after` cursor. Returns undefined for the first page. Throws an `ApiError` (400) if the cursor is malformed. */
export function readCursor<Place>(
  text: string | undefined,
  sorts: readonly (keyof typeof SORTS)[],
  placeOf: (first: string, second: string, ...others: (string | undefined)[]) => Place,
): Place | undefined {
  if (text === undefined) return undefined;
  const parts = text.split('~');
  const [first = '', second = ''] = parts;
  if (parts.length === sorts.length && sorts.every((sort, n) => SORTS[sort](parts[n] ?? '')))
    return placeOf(first, second, ...parts.slice(2));
  throw invalidRequest(
    'query parameter "after" must be the "next" of the previous page. Leave it out to start at the first page.',
  );
}

/** Builds a page and its `next` cursor. Pass up to `limit + 1` rows: the extra row signals that there is another page. */
export function pageOf<T>(rows: readonly T[], limit: number, write: (last: T) => string) {
  const page = rows.slice(0, limit);
  const last = page.at(-1);
  return { page, next: rows.length > limit && last !== undefined ? write(last) : null };
}

/** Returns the text, or null if there is none. Throws an `ApiError` (400) if PostgreSQL cannot store it. */
export function plainText(field: string, text: string | undefined): string | null {
  if (text === undefined || isPlain(text)) return text ?? null;
  throw invalidRequest(
    `"${field}" contains a NUL or half of a surrogate pair, which cannot be stored. Remove that character.`,
  );
}

/** Serializes a message. If a consumer would reject the message, calls `refuse` with the reason and throws the result. */
export function bodyOf(
  kind: Pick<AnyKind, 'read' | 'check'>,
  message: object,
  refuse: (reason: string, isTooLarge: boolean) => ApiError,
): Buffer {
  try {
    return writeBody(kind, message);
  } catch (error) {
    throw error instanceof BodyError ? refuse(error.message, error instanceof BodyTooLargeError) : error;
  }
}
