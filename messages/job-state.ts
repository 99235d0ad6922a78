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
export type JobState = (typeof JOB_STATES)[number];

export interface MessageOutcome<Result = unknown> {
  id: string;
  /** Null if the message is unknown and no kind was given. */
  kind: string | null;
  /** A message is `unknown` while it is only in the broker, and after retention has deleted it. */
  state: JobState | 'unknown';
  /** The number of the running attempt, or else of the last one. It is 0 before the first. */
  attempt: number;
  /** From 0 to 1, while a job runs and reports it. During a wait, the share of messages that have ended. */
  progress: number | null;
  /** Null once the message has ended. */
  dueAt: Date | null;
  /** Null unless the message is stored and its kind has `keep.result`. */
  result: Result | null;
  error: string | null;
  /** Why the message is dead, discarded or replaced, such as `canceled`. */
  reason?: string;
  /** Only for a replaced message: the ID of the one that runs in its place. */
  replacedBy?: string;
  resultNotKept?: 'too_large' | 'unwritable' | 'erased';
}
