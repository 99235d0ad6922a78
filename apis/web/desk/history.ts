// Reads the history of another program's letter from its deaths and sends. The attempt log has nothing about letters.
import { maskOfLetter } from '../../../desk/fields/mask.ts';
import { readDeaths, readSends } from '../../../desk/store/history.ts';
import { readLetter } from '../../../desk/store/letters.ts';
import { type Mask, maskUnknown } from '../../../messages/hide.ts';
import { currentSendOf } from '../../../messages/letter-facts.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { mostAttemptsIn } from '../../../messages/retry-rules.ts';
import { shown } from '../schemas.ts';
import type { Services } from '../services.ts';
import { attemptsOf, type DeathsAndSends, eventsOf } from './deaths-and-sends.ts';
import { type LetterSend, shownSend } from './sends.ts';

type Context = Pick<Services, 'pool' | 'kinds' | 'maxAttempts'>;

/** Resolves with the fields that replace those of a job in a response, or with undefined if the message is a job. */
export async function readLetterHistory({ pool, kinds, maxAttempts }: Context, message: KeptMessage) {
  const kind = kinds.get(message.kind);
  if (!kind?.sendsBack) return undefined;
  // The sends come first, so that a send which has led to a death never lacks that death.
  const sends = await readSends(pool, message.messageId);
  const deaths = await readDeaths(pool, message.messageId);
  const mask = sends.length > 0 ? await readMask(pool, kind, message.messageId) : String;
  return {
    ...historyOfLetter(
      message,
      { deaths: shown(deaths), sends: sends.map((send) => shownSend(send, mask)) },
      Date.now(),
    ),
    max_attempts: maxDeliveriesOf(kind, maxAttempts),
  };
}

async function readMask(pool: Context['pool'], kind: AnyKind, messageId: string): Promise<Mask> {
  if (!kind.hide) return String;
  const letter = await readLetter(pool, messageId);
  return (letter && maskOfLetter(kind, letter)) ?? maskUnknown;
}

/** Returns the most deliveries that a service gets before its letter is dead. `preset` is `MAX_ATTEMPTS`. */
export const maxDeliveriesOf = ({ sendsBack }: AnyKind, preset: number): number =>
  sendsBack?.retries ? (mostAttemptsIn(sendsBack.retries) ?? preset) : 1;

export function historyOfLetter(message: Pick<KeptMessage, 'state' | 'cycle'>, letter: DeathsAndSends, now: number) {
  const current = currentSendOf(message, letter.sends);
  return {
    history: 'complete' as const,
    timeline: attemptsOf(letter),
    sends: [...letter.sends],
    deaths_and_sends: eventsOf(letter),
    next_attempt_at: current?.state === 'due' ? current.due_at : null,
    ...(message.state === 'waiting' && { actions: actionsOf(current, now) }),
  };
}

/** No command can stop a letter that the sender has claimed. */
function actionsOf(send: LetterSend | undefined, now: number): ('cancel' | 'run')[] {
  if (send?.state !== 'due') return [];
  return Date.parse(send.due_at ?? '') > now ? ['cancel', 'run'] : ['cancel'];
}
