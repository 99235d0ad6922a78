// Returns a letter to the desk if we could not send it, or cannot tell what became of it. It keeps the error of its service.
import { type FailedSend, failSends, readErrorsBeforeRedrive, type Send } from '../store/sends.ts';
import { type Failure, storableError } from '../../messages/failure.ts';
import { maskOfReceived } from '../../messages/fields/mask.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import type { Query } from '../../messages/steps.ts';
import { undoRedirect } from '../edit/redirect.ts';
import { errorOfKept } from '../read/error.ts';

export interface Failed extends Pick<FailedSend, 'state' | 'why'> {
  send: Send;
  /** The parsed envelope of the letter. */
  body: unknown;
  /** The error in the letter's row, which only a retry has until it is sent. */
  error?: Failure | null;
}

export const CHECK_SERVICE = 'Check whether its service has processed it, and then discard or redrive it';

/** Resolves with the IDs of the letters that are now dead. */
export async function returnFailed(query: Query, kind: AnyKind, letters: readonly Failed[]): Promise<string[]> {
  if (letters.length === 0) return [];
  const before = await readErrorsBeforeRedrive(
    query,
    letters.map(({ send }) => send.messageId),
  );
  const failed = letters.map(({ send, state, why, body, error }): FailedSend => {
    // The stored message comes first, because an import or an earlier config may have read other headers.
    const ofHeaders = errorOfKept(kind, body).error;
    const message = error?.message ?? before.get(send.messageId) ?? ofHeaders.message;
    const mask = maskOfReceived(kind, body) ?? String;
    const restoredBody = state === 'not_sent' ? undoRedirect(body, send.cycle) : undefined;
    return { ...send, state, restoredBody, why: storableError(mask(why)), error: { ...ofHeaders, message } };
  });
  return failSends(query, failed);
}
