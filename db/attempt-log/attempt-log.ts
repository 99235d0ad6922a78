import type { AttemptRecord } from '../../messages/attempt-record.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { SnapshotCursor } from '../snapshot-cursor.ts';

/** Keeps every attempt for `ATTEMPT_LOG_TTL`. Its methods reject with an `AttemptLogUnavailableError` during an outage. */
export interface AttemptLog {
  /** Rejects with a `CodedError` if the log's format requires a newer release. Read-only. */
  check(): Promise<void>;
  /** Creates missing tables and indexes, and applies a changed TTL. With `expires: false`, PostgreSQL's log leaves expiry to other processes. */
  prepare(options?: { expires: boolean }): Promise<void>;
  /**
   * Writes records, ignoring duplicate keys. Resolves with any records that the store permanently refused. On failure, some records may
   * still have been written. If the records are already serialized, pass their JSON as `texts`.
   */
  write(records: readonly AttemptRecord[], texts?: readonly string[]): Promise<RefusedRecord[]>;
  /** Sorted by cycle and attempt. */
  attemptsOf(messageId: string): Promise<AttemptRecord[]>;
  /** Replaces each of these messages' records with the result of `change`. Return the same object from `change` to skip a record. */
  rewrite(messageIds: readonly string[], change: (record: AttemptRecord) => AttemptRecord): Promise<void>;
  /** Reads what was written since the call that returned `cursor`. The first call only returns a cursor. MongoDB cannot do this. */
  readSince?(cursor: SnapshotCursor | undefined, limit: number): Promise<NewRecords>;
  /** Deletes all expired records now. MongoDB does that by itself. */
  expire?(): Promise<void>;
  close(): Promise<void>;
}

export interface NewRecords {
  cursor: SnapshotCursor | undefined;
  count: number;
  /** A random sample if `count` exceeds the limit. */
  records: AttemptRecord[];
}

export interface RefusedRecord {
  record: AttemptRecord;
  reason: string;
}

export class AttemptLogUnavailableError extends Error {
  readonly code = 'ATTEMPT_LOG_UNAVAILABLE';
  override readonly name = 'AttemptLogUnavailableError';
}

export type Dated<Instant> = Omit<AttemptRecord, 'processed_at' | 'next_attempt_at'> & {
  processed_at: Instant;
  next_attempt_at?: Instant;
};

export function withDates<From, To>(record: Dated<From>, convert: (date: From) => To): Dated<To> {
  const { processed_at, next_attempt_at, ...same } = record;
  return {
    ...same,
    processed_at: convert(processed_at),
    ...(next_attempt_at !== undefined && { next_attempt_at: convert(next_attempt_at) }),
  };
}

export interface Entry<Document> {
  record: AttemptRecord;
  document: Document;
}

/** Converts records to store-specific documents. If `toDocument` throws, the record is added to `refused`. */
export function toEntries<Document>(
  records: readonly AttemptRecord[],
  toDocument: (record: AttemptRecord, index: number) => Document,
): { entries: Entry<Document>[]; refused: RefusedRecord[] } {
  const entries: Entry<Document>[] = [];
  const refused: RefusedRecord[] = [];
  records.forEach((record, index) => {
    try {
      entries.push({ record, document: toDocument(record, index) });
    } catch (error) {
      refused.push({ record, reason: reasonOf(error) });
    }
  });
  return { entries, refused };
}
