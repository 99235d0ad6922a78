import { type Guide, PROBLEM_GUIDE } from '../../apis/web/status/problem-guide.ts';
import { RULES } from '../../apis/web/status/problems.ts';
import { block, code, list, page } from './text.ts';

/** `not_watched` has no rule. */
const SEVERITIES = new Map([
  ...Object.entries(RULES).map(([type, { severity }]) => [type, severity] as const),
  ['not_watched', 'unknown'],
]);

function sectionOf([type, { meaning, action }]: [string, Guide]): string[] {
  const severity = SEVERITIES.get(type);
  return [
    `### ${type}`,
    `${severity ? `Severity: ${code(severity)}.` : 'Only in notifications.'} ${meaning}`,
    `**What to do:** ${action}`,
  ];
}

function fieldsOf([type, { fields }]: [string, Guide]): string[] {
  if (!fields) return [];
  const [always, whileOpen] = fields;
  const parts = [always && `Always ${always}.`, whileOpen && `While open, ${whileOpen}.`].filter(Boolean);
  return [`${code(type)}: ${parts.join(' ') || 'No further fields.'}`];
}

export function problemsPage(): string {
  const guides = Object.entries(PROBLEM_GUIDE);
  const topics = [...new Set(guides.map(([, { topic }]) => topic))];
  return page(
    'apis/web/status/problem-guide.ts and problems.ts',
    'Problems',
    'The dashboard, the command `status` and [notifications](../monitoring.md) report these problems. Each heading is the `code` of a problem in the JSON, and the advice names [commands](commands.md).',
    block('sh', 'npx order-ingestion status --json'),
    'In `GET /v0/overview`, the verdict is `ok`, or else the worst severity among the problems: `unknown`, `warning` or `problem`. ' +
      'In the overall verdict of `status`, the last two are both `wrong`. A kind also has the problems of its lane and its tables.',
    ...topics.flatMap((topic) => [
      `## ${topic}`,
      ...guides.filter(([, guide]) => guide.topic === topic).flatMap(sectionOf),
    ]),
    '## Notes',
    'A note changes neither the verdict nor the exit code, and is not notified.',
    '### old_snapshot',
    'A transaction, a prepared transaction or a standby has held back vacuum in your database for 5 minutes, so its tables grow. Every long `pg_dump` causes this note. Up to five causes are listed, with their users and applications if you are logged in, but never with their queries. If our role lacks `pg_read_all_stats`, the note gives the time at which it first saw the transaction.',
    '**What to do:** Let a backup or a report finish. Otherwise end the transaction, or drop the replication slot of a standby that is gone.',
    '## Fields of notifications',
    'The channel `webhook` posts problems in `data.troubles`. Each has `type`, `kinds`, `summary`, `url`, `command` and a stable `key`. `command` is null once the problem is over. ' +
      'Some further fields are always present, and others only while the problem is open:',
    list(guides.flatMap(fieldsOf)),
  );
}
