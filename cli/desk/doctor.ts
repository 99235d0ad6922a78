// Runs the checks of `doctor` for the flags of the command `desk`.
import { destinationIn } from '../../config/database.ts';
import { runDoctor } from '../../doctor/doctor.ts';
import { createReport, type Finding } from '../../doctor/finding.ts';
import { adaptConfig } from '../../plugins/preset/adapt.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { openDesk } from './config.ts';
import type { DeskFlags } from './flags.ts';
import { checkPatterns } from './patterns.ts';
import { requireOwnBroker } from './run.ts';
import { settingsIn } from './settings.ts';

export async function examineDesk(flags: DeskFlags, given: NodeJS.ProcessEnv): Promise<Finding[]> {
  const own: Finding[] = [];
  const report = createReport('desk', own);
  const url = destinationIn(given);
  // We require both settings, because their defaults point to the servers of the demonstration.
  if (!settingsIn(given).RABBITMQ_URL)
    report.problem('settings', 'set RABBITMQ_URL, as in amqp://user:password@localhost:5672/staging');
  if (url === undefined)
    report.problem('settings', 'set DESTINATION_DATABASE_URL, as in postgres://user:password@localhost:5432/app');
  if (url === undefined || own.length > 0) return own;

  const { config, env } = await openDesk(flags, given);
  const found = await runDoctor({ ...env, ATTEMPT_LOG_URL: env.ATTEMPT_LOG_URL ?? url }, adaptConfig(config));
  // The desk's consumer has no port of its own, so we skip the checks of that port.
  const findings = found.filter(({ subject }) => subject !== 'consumer');
  if (findings.some(({ status }) => status === 'problem')) return findings;
  try {
    for (const warning of (await checkPatterns(flags, given)).warnings) report.warning('start', warning);
    await requireOwnBroker(config.kinds, env, url);
    report.ok('start', 'the command desk can start with these flags');
  } catch (error) {
    report.problem('start', reasonOf(error));
  }
  return [...findings, ...own];
}
