import { hasCredentials } from '../credentials.ts';
import { type Mask, maskOf, maskOfBody } from '../hide.ts';
import type { AnyKind } from '../message-kind.ts';

/** Returns the mask for the errors of a received message, or undefined if it has nothing to hide. */
export function maskOfReceived(kind: AnyKind, envelope: unknown): Mask | undefined {
  if (kind.hide) return maskOfBody(kind.hide, envelope);
  return hasCredentials(envelope) ? maskOf([], envelope) : undefined;
}
