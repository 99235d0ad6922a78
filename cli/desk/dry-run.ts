// Implements `desk --dry-run`.
import { type Config, environmentOf } from '../../config/define.ts';
import { type DryRun, type DryRunOfHost, type PlannedService, readDryRun } from '../../desk/plan/dry-run.ts';
import { defineConfig } from '../../index.ts';
import type { Teams } from '../../messages/teams.ts';
import { type Column, escapedJson, section, table, wrap } from '../api-client/text.ts';
import { print } from '../output.ts';
import { definitionOf } from './config.ts';
import { withDeskDefaults } from './config-file.ts';
import type { DeskFlags } from './flags.ts';
import { checkPatterns } from './patterns.ts';
import { describeEach, describePlan, widthOfOutput } from './plan.ts';

function describeRetries({ retries }: PlannedService): string {
  if (retries === null) return 'none';
  const { attempts, delays } = retries;
  const parts = [typeof attempts === 'number' && `${attempts} deliveries`, delays && `delays ${delays.join(', ')}`];
  return parts.filter(Boolean).join(', ') || 'by the settings';
}

const columnsOf = (teams: Teams): Column<PlannedService>[] => [
  { title: 'queue', of: ({ queue }) => queue },
  ...(teams.size > 0 ? [{ title: 'team', of: (one: PlannedService) => one.teams.join(', ') || '(none)' }] : []),
  { title: 'retries', of: describeRetries, isText: true },
];

export const describeUnused = ({ team, pattern }: DryRun['unused_patterns'][number]): string =>
  `the pattern ${escapedJson(pattern)} of team ${team} matches no queue whose letters we would get`;

function describeHost(plan: DryRunOfHost, teams: Teams, width: number): string[] {
  return describePlan(plan, width, 'DEAD-LETTER QUEUES THAT WE WOULD TAKE', [
    ...section(
      'DEAD-LETTER QUEUES THAT NO PATTERN MATCHES',
      plan.unmatched.flatMap((name) => wrap(name, width, '  ')),
    ),
    ...section('QUEUES WHOSE LETTERS WE WOULD GET', table(columnsOf(teams), plan.services, width)),
  ]);
}

/** Rejects with the same `ConfigurationError` for a mistyped pattern as the start would. */
export async function dryRunOfFlags(flags: DeskFlags, env: NodeJS.ProcessEnv, json: boolean): Promise<void> {
  const { warnings } = await checkPatterns(flags, env);
  await printDryRun(defineConfig(definitionOf(flags, env, false)), env, { json, warnings });
}

export async function dryRunOfConfig(config: Config, env: NodeJS.ProcessEnv, json: boolean): Promise<void> {
  await printDryRun(await withDeskDefaults(config, env), env, { json, warnings: config.warnings });
}

/** `warnings` are those that the desk would log at its start. */
async function printDryRun(
  config: Config,
  given: NodeJS.ProcessEnv,
  { json, warnings }: { json: boolean; warnings: readonly string[] },
): Promise<void> {
  const { kinds, teams } = config;
  const found = await readDryRun(environmentOf(config, given), kinds, teams);
  const { virtual_hosts: plans, unplanned_kinds: unplanned } = found;
  const notes = [
    ...warnings,
    ...unplanned.map((kind) => `kind ${kind} names its queue or its broker, so this plan lacks it. doctor checks it`),
    ...found.unused_patterns.map(describeUnused),
  ];
  if (json) {
    print(escapedJson({ virtual_hosts: plans, notes }, 2));
    return;
  }
  const width = widthOfOutput();
  const hasHosts = [...kinds.values()].some(({ reads }) => reads?.queue.virtualHosts);
  print(
    [
      ...describeEach(plans, hasHosts, width, (plan) => describeHost(plan, teams, width)),
      ...section(
        'NOTES',
        notes.flatMap((text) => wrap(`${text}.`, width, '  ')),
      ),
      'Nothing was changed. To start the desk, leave out --dry-run.',
    ].join('\n'),
  );
}
