// Returns a letter to the desk if we could not send it, or cannot tell what became of it. It keeps the error of its service.
import type { Pool } from '../../db/pool.ts';
import { storableError } from '../../messages/failure.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { type EventContext, reportFailedSends } from '../events.ts';
import { maskOfLetter } from '../fields/mask.ts';
import type { StoredLetter } from '../letter.ts';
import type { DueSend } from '../store/due-sends.ts';
import { readLetters } from '../store/letters.ts';
import { CHECK_SERVICE, type FailedSend, failSends } from '../store/sends.ts';

/** The name of a queue can contain a hidden value, so each text that names one is masked with the values of a letter. */
export const masked = (kind: AnyKind, letter: StoredLetter | undefined, why: string): string =>
  storableError((letter && maskOfLetter(kind, letter)?.(why)) ?? why);

/** Ends sends that the watcher has given up on. Resolves with the IDs of the letters that are now dead. */
export async function returnToDesk(pool: Pool, kind: AnyKind, sends: readonly FailedSend[]): Promise<string[]> {
  const failed = new Map(sends.map((send) => [send.messageId, { ...send, why: storableError(send.why) }]));
  for await (const letters of readLetters(pool, kind.hide ? [...failed.keys()] : []))
    for (const letter of letters) {
      const send = failed.get(letter.messageId);
      if (send) send.why = masked(kind, letter, send.why);
    }
  return failSends(pool, [...failed.values()]);
}

/** This says why the sender gives up on a letter. With `wasSent`, the broker has confirmed it, so its fate is unknown. */
export interface Refusal {
  send: DueSend;
  why: string;
  wasSent?: true;
}

const MAY_BE_SENT = `a crash or a lost connection has hidden whether it was sent. ${CHECK_SERVICE}. We have not sent it again, because`;

/** Ends the sends that the sender gives up on, and logs each reason once. */
export async function endUnsent(
  pool: Pool,
  kind: AnyKind,
  context: EventContext & { queue: string },
  refusals: readonly Refusal[],
): Promise<void> {
  if (refusals.length === 0) return;
  const sends = refusals.map(({ send, why, wasSent }): FailedSend => {
    const { messageId, cycle, origin, letter } = send;
    const mayBeSent = send.state === 'sending' && !wasSent;
    const state = wasSent || mayBeSent ? 'unknown' : 'not_sent';
    return { messageId, cycle, origin, state, why: masked(kind, letter, mayBeSent ? `${MAY_BE_SENT} ${why}` : why) };
  });
  const ended = new Set(await failSends(pool, sends));
  const reasons = new Map<string, FailedSend & { letters: number }>();
  for (const send of sends.filter(({ messageId }) => ended.has(messageId)))
    reasons.set(send.why, { ...send, letters: (reasons.get(send.why)?.letters ?? 0) + 1 });
  const queue = masked(kind, refusals[0]?.send.letter, shownName(context.queue, kind));
  for (const reason of reasons.values()) reportFailedSends(context, { ...reason, queue });
}
