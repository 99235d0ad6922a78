import { LONGEST_STACK, type Failure, storableError } from '../../messages/failure.ts';
import { maskOfReceived } from '../../messages/fields/mask.ts';
import { maskFailure } from '../../messages/hide.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { keptLetterOf } from '../letter.ts';
import { deadOf } from './identity.ts';
import { messageOf, messageOfLetter } from '../frameworks/message.ts';
import { type Death, deathOf } from './death.ts';

/** Reads the last death of a stored letter from its parsed envelope. `error` is masked, and ready to be stored. */
export function errorOfKept(kind: AnyKind, body: unknown): { death: Death; error: Failure } {
  const letter = keptLetterOf(body);
  const failed = letter ? messageOfLetter(letter) : messageOf({}, Buffer.alloc(0));
  const death = deathOf(failed, { errorHeader: kind.sendsBack?.errorHeader, virtualHost: kind.virtualHost });
  const mask = maskOfReceived(kind, body);
  const { error } = deadOf(death);
  const { message, stack } = mask ? maskFailure(error, mask) : error;
  return {
    death,
    error: {
      kind: error.kind,
      message: storableError(message),
      ...(stack !== undefined && { stack: storableError(stack, LONGEST_STACK) }),
    },
  };
}
