import { readWebConfiguration } from '../apis/web/configuration.ts';
import { checkBrokerSettings } from '../config/broker.ts';
import { faultsIn } from '../config/define.ts';
import { settingsFor, withPrefixHints } from '../config/settings.ts';
import { readConsumerConfiguration } from '../consumer/configuration.ts';
import type { Kinds } from '../messages/message-kind.ts';
import { checkRetention } from '../messages/retention.ts';
import type { Teams } from '../messages/teams.ts';
import { readConfiguration, SETTING_PREFIX } from '../runtime/configuration.ts';
import type { Report } from './finding.ts';

/** Reports invalid settings and returns a copy of the environment without them, so that the remaining checks can run. */
export function checkSettings(report: Report, env: NodeJS.ProcessEnv, kinds: Kinds, teams: Teams): NodeJS.ProcessEnv {
  const faults = faultsOf(env, kinds, teams);
  for (const fault of faults) report.problem('settings', withPrefixHints(fault, process.env));
  if (faults.length === 0) report.ok('settings', 'all settings are valid');
  return withoutInvalid(env, kinds, teams);
}

/** Collects settings errors. Parses each process's configuration too, in order to validate interdependent settings. */
const faultsOf = (env: NodeJS.ProcessEnv, kinds: Kinds, teams: Teams): string[] => [
  ...new Set(
    [
      readConsumerConfiguration,
      () => readWebConfiguration(env, teams),
      () => readConfiguration(settingsFor(kinds), env),
      () => checkRetention(kinds, env, 'consumer'),
      () => checkBrokerSettings(kinds, env),
    ].flatMap((read) => faultsIn(() => read(env))),
  ),
];

function withoutInvalid(env: NodeJS.ProcessEnv, kinds: Kinds, teams: Teams): NodeJS.ProcessEnv {
  // Each error message starts with the setting's name.
  const named = faultsOf(env, kinds, teams).map((fault) => fault.split(' ', 1).join());
  const invalid = new Set(named.flatMap((name) => [name, name.replace(SETTING_PREFIX, '')]));
  const valid = Object.entries(env).filter(([name]) => !invalid.has(name));
  // Removing one setting can invalidate others, so we repeat until nothing changes.
  return valid.length === Object.keys(env).length ? env : withoutInvalid(Object.fromEntries(valid), kinds, teams);
}
