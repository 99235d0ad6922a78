import type { Logger } from '../../runtime/logger.ts';
import type { SourceBatch } from '../../tables/read/inlet.ts';

/** Lets only one process publish at a time, and records its progress. */
export interface Lease {
  /** Milliseconds after which the lease of a killed process expires. */
  duration: number;
  /** Resolves with undefined if another process holds the lease. It is renewed until it is released, or until `onLost` is called. */
  acquire(holder: {
    startedAt: string;
    logger: Logger;
    onLost: (error: Error) => void;
  }): Promise<HeldLease | undefined>;
  /** Takes the lease from any process. Resolves with false if none held it. */
  unblock(): Promise<boolean>;
  /** Rejects if the lease could not be acquired or renewed now. */
  probe(): Promise<void>;
}

export interface HeldLease {
  /** Records a confirmed batch. Without a batch, records that publishing has started. Rejects if the lease was lost. */
  record: (batch?: SourceBatch) => Promise<void>;
  /** Records the result, unless publishing has not started. Never rejects. */
  release: (result?: 'finished' | 'stopped' | 'failed') => Promise<void>;
}
