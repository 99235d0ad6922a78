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
