// Warns about two unsafe defaults, which stay because released programs rely on them. A project that chooses them on purpose gets no warning.
import type { Kinds } from '../messages/message-kind.ts';
import { kindsWithoutKeep } from '../messages/retention.ts';
import type { Report } from './finding.ts';

export function checkDefaults(report: Report, env: NodeJS.ProcessEnv, kinds: Kinds): void {
  const names = kindsWithoutKeep(kinds).map(({ name }) => name);
  if (names.length > 0)
    report.warning(
      'retention',
      `the finished messages of ${names.join(', ')} are never deleted: add keep: { stored: '30d', discarded: '90d' } to the config, or keep: 'forever' if you want that`,
    );
  if (!env.DESK_READING)
    report.warning(
      'access',
      'with these settings, a web process shows messages and dead letters without a login: set DESK_READING to private, or to anyone if you want that',
    );
}
