/** The columns of view `ingestion.jobs` and their types. Users query them, so a release may add columns, but must keep these. */
export const JOB_COLUMNS = {
  id: 'uuid',
  kind: 'text',
  state: 'text',
  attempt: 'integer',
  progress: 'real',
  due_at: 'timestamptz',
  result: 'json',
  result_not_kept: 'text',
  error: 'text',
  reason: 'text',
  title: 'text',
  source: 'text',
  created_at: 'timestamptz',
  started_at: 'timestamptz',
  ended_at: 'timestamptz',
  replaced_by: 'uuid',
} as const;
