import type { AttemptLog } from '../../db/attempt-log/attempt-log.ts';
import { writeOrReport } from '../../db/attempt-log/write.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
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
  const refused = await writeOrReport({ attemptLog, logger }, records, texts);
  metrics.recorded.inc(records.length - refused);
  metrics.recordsRefused.inc(refused);
}
