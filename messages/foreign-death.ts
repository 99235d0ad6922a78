import { storableError } from './failure.ts';
import type { NotRetried } from './letter-facts.ts';
import { type Placed, shownName } from './virtual-hosts.ts';

/** How another program's message can die, in the words that people read. The first four keys are RabbitMQ's reasons. */
export const DEATHS = {
  rejected: 'rejected',
  expired: 'expired',
  maxlen: 'queue full',
  delivery_limit: 'delivery limit',
  reported: 'given up by its service',
  unknown: 'reason unknown',
} as const;

export interface ForeignDeath {
  /** The queue in which it died, or the dead-letter queue if the letter names none. */
  queue: string;
  death: keyof typeof DEATHS;
  /** Only set if its kind has retries, and the history does not show why this death has led to none. */
  notRetried?: NotRetried | undefined;
}

/** Says why a letter is dead. All letters of other programs have the reason `attempts_exhausted`, which tells an operator nothing. */
export const reasonOf = <Reason>({
  reason,
  death,
}: {
  reason: Reason;
  death?: ForeignDeath['death'] | null | undefined;
}) => (death && reason === 'attempts_exhausted' ? DEATHS[death] : reason);

/** A header can name any text as the queue, but the name of a real one has at most 255 bytes. */
export const foreignDeathOf = (queue: string, how = '', kind?: Placed): ForeignDeath => ({
  queue: storableError(shownName(storableError(queue, 255), kind), 511),
  death: Object.hasOwn(DEATHS, how) ? (how as ForeignDeath['death']) : 'unknown',
});

/** Once we hold this many letters from one dead-letter queue, we leave the rest in RabbitMQ. */
export const MAX_HELD_LETTERS = 1_000_000;
