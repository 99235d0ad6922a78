// Decides what the new tables say about a letter. It is pure, and needs no config.
import { causeKey } from '../../../../messages/cause.ts';
import { foreignDeathOf } from '../../../../messages/foreign-death.ts';
import { type Death, deathsOf, splitError } from './deaths.ts';
import type { Envelope, Hashes } from './envelope.ts';
import { type FormerLetter, refusalIn, type Send } from './former.ts';
import { chosenQueueOf, deadLetterQueueOf, encodeQueue, likelyQueueOf, sendsOf } from './sends.ts';

/** The new values of a row in `messages`. An undefined one stays as it is. */
export interface MessageChanges {
  diedIn: string;
  diedOf: string;
  attempt?: number;
  dueAt?: number | undefined;
  diedAt?: number | undefined;
  error?: string | undefined;
  causeKey?: string;
  notRetried?: string | undefined;
}

/** The names of the queues are URL-encoded. */
export interface Letter extends Record<'messageId' | 'kind' | 'readFrom' | 'returnsTo', string> {
  chosenQueue: string | undefined;
  /** Undefined if neither its body nor a send is left. It then gets no row in `letters`. */
  hashes: Hashes | undefined;
  envelope: Envelope | undefined;
  changes: MessageChanges;
  deaths: Death[];
  sends: Send[];
}

/** A message can have the kind of a letter without having been read from a queue. It then stays a job, and keeps its body. */
export function isLetter({ hasBody, envelope, state, cycle, reason }: FormerLetter): boolean {
  const wasSentToUs = cycle === 0 && (state === 'waiting' || reason === 'invalid_message');
  return hasBody ? envelope !== undefined && !wasSentToUs : state !== 'waiting';
}

/** Sending no longer counts as an attempt, and a retry keeps its error while it is out. */
function positionOf({ cycle }: FormerLetter, sends: readonly Send[], last: Death | undefined) {
  const send = sends.find((one) => one.cycle === cycle && one.origin !== 'return');
  return send?.origin === 'retry'
    ? { attempt: 1, dueAt: send.dueAt, error: last?.error }
    : { attempt: 0, dueAt: send?.dueAt };
}

/** Releases up to 1.7.0 have mixed words of ours into the service's error, which has split its cause. */
function restoredErrorOf({ reason, error: mixed }: FormerLetter, last: Death | undefined) {
  if (reason !== 'attempts_exhausted' || mixed === null) return undefined;
  const restored: { error: string; notRetried?: string; diedAt?: number } =
    refusalIn(mixed) !== undefined && last ? { error: last.error, diedAt: last.diedAt } : splitError(mixed);
  return restored.error === mixed
    ? undefined
    : { ...restored, causeKey: causeKey(reason, 'transient', restored.error) };
}

export function convert(former: FormerLetter): Letter {
  const { messageId, kind, envelope, lastSend } = former;
  const [deaths, sends] = [deathsOf(former), sendsOf(former)];
  const last = deaths.at(-1);
  const chosenQueue = chosenQueueOf(former, sends);
  const located = foreignDeathOf(likelyQueueOf(former) || deadLetterQueueOf(former), last?.diedOf);
  return {
    messageId,
    kind,
    readFrom: encodeQueue(deadLetterQueueOf(former)),
    returnsTo: encodeQueue(likelyQueueOf(former)),
    chosenQueue: chosenQueue && encodeQueue(chosenQueue),
    // An edit has not changed the hashes in the envelope, but the next send has recorded the new ones.
    hashes: lastSend?.hashes ?? envelope?.death.hashes,
    envelope,
    changes: {
      diedIn: former.diedIn ?? located.queue,
      diedOf: former.diedOf ?? located.death,
      ...(former.state === 'waiting' ? positionOf(former, sends, last) : restoredErrorOf(former, last)),
    },
    deaths,
    sends,
  };
}
