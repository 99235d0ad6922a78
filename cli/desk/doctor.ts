// Runs the checks of `doctor` for the flags or the config of the command `desk`.
import { destinationIn } from '../../config/database.ts';
import { environmentOf } from '../../config/define.ts';
import { readDryRun } from '../../desk/plan/dry-run.ts';
import { runDoctor } from '../../doctor/doctor.ts';
import { createReport, type Finding } from '../../doctor/finding.ts';
import { adaptConfig } from '../../plugins/preset/adapt.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { openDesk } from './config.ts';
import { loadDeskConfig, withDeskDefaults } from './config-file.ts';
import { describeUnused } from './dry-run.ts';
import type { DeskFlags } from './flags.ts';
import { checkPatterns } from './patterns.ts';
import { requireOwnBroker } from './run.ts';

/** Opens the config of `--config`. If the database is unavailable, it lacks the desk's defaults, and a later check reports the outage. */
async function openConfig(file: string, given: NodeJS.ProcessEnv) {
  const loaded = await loadDeskConfig(file);
  const config = await withDeskDefaults(loaded, given).catch(() => loaded);
  return { config, env: environmentOf(config, given) };
}

export async function examineDesk(
  flags: DeskFlags & { config?: string },
  given: NodeJS.ProcessEnv,
): Promise<Finding[]> {
  const { config, env } = await (flags.config === undefined ? openDesk(flags, given) : openConfig(flags.config, given));
  const own: Finding[] = [];
  const report = createReport('desk', own);
  const url = destinationIn(env);
  // We require both settings, because their defaults point to the servers of the demonstration.
  if (!env.RABBITMQ_URL)
    report.problem('settings', 'set RABBITMQ_URL, as in amqp://user:password@localhost:5672/staging');
  if (url === undefined)
    report.problem('settings', 'set DESTINATION_DATABASE_URL, as in postgres://user:password@localhost:5432/app');
  if (url === undefined || own.length > 0) return own;

  const found = await runDoctor({ ...env, ATTEMPT_LOG_URL: env.ATTEMPT_LOG_URL ?? url }, adaptConfig(config));
  // The desk's consumer has no port of its own, so we skip the checks of that port.
  const findings = found.filter(({ subject }) => subject !== 'consumer');
  if (findings.some(({ status }) => status === 'problem')) return findings;
  try {
    if (flags.config === undefined)
      for (const warning of (await checkPatterns(flags, given)).warnings) report.warning('start', warning);
    if (config.teams.size > 0)
      for (const unused of (await readDryRun(env, config.kinds, config.teams)).unused_patterns)
        report.warning('start', describeUnused(unused));
    await requireOwnBroker(config.kinds, env, url);
    report.ok('start', 'the command desk can start with these flags');
  } catch (error) {
    report.problem('start', reasonOf(error));
  }
  return [...findings, ...own];
}
