// Decides whether a delivery from a dead-letter queue is a new dead letter, or one that we know.
import type { LetterHashes, SentLetter } from '../../../db/destination/dead-letters/sent-back.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import type { Death } from './death.ts';

export interface Seen {
  hashes: LetterHashes;
  /** The value of our header, if the message has it. */
  mark: { messageId: string; cycle: number } | undefined;
  death: Pick<Death, 'queue' | 'hasTime'>;
  /** A dead letter has already been stored from an identical delivery. */
  isStored: boolean;
}

export type Candidate = SentLetter & { row: Pick<KeptMessage, 'state' | 'cycle' | 'progress' | 'isErased'> };

/** Undefined for a delivery that is stored under its own ID, where a conflict reveals a duplicate. */
export type Verdict<Letter> = { is: 'dead again' | 'duplicate'; letter: Letter } | undefined;

/** Whether a dead letter was sent, and has not come back. `progress` is set from the end of its first step until its next death. */
const isSentBack = ({ cycle, row }: Candidate): boolean =>
  row.state === 'stored' ||
  row.isErased === true ||
  row.progress !== undefined ||
  (row.state === 'waiting' && cycle === row.cycle);

/** When in doubt, a delivery counts as a new dead letter, because an operator can discard a copy but cannot find one that was merged. */
export function recognize<Letter extends Candidate>(seen: Seen, letters: readonly Letter[]): Verdict<Letter> {
  const { hashes, mark, death, isStored } = seen;
  const hasSameId = (letter: Letter) => hashes.id !== undefined && letter.hashes.id === hashes.id;
  const hasSameBody = (letter: Letter) => letter.hashes.body === hashes.body;
  const isInSameQueue = ({ route }: Letter) => death.queue === undefined || death.queue === route.queue;

  if (mark) {
    const letter = letters.find(({ messageId }) => messageId === mark.messageId);
    // Many consumers copy the headers of a message into those that they publish, so the header alone proves nothing.
    if (!letter || isStored || !(hasSameBody(letter) || hasSameId(letter))) return undefined;
    if (isSentBack(letter) && letter.cycle === mark.cycle) return { is: 'dead again', letter };
    return hasSameBody(letter) && isInSameQueue(letter) ? { is: 'duplicate', letter } : undefined;
  }

  const alike = letters.filter((letter) => hasSameId(letter) && hasSameBody(letter) && isInSameQueue(letter));
  const repeated = alike.find((letter) => letter.hashes.death === hashes.death);
  // Without a time in its headers, the next death of a message can look exactly like the last one.
  if (repeated) return { is: isSentBack(repeated) && !death.hasTime ? 'dead again' : 'duplicate', letter: repeated };
  const [letter, other] = alike.filter(isSentBack);
  return letter && !other && !isStored ? { is: 'dead again', letter } : undefined;
}
