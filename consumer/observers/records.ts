import type { AttemptLog } from '../../db/attempt-log/attempt-log.ts';
import { type AttemptRecord, withoutContent } from '../../messages/attempt-record.ts';
import type { Needs } from '../context.ts';

export interface RecordsContext extends Needs<'logger' | 'metrics'> {
  attemptLog: AttemptLog;
}

/** Writes records to the attempt log, which is idempotent. `texts` is their JSON, if the caller has it already. */
export async function writeRecords(
  { attemptLog, logger, metrics }: RecordsContext,
  records: readonly AttemptRecord[],
  texts?: readonly string[],
): Promise<void> {
  let refused = await attemptLog.write(records, texts);
  // Retry rejected records without their message content, which is the only part that the log can reject.
  if (refused.length > 0) refused = await attemptLog.write(refused.map(({ record }) => withoutContent(record)));
  for (const { record, reason } of refused) {
    const { message_id, processing } = record;
    const attempt = processing.processing_attempts;
    logger.error({ message_id, attempt, reason }, 'the attempt log rejected a record');
  }
  metrics.recorded.inc(records.length - refused.length);
  metrics.recordsRefused.inc(refused.length);
}
