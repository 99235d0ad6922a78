// Warns that messages are kept forever by default, which fills the disk. A project that chooses it on purpose gets no warning.
import type { Kinds } from '../messages/message-kind.ts';
import { kindsWithoutKeep } from '../messages/retention.ts';
import type { Report } from './finding.ts';

export function checkDefaults(report: Report, kinds: Kinds): void {
  const names = kindsWithoutKeep(kinds).map(({ name }) => name);
  if (names.length > 0)
    report.warning(
      'retention',
      `the finished messages of ${names.join(', ')} are never deleted: add keep: { stored: '30d', discarded: '90d' } to the config, or keep: 'forever' if you want that`,
    );
}
