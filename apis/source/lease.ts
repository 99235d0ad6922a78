import type { Logger } from '../../runtime/logger.ts';
import type { SourceBatch } from '../../tables/read/inlet.ts';

/** Lets only one process publish at a time, and records its progress. */
export interface Lease {
  /** The lease's TTL in milliseconds. It expires after this long if the holder is killed. */
  duration: number;
  /** Resolves with undefined if another process holds the lease. Otherwise the lease auto-renews until it is released or `onLost` is called. */
  acquire(holder: {
    startedAt: string;
    logger: Logger;
    onLost: (error: Error) => void;
  }): Promise<HeldLease | undefined>;
  /** Force-releases the lease, whichever process holds it. Resolves with false if it was not held. */
  unblock(): Promise<boolean>;
  /** Health check. Rejects if acquiring or renewing the lease would currently fail. */
  probe(): Promise<void>;
}

export interface HeldLease {
  /** Records a confirmed batch. Without a batch, records that publishing has started. Rejects if the lease was lost. */
  record: (batch?: SourceBatch) => Promise<void>;
  /** Releases the lease and, if publishing had started, records the result. Never rejects. */
  release: (result?: 'finished' | 'stopped' | 'failed') => Promise<void>;
}
