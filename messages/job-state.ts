/** The public states of a message in the destination. View `ingestion.jobs` derives them. */
export const JOB_STATES = [
  'scheduled',
  'waiting',
  'running',
  'retrying',
  'stored',
  'dead',
  'discarded',
  'replaced',
] as const;
/**
 * The state of a job. A job in one of the last four states has ended.
 *
 * - `scheduled`: The job was sent for later, and its first attempt is not due yet.
 * - `waiting`: The job waits for a consumer, for its group or for its next step. Or one of its steps waits for other jobs or sleeps.
 * - `running`: The handler is running, or its result is being committed. This shows within two seconds, so a fast job may skip it. After a crash, it can last for up to 10 seconds.
 * - `retrying`: An attempt has failed, and another one will follow.
 * - `stored`: The job has succeeded.
 * - `dead`: The job has failed for good. It is a dead letter, which an operator can redrive or discard.
 * - `discarded`: The job was canceled, an operator gave up on it, or it was erased before it succeeded.
 * - `replaced`: Another job with the same unique key or debounce key runs instead.
 */
export type JobState = (typeof JOB_STATES)[number];

/** The state and the result of a job, as {@link outcome}, {@link findMessages} and {@link waitFor} report them. */
export interface MessageOutcome<Result = unknown> {
  /** The ID of the job. */
  id: string;
  /** The name of the job's kind. It is null if you gave only the ID of an unknown job. */
  kind: string | null;
  /**
   * The state of the job. `stored` means that it has succeeded. A job is `unknown` if it was never sent, has not committed, is still in
   * RabbitMQ, or was deleted by retention. `running` shows within two seconds, so a fast job may skip it.
   */
  state: JobState | 'unknown';
  /** The number of the running attempt, or else of the last one. It is 0 before the first attempt, and after a redrive. */
  attempt: number;
  /**
   * What a running handler has reported, from 0 to 1. During a wait, it is the share of the awaited jobs that have ended. Otherwise, it is
   * null.
   */
  progress: number | null;
  /** When the attempt is or was due, or the deadline of a wait. It is null once the job has ended. */
  dueAt: Date | null;
  /** What the handler or the last step has returned, as JSON. It is null unless the job has succeeded and `keep.result` covers it. */
  result: Result | null;
  /** The text of the last error, cut to 1,000 characters, or null. */
  error: string | null;
  /** Why the job is dead, discarded or replaced, such as `attempts_exhausted` or `canceled`. */
  reason?: string;
  /** For a replaced job, the ID of the job that runs in its place. With `debounce`, that job can be replaced in turn. */
  replacedBy?: string;
  /**
   * Why a job that has succeeded lacks its result:
   *
   * - `too_large`: the result has more than 256 KiB as JSON.
   * - `unwritable`: it has a cycle, more than 100 levels, a character that the database cannot store, or a value that JSON lacks. Examples
   *   are a `bigint`, `NaN`, a `Map`, binary data and an error.
   * - `erased`: the job was erased.
   */
  resultNotKept?: 'too_large' | 'unwritable' | 'erased';
}
