// Compares what the service has received with what the desk shows. Each function lists the faults that it finds, in sentences.
import { ATTEMPTS } from './plan.ts';
import type { Served } from './service.ts';

export interface Letter {
  id: string;
  /** The name of its message. */
  name: string;
  state: string;
  cycle: number;
  error: string | null;
  /** How many of the balance's repeated sends are its own. */
  repeats: number;
  /** Whether the fate of its last send is unknown. */
  isUnknown: boolean;
  /** The reason for each unknown fate that it has had, even briefly. */
  doubts: string[];
}

/** `flagged` lists the cycles that its history shows as `repeated`. */
export type Flagged = Letter & { flagged: number[] };

const listing = (checks: Record<string, boolean>) => Object.keys(checks).filter((fault) => checks[fault]);

/**
 * A message is lost unless the service has accepted it, or it is dead after all its attempts. The service's queue loses no rejection, so
 * this also holds for a letter of unknown fate: its death arrives late, and its retries go on.
 */
export function losses({ rejections, deliveries }: Served, letters: readonly Letter[]): string[] {
  const isHopeless = rejections === Infinity;
  return listing({
    'a letter still waits': letters.some(({ state }) => state === 'waiting'),
    'the service has not accepted it': !isHopeless && deliveries.length <= rejections,
    'it is not dead after all its attempts':
      isHopeless &&
      (deliveries.length < ATTEMPTS || !letters.some(({ state, cycle }) => state === 'dead' && cycle === ATTEMPTS - 1)),
    'it counts as stored, although it was always rejected':
      isHopeless && letters.some(({ state }) => state === 'stored'),
    'its fate is still unknown, although it was always rejected':
      isHopeless && letters.some(({ isUnknown }) => isUnknown),
  });
}

/** Each unknown fate is work for an operator, so a kill of consumers must not cause one. */
export const needlessDoubts = ({ meetsBrokerKill }: Served, letters: readonly Letter[]): string[] =>
  listing({
    'its fate was unknown, although the broker kept running':
      !meetsBrokerKill && letters.some(({ doubts }) => doubts.length > 0),
  });

/** Every retry reaches the service once, unless the desk says that it may have been repeated. */
export function excesses(message: Served, letters: readonly Flagged[]): string[] {
  const { deliveries, rejections, hasId, meetsBrokerKill } = message;
  const marks = deliveries.flatMap(({ mark, isRedelivered }) => (isRedelivered ? [] : (mark ?? [])));
  const retried = letters.filter(({ cycle }) => cycle > 0);
  // We cannot tell the broker's second copy of a rejection from a second message, so each has its own retries.
  const copies = meetsBrokerKill ? 2 : 1;
  const repeats = letters.reduce((sum, letter) => sum + letter.repeats, 0);
  const isUnflagged = (mark: string) =>
    !letters.some(({ id, flagged }) => flagged.some((cycle) => mark === `${id}:${cycle}`));
  return listing({
    'it has more retries than the bound and the balance allow': marks.length > copies * (ATTEMPTS - 1) + repeats,
    'a retry was repeated, but its history does not say so': marks.some(
      (mark, n) => marks.indexOf(mark) < n && isUnflagged(mark),
    ),
    'its history and the balance disagree': letters.some((one) => one.flagged.length > one.repeats),
    'too many of its letters were retried': retried.length > copies,
    'it has a letter, although it was never rejected': rejections === 0 && letters.length > 0,
    'it has too many letters, although it has an ID': hasId && letters.length > copies,
    'it is dead, although the service has accepted it':
      rejections < Infinity && retried.some(({ state, isUnknown }) => state === 'dead' && !isUnknown),
  });
}
