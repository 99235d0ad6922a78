import { Argument, Command } from 'commander';
import type { Purpose } from '../db/plan-grants.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { onDatabase } from './connection.ts';
import { print } from './output.ts';
import { openProject } from './project.ts';

const PURPOSES: Record<Purpose, string> = {
  process: 'runs consumers, web processes and commands with MIGRATE=off',
  sender: 'calls sendIn, cancelIn and scheduleIn, or ingestion.send and ingestion.cancel in an attached database',
  reader: 'calls outcome, findMessages and countMessages, and reads the view ingestion.jobs and the data of messages',
  autoscaler: 'reads the backlog, as KEDA does',
};

export const grants = new Command('grants')
  .description('prints the SQL that gives a database role the permissions that it lacks')
  .addArgument(new Argument('<purpose>', 'what the role does').choices(Object.keys(PURPOSES)))
  .argument('<role>', 'an existing role of PostgreSQL')
  .option('--apply', 'also runs the statements, which needs the owner of our schema or an administrator')
  .option('--database <url>', 'an attached database or a separate attempt log, instead of the destination')
  .addHelpText(
    'after',
    ['\nPurposes:', ...Object.entries(PURPOSES).map(([name, text]) => `  ${name.padEnd(12)}${text}`)].join('\n'),
  )
  .addHelpText(
    'after',
    `
A reader can see hidden fields in ingestion.message_bodies and ingestion.kept_data. Revoke these two to show only states and results.
Run the command again for each reader after a repair has recreated a view.`,
  )
  .action(async (purpose: Purpose, role: string, { apply, database }: { apply?: boolean; database?: string }) => {
    const { applyRoleGrants, planRoleGrants } = await import('../db/plan-grants.ts');
    const run = apply ? applyRoleGrants : planRoleGrants;
    const statements = await onDatabase(database ?? (await findDestination()), (client) => run(client, purpose, role));
    for (const statement of statements) print(`${statement};`);
    if (statements.length === 0) print('-- The role has all the permissions that it needs.');
    else if (apply) print('-- These statements have been run.');
  });

async function findDestination(): Promise<string> {
  const { env } = await openProject();
  const url = env.DESTINATION_DATABASE_URL;
  if (!url) throw new ConfigurationError('Set DESTINATION_DATABASE_URL, or name the database with --database');
  return url;
}
