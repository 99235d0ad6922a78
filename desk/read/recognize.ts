// Decides whether a delivery from a dead-letter queue is new or matches a known dead letter.
import type { LetterHashes } from '../letter.ts';
import type { KnownLetter } from '../store/lookalikes.ts';
import type { Death } from './death.ts';

export interface Seen {
  hashes: LetterHashes;
  /** The parsed `LETTER_HEADER`, if present. */
  mark: { messageId: string; cycle: number } | undefined;
  /** Whether its framework has given it an ID that no other message has, and that does not change. */
  hasOwnId?: boolean;
  death: Pick<Death, 'queue' | 'hasTime'> & Partial<Pick<Death, 'isParked' | 'inferredQueue'>>;
  /** A dead letter has already been stored from an earlier delivery of this very message. */
  isStored: boolean;
  /** Set unless we may have received this very message before. */
  isFirstDelivery?: boolean;
}

export type Candidate = Omit<KnownLetter, 'source' | 'row'> & { row: Omit<KnownLetter['row'], 'attempt'> };

/** Undefined means the delivery should be stored under its own ID. An ID conflict then catches any duplicate. */
export type Verdict<Letter> = { is: 'dead again' | 'duplicate'; letter: Letter } | undefined;

/** Whether a dead letter was sent back and has not failed since. */
const isSentBack = ({ cycle, row, isUnknown }: Candidate): boolean =>
  isUnknown === true ||
  row.state === 'stored' ||
  row.isErased === true ||
  (row.state === 'waiting' && cycle === row.cycle);

const isWatched = (letter: Candidate): boolean =>
  isSentBack(letter) && (letter.row.state === 'waiting' || letter.isUnknown === true);

/** Matches a delivery to a dead letter that we sent back. If unsure, treats it as new: a wrong match would hide it from operators. */
export function recognize<Letter extends Candidate>(seen: Seen, letters: readonly Letter[]): Verdict<Letter> {
  const { hashes, mark, death, isStored } = seen;
  const hasSameId = (letter: Letter) => hashes.id !== undefined && letter.hashes.id === hashes.id;
  const isOther = (letter: Letter) => seen.hasOwnId === true && letter.hashes.id !== undefined && !hasSameId(letter);
  const hasSameBody = (letter: Letter) => letter.hashes.body === hashes.body && !isOther(letter);
  const isInSameQueue = ({ route }: Letter) => death.queue === undefined || death.queue === route.queue;
  // A service that parks a message may change its body. Other services copy IDs and headers, so we then need to know the queue.
  const isChanged = (letter: Letter) =>
    death.isParked === true &&
    isWatched(letter) &&
    (death.queue ?? death.inferredQueue) === letter.route.queue &&
    !isOther(letter);

  if (mark) {
    const letter = letters.find(({ messageId }) => messageId === mark.messageId);
    // Many consumers copy incoming headers to the messages they publish, so our header alone proves nothing.
    if (!letter || isStored || !(hasSameBody(letter) || hasSameId(letter) || isChanged(letter))) return undefined;
    if (isSentBack(letter) && letter.cycle === mark.cycle) return { is: 'dead again', letter };
    return hasSameBody(letter) && isInSameQueue(letter) ? { is: 'duplicate', letter } : undefined;
  }

  const alike = letters.filter((letter) => hasSameId(letter) && hasSameBody(letter) && isInSameQueue(letter));
  if (isStored) return undefined;
  const identical = alike.filter((letter) => letter.hashes.death === hashes.death);
  const repeated = (seen.isFirstDelivery ? identical.find(isSentBack) : undefined) ?? identical[0];
  // A new failure can look identical to the previous one if the headers have no time, if a retry dies within the same second, or if the
  // service keeps the time of the first failure.
  const mayKeepTime = repeated?.isOfOperator === false || death.isParked === true;
  const mayBeNew = !death.hasTime || (seen.isFirstDelivery === true && mayKeepTime);
  if (repeated && isSentBack(repeated) && mayBeNew) return { is: 'dead again', letter: repeated };
  // Without our header, only a redelivery can be a repeat that we have caused. A letter that was never sent has died only once.
  if (repeated) return seen.isFirstDelivery || repeated.cycle === 0 ? undefined : { is: 'duplicate', letter: repeated };
  const [letter, other] = alike.filter(isSentBack);
  if (letter && !other) return { is: 'dead again', letter };
  if (!death.isParked) return undefined;

  // A service that parks a message may drop our header and its ID. If this is another message after all, it takes the place of one that has
  // succeeded, or that arrives next and is then new. So no failure is hidden, and a canary stops.
  const likely =
    letters.find((one) => hasSameId(one) && isChanged(one)) ??
    letters.find((one) => hasSameBody(one) && isWatched(one) && isInSameQueue(one));
  return likely && { is: 'dead again', letter: likely };
}
