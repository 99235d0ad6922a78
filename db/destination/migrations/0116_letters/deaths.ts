// Collects the deaths of a letter from its row, from the acts of operators, and from its failed attempts.
import type { NotRetried } from '../../../../messages/letter-facts.ts';
import { type Envelope, reasonOfBroker } from './envelope.ts';
import { type FormerLetter, isRetry, refusalIn, type Snapshot } from './former.ts';

export interface Death {
  cycle: number;
  diedAt: number;
  readAt: number;
  diedOf: string;
  error: string;
  stack?: string | undefined;
}

/** These are the words of release 1.7.0. */
const WHY_NOT_RETRIED: [NotRetried, string][] = [
  ['imported', 'it was imported'],
  ['given_up', 'its service has already given up'],
  ['expired', 'it has expired'],
  ['overflowed', 'a retry would push other messages out of the queue'],
  ['crashed', 'it would probably crash its service again'],
  ['not_rejected', 'RabbitMQ has not recorded a rejection'],
  ['old', 'it was rejected over an hour before we read it'],
  ['copy', 'it looks like a second copy of another letter, which has had the retries'],
  ['resembles_redriven', 'it resembles a letter that an operator has redriven'],
  ['resembles_exhausted', 'it resembles a letter that has had all its attempts'],
];

/** Splits an error to which release 1.7.0 has appended why it did not retry. */
export function splitError(text: string): { error: string; notRetried?: NotRetried } {
  for (const [notRetried, why] of WHY_NOT_RETRIED) {
    const suffix = ` (not retried: ${why})`;
    if (text.endsWith(suffix)) return { error: text.slice(0, -suffix.length), notRetried };
  }
  return { error: text };
}

/** A letter gets one of these errors if only RabbitMQ has recorded its death. The name of the queue stands between the two parts. */
const ERRORS_OF_BROKER: Readonly<Record<string, [string, string]>> = {
  rejected: ['a consumer of queue ', ' rejected it'],
  delivery_limit: ['it exceeded the delivery limit of queue ', ''],
  expired: ['it expired in queue ', ''],
  maxlen: ['it was dropped because queue ', ' was full'],
};

function reasonIn(error: string): string | undefined {
  if (error.endsWith('headers do not say why it died')) return 'unknown';
  const sentences = Object.entries(ERRORS_OF_BROKER);
  return sentences.find(([, [start, end]]) => error.startsWith(start) && error.endsWith(end))?.[0];
}

const NOT_RECORDED = 'an earlier release has not kept its error';

/** Releases up to 1.6.0 have no `died_of`. An error that RabbitMQ knows nothing about was reported by the service. */
function diedOfError(error: string, { diedOf, envelope }: FormerLetter): string {
  const ofBroker = envelope && reasonOfBroker(envelope);
  const reason = reasonIn(error) ?? diedOf ?? ofBroker ?? (error === NOT_RECORDED ? 'unknown' : 'reported');
  return typeof reason === 'string' ? reason : 'unknown';
}

function errorOfEnvelope(envelope: Envelope): string {
  const sentence = ERRORS_OF_BROKER[String(reasonOfBroker(envelope))];
  return sentence?.join(envelope.death.queue ?? '') ?? NOT_RECORDED;
}

/** Returns the error of a snapshot, unless we have replaced it with words of our own. */
function serviceErrorOf({ reason, error }: Snapshot): string | undefined {
  if (error === null || (reason ?? 'attempts_exhausted') !== 'attempts_exhausted') return undefined;
  return refusalIn(error) !== undefined || error.startsWith('it was given back to')
    ? undefined
    : splitError(error).error;
}

/** Returns the cycle of the death whose error a snapshot has. Returns undefined if it only repeats an earlier error, or has ours. */
function cycleOfDeath({ cycle, attempt }: Snapshot, letter: FormerLetter): number | undefined {
  if (cycle === 0) return 0;
  if (letter.failures.some((one) => one.cycle === cycle && one.isOurs && !one.isRetried)) return undefined;
  const send = letter.sends.find((one) => one.cycle === cycle && one.origin !== 'return');
  const followsRetriedDeath = isRetry(letter, cycle);
  // The death before a retry counts as the first attempt of its cycle.
  const hasDiedAgain = send ? send.state === 'died_again' : attempt > Number(followsRetriedDeath);
  if (hasDiedAgain) return cycle;
  return followsRetriedDeath ? cycle - 1 : undefined;
}

/** Returns the deaths that are still recorded, oldest first. An erased letter has none. */
export function deathsOf(letter: FormerLetter): Death[] {
  if (letter.isErased) return [];
  const { envelope, firstSeenAt } = letter;
  const deaths = new Map<number, Death>();
  function add(cycle: number, error: string, facts: Partial<Record<'diedAt' | 'readAt', number | undefined>>): Death {
    const known = deaths.get(cycle);
    const readAt = known?.readAt ?? facts.readAt ?? (cycle === 0 ? firstSeenAt : (facts.diedAt ?? letter.changedAt));
    const death = {
      cycle,
      error,
      diedOf: diedOfError(error, letter),
      readAt,
      diedAt: facts.diedAt ?? known?.diedAt ?? readAt,
    };
    deaths.set(cycle, death);
    return death;
  }

  // A failed attempt may have a shortened error, so the first entry for a cycle and any snapshot take precedence.
  for (const { cycle, endedAt, error, isRetried, isOurs } of letter.failures.toReversed())
    if (!isOurs) add(isRetried ? cycle - 1 : cycle, splitError(error).error, { readAt: endedAt });
  const snapshots = [...letter.acts.filter(({ again }) => !again), letter];
  for (const snapshot of snapshots) {
    const [error, cycle] = [serviceErrorOf(snapshot), cycleOfDeath(snapshot, letter)];
    if (error === undefined || cycle === undefined) continue;
    // A retry that was not sent has the time at which we gave up on it.
    const diedAt = cycle === snapshot.cycle ? (snapshot.diedAt ?? undefined) : undefined;
    add(cycle, error, { diedAt }).stack = snapshot.stack ?? undefined;
  }

  // A success has cleared the failed attempts, but the envelope is still the record of a death.
  if (deaths.size === 0 && envelope) {
    const error = snapshots.map(serviceErrorOf).findLast((one) => one !== undefined) ?? errorOfEnvelope(envelope);
    add(envelope.retry ? envelope.retry.cycle - 1 : 0, error, { readAt: firstSeenAt });
  }
  const sorted = [...deaths.values()].sort((a, b) => a.cycle - b.cycle);
  return sorted.map((death, n) =>
    n === sorted.length - 1 ? { ...death, diedOf: letter.diedOf ?? death.diedOf } : death,
  );
}
