// Column groups shared by inserts, transitions and settlements.
import { causeKey } from '../../../messages/cause.ts';
import type { Failure } from '../../../messages/failure.ts';
import type { Arrived, Dead, DeadLetterReason } from '../../../messages/message.ts';
import type { Columns } from '../../bulk.ts';

/** Columns supplied by the sender. A newer version overwrites all of them. */
export const ARRIVED: Columns<Arrived> = {
  kind: ['text', ({ kind }) => kind],
  source: ['text', ({ source }) => source],
  version: ['int8', ({ version }) => version?.number],
  content: ['uuid', ({ version }) => version?.digest],
  row_key: ['text', ({ version }) => version?.key],
};

/** Only a dead letter has a reason and a cause. */
export const ERROR: Columns<{ reason?: DeadLetterReason; error?: Failure | undefined }> = {
  reason: ['text', ({ reason }) => reason],
  error_kind: ['text', ({ error }) => error?.kind],
  error_message: ['text', ({ error }) => error?.message],
  error_stack: ['text', ({ error }) => error?.stack],
  cause_key: ['uuid', ({ reason, error }) => reason && error && causeKey(reason, error.kind, error.message)],
};

/** Only the letters of other programs have these. They stay when a letter is sent back. */
export const DIED: Columns<Pick<Dead, 'foreign'>> = {
  died_in: ['text', ({ foreign }) => foreign?.queue],
  died_of: ['text', ({ foreign }) => foreign?.death],
  not_retried: ['text', ({ foreign }) => foreign?.notRetried],
};

/** SQL for when the letter in `messages m` first died. We may have read it much later, at `first_seen_at`. */
export const FIRST_DIED_AT = `least(m.first_seen_at,
  (select d.died_at from ingestion.letter_deaths d where d.message_id = m.message_id and d.cycle = 0))`;
