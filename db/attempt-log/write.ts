import { type AttemptRecord, withoutContent } from '../../messages/attempt-record.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { AttemptLog } from './attempt-log.ts';

/** Writes records, and resolves with the number that the log has rejected for good. `texts` is their JSON, if the caller has it already. */
export async function writeOrReport(
  { attemptLog, logger }: { attemptLog: AttemptLog; logger: Logger },
  records: readonly AttemptRecord[],
  texts?: readonly string[],
): Promise<number> {
  let refused = await attemptLog.write(records, texts);
  // Retry rejected records without their message content, which is the only part that the log can reject.
  if (refused.length > 0) refused = await attemptLog.write(refused.map(({ record }) => withoutContent(record)));
  for (const { record, reason } of refused) {
    const { message_id, processing } = record;
    const attempt = processing.processing_attempts;
    logger.error({ message_id, attempt, reason }, 'the attempt log rejected a record');
  }
  return refused.length;
}
