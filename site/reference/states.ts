import { overviewTexts } from '../../apis/pages/browser/text/overview-texts.js';
import { JOB_COLUMNS } from '../../db/destination/jobs-view.ts';
import type { AttemptOutcome } from '../../messages/attempt-record.ts';
import { JOB_STATES, type JobState } from '../../messages/job-state.ts';
import type { DeadLetterReason, MessageState } from '../../messages/message.ts';
import { FOLLOW_UP_SOURCE, HTTP_SOURCE, SCHEDULE_SOURCE, SEND_IN_SOURCE } from '../../messages/outgoing.ts';
import { block, code, list, page, readSource, table } from './text.ts';

/** The inverse of the SQL function `ingestion.phase_of`. */
const IN_API: Record<JobState, MessageState[]> = {
  scheduled: ['waiting'],
  waiting: ['waiting'],
  running: ['waiting'],
  retrying: ['waiting'],
  stored: ['stored', 'deleted'],
  dead: ['dead'],
  discarded: ['discarded'],
  replaced: ['deleted'],
};

const REASONS: Record<DeadLetterReason | 'replaced', string> = {
  attempts_exhausted: 'All attempts have failed.',
  invalid_message: 'The data is invalid or unreadable, or your code has thrown an `InvalidMessageError`.',
  refused_by_endput: "The handler's row is invalid, or your database has rejected it.",
  consumer_crashed: 'The job kept crashing its consumer.',
  canceled: 'The job was canceled. It is `discarded`, and cannot be restored.',
  erased: 'The job was [erased](../erasure.md). It is `discarded`, and cannot be restored.',
  replaced: 'The job is `replaced`.',
};

const OUTCOMES: Record<AttemptOutcome, string> = {
  succeeded: 'The attempt has succeeded, and the job is `stored`.',
  advanced: 'A step has finished or has begun to wait, and the job continues.',
  retrying: 'The attempt has failed, and another one will follow.',
  dead: 'The attempt has failed, and the job is a dead letter.',
};

const COLUMNS: Record<keyof typeof JOB_COLUMNS, string> = {
  id: 'The ID of the job.',
  kind: 'The name that its kind had when the job was sent, which may now be an alias.',
  state: 'One of the [states](#states-of-a-job).',
  attempt: 'The number of the running attempt, or else of the last one. It is 0 before the first, and after a redrive.',
  progress: 'What a running handler has reported, or the share of the awaited jobs that have ended, from 0 to 1.',
  due_at: 'When the attempt is or was due, or the deadline of a wait.',
  result: 'The result of a job that has succeeded, while `keep.result` covers it.',
  result_not_kept: 'Why that result is missing: `too_large`, `unwritable` or `erased`.',
  error: 'The text of the last error.',
  reason: 'One of the [reasons](#reasons).',
  title: 'The title of the job, if it has one.',
  source:
    `The sender: ${code(SEND_IN_SOURCE)} for \`sendIn\` and SQL, ${code(SCHEDULE_SOURCE)}, ${code(FOLLOW_UP_SOURCE)}, ` +
    `${code(HTTP_SOURCE)} for HTTP, or another name from the balance.`,
  created_at: 'When the job reached your database. For `sendIn` and SQL, that is at the commit.',
  started_at: 'When the running attempt started.',
  ended_at: 'When the job ended.',
  replaced_by: 'The ID of the job that runs in place of a replaced one.',
};

/** Reads a state's item in the comment of `JobState`. */
function meaningOf(state: JobState): string {
  const [, meaning] = new RegExp(`^ \\* - \`${state}\`: (.+)$`, 'm').exec(readSource('messages/job-state.ts')) ?? [];
  if (meaning === undefined) throw new Error(`The comment of JobState does not explain ${state}. Add a line for it.`);
  return meaning;
}

const explained = (texts: Record<string, string>): string =>
  list(Object.entries(texts).map(([name, text]) => `${code(name)}: ${text}`));

export const statesPage = (): string =>
  page(
    'messages/job-state.ts, db/destination/jobs-view.ts and site/reference/states.ts',
    'States',
    'A job is always in one of these states. `outcome`, `findMessages`, the view `ingestion.jobs` and the command `messages list` all use the same names.',
    block('sql', 'select kind, state, count(*) from ingestion.jobs group by kind, state;'),
    '## States of a job',
    explained(Object.fromEntries(JOB_STATES.map((state) => [state, meaningOf(state)]))),
    'A job that is `stored`, `dead`, `discarded` or `replaced` has ended. ' +
      '`outcome` answers `unknown` for a job that is not in your database: it is uncommitted, is only in RabbitMQ, was deleted by [retention](../retention.md), or was never sent.',
    '## Other names',
    'In the HTTP API, `job.state` and the filter `job_state` have the names above. The field `state` beside them is coarser.',
    table(
      ['State', 'Dashboard', '`state` in the HTTP API'],
      ...JOB_STATES.map((state) => [
        code(state),
        overviewTexts[`jobs.state.${state}`][0],
        IN_API[state].map(code).join(' or '),
      ]),
    ),
    list([
      'Without RabbitMQ, the dashboard says Succeeded instead of Stored.',
      '`deleted` means that the job was replaced, or that its row was deleted at the source of a table.',
      '`unsettled` appears only in the details of one job. Its first attempt is running or is in the attempt log, but your database has no row for it.',
      'The overview and the [metrics](metrics.md) also count unfinished jobs in other ways. `backlog` has the jobs that are due, and `retries` those whose next attempt is not due yet. ' +
        '`blocked` has the jobs behind a dead letter, and `in_waits` those in or behind a step that waits or sleeps.',
    ]),
    '## Reasons',
    'A job that is dead, discarded or replaced also has a `reason`.',
    explained(REASONS),
    '## The view ingestion.jobs',
    'The view has a row for each job in your database. It is a stable interface: later releases may add columns, but keep these. ' +
      'A column is null where it does not apply. A join by `id` uses an index. To list jobs by state, use `findMessages`.',
    table(
      ['Column', 'Type', 'Contents'],
      ...(Object.keys(JOB_COLUMNS) as (keyof typeof JOB_COLUMNS)[]).map((name) => [
        code(name),
        code(JOB_COLUMNS[name]),
        COLUMNS[name],
      ]),
    ),
    '## Outcomes of an attempt',
    '[Events](../events.md), traces and metrics describe a single attempt by its `outcome`.',
    explained(OUTCOMES),
  );
