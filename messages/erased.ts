// Defines which message and attempt data survives erasure.
import { type AttemptRecord, StepRecord } from './attempt-record.ts';
import { claimedSource } from './body.ts';

/** Replaces error messages on erasure, because they may contain message data. */
export const ERASED_TEXT = 'the error message was erased';

/** Maps each message ID to its last erased cycle. */
export type ErasedCycles = ReadonlyMap<string, number>;

export const isErasedIn = (erased: ErasedCycles, { message_id, cycle }: { message_id: string; cycle: number }) =>
  cycle <= (erased.get(message_id) ?? -1);

/** The fields that an erased record keeps. This is an allowlist, because a kind can add arbitrary fields to its records. */
const KEPT = new Set([
  'message_id',
  'kind',
  'cycle',
  'version',
  'processing',
  'processed_at',
  'outcome',
  'next_attempt_at',
  'consumer',
  'duration_ms',
  ...Object.keys(StepRecord.properties),
]);

export function erasedRecord(record: AttemptRecord): AttemptRecord {
  const { error } = record;
  const system = claimedSource(record);
  return {
    ...(Object.fromEntries(Object.entries(record).filter(([name]) => KEPT.has(name))) as AttemptRecord),
    ...(system !== undefined && { origin: { system } }),
    ...(error && { error: { kind: error.kind, message: ERASED_TEXT } }),
  };
}
