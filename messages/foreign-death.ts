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

/** A letter without an error of its service gets one of these sentences instead. The name of the queue goes between the two parts. */
const SENTENCES = new Map<unknown, [before: string, after: string]>([
  ['rejected', ['a consumer of queue ', ' rejected it']],
  ['delivery_limit', ['it exceeded the delivery limit of queue ', '']],
  ['expired', ['it expired in queue ', '']],
  ['maxlen', ['it was dropped because queue ', ' was full']],
]);
const OTHER_SENTENCE = ['it was dead-lettered in queue ', ''] as const;

/** Puts an `x-death` entry into words. */
export function describeDeath({ reason, queue }: Record<string, unknown>, virtualHost: string | undefined): string {
  const [before, after] = SENTENCES.get(reason) ?? OTHER_SENTENCE;
  return `${before}${String(queue)}${virtualHost === undefined ? '' : ` in virtual host ${virtualHost}`}${after}`;
}

/** Whether an error comes from `describeDeath`, so that it says no more than the letter's `death` and `queue`. */
export const restatesDeath = (error: string): boolean =>
  [...SENTENCES.values(), OTHER_SENTENCE].some(([before, after]) => error.startsWith(before) && error.endsWith(after));

/** Once we hold this many letters from one dead-letter queue, we leave the rest in RabbitMQ. */
export const MAX_HELD_LETTERS = 1_000_000;
