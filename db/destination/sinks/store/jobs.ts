// Decides which attempts share a call of `storeMany`, and how a failed call is split to find the message that caused the failure.
import type { AnyKind } from '../../../../messages/message-kind.ts';
import type { Attempt } from '../../../../messages/message.ts';

/** The attempts of one call. They have the same kind, and only `storeMany` gets more than one. */
export type Batch = [Attempt, ...Attempt[]];

/** A pending call of `store`, `storeMany`, `storeDeletion` or `storeDead`. */
export interface Job {
  attempts: Batch;
  /** `attempts` plus the follow-ups sent by the latest call. A retry starts over from `attempts`. */
  completed?: Attempt[];
  /** The number of rollbacks caused by deadlocks or lost connections. */
  setbacks: number;
  /** If true, the job runs in its own transaction. Used to find out which job the database rejects at the commit. */
  isAlone: boolean;
  /** Set if the job is a part of a failed batch. All parts share this object. */
  search?: { timeoutsLeft: number };
}

/** A statement can have 65,535 parameters, so a multi-row insert of a full batch can have 65 columns. */
export const MAX_BATCH = 1_000;

const jobOf = (attempts: Batch): Job => ({ attempts, setbacks: 0, isAlone: false });
export const isBatch = (attempts: Attempt[]): attempts is Batch => attempts.length > 0;

/** Batches the results of each kind that has `storeMany`, even if they are interleaved with others. Any other attempt gets its own job. */
export function jobsOf(attempts: readonly Attempt[]): Job[] {
  const jobs: Job[] = [];
  const open = new Map<AnyKind, Batch>();
  for (const attempt of attempts) {
    const { outcome } = attempt;
    const kind = outcome.state === 'stored' && outcome.kind.storeMany ? outcome.kind : undefined;
    const batch = kind && open.get(kind);
    if (batch && batch.length < MAX_BATCH) batch.push(attempt);
    else {
      const job = jobOf([attempt]);
      jobs.push(job);
      if (kind) open.set(kind, job.attempts);
    }
  }
  return jobs;
}

export const singlesOf = ({ attempts }: Job): Job[] => attempts.map((attempt) => jobOf([attempt]));

/**
 * Splits a failed job in half. Once a batch has had more timeouts than two bad messages can cause, a part that times out is split into
 * single messages instead. Otherwise, a function that always hangs would cost two timeouts per message.
 *
 * In a batch of 256, one bad message costs 16 more calls, a function that always throws costs 510, and one message that hangs costs 9 timeouts.
 */
export function split(job: Job, hasTimedOut: boolean): Job[] {
  const { attempts, isAlone, search = { timeoutsLeft: 2 * Math.ceil(Math.log2(attempts.length)) } } = job;
  if (hasTimedOut) search.timeoutsLeft -= 1;
  const middle = Math.ceil(attempts.length / 2);
  const parts =
    hasTimedOut && search.timeoutsLeft < 0
      ? singlesOf(job)
      : [attempts.slice(0, middle), attempts.slice(middle)].filter(isBatch).map(jobOf);
  return parts.map((part) => ({ ...part, isAlone, search }));
}
