import { Command } from 'commander';
import type pg from 'pg';
import type { Step } from '../tables/capture/steps.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { onDatabase } from './connection.ts';
import { print, warn } from './output.ts';

const permissions = `
The user in the URL needs SELECT and TRIGGER on each table. It must also own the schema "ingestion", or be allowed to create it.
Otherwise, an administrator can run what --dry-run prints, which also gives this user the permissions that a source needs.`;

interface AttachOptions {
  dryRun?: boolean;
  source?: string;
  allowPublications?: boolean;
}

/** Runs the steps. A failure does not undo the earlier ones, so this prints which tables were finished before it. */
async function runSteps(client: pg.ClientBase, steps: readonly Step[], label: string): Promise<void> {
  const { runPlan } = await import('../tables/capture/steps.ts');
  const { SHARED } = await import('../tables/capture/shared.ts');
  for (const [n, step] of steps.entries())
    await runPlan(client, [step]).catch((error: unknown) => {
      const finished = new Set(steps.slice(0, n).map(({ subject }) => subject));
      for (const { subject } of [{ subject: SHARED }, ...steps.slice(n)]) finished.delete(subject);
      if (finished.size > 0) print(`${label} before the error: ${[...finished].join(', ')}`);
      throw error;
    });
}

export const attach = new Command('attach')
  .description('prepares tables of another application as sources, by adding triggers that record changed keys')
  .argument('<url>', 'URL of the database, such as postgres://user@host/billing')
  .argument('[tables...]', `names of tables, such as public.invoices, or patterns in quotes, such as 'public.*'`)
  .option('--dry-run', 'only prints the SQL, which an administrator can run')
  .option('--source <name>', 'hands the tables over to this source, or the outbox if no table is named')
  .option('--allow-publications', 'continues although a publication of logical replication will include our tables')
  .addHelpText(
    'after',
    `${permissions}\nTables that are already attached keep their waiting changes. Their triggers are repaired and brought up to date.\nWithout tables, the command updates all attached ones.`,
  )
  .action(async (url: string, given: string[], options: AttachOptions) => {
    const plans = await import('../tables/capture/attach.ts');
    const { asScript } = await import('../tables/capture/steps.ts');
    const warnings = await import('../tables/capture/warnings.ts');
    const { tablesToAttach } = await import('../tables/capture/patterns.ts');
    const { planMigration } = await import('../tables/capture/migrations/plan.ts');
    const { SOURCE_NAME } = await import('../config/define.ts');
    const { dryRun, source, allowPublications } = options;
    if (source !== undefined && !SOURCE_NAME.test(source))
      throw new ConfigurationError(`"${source}" is not the name of a source in a config, such as billing`);
    await onDatabase(url, async (client) => {
      const { tables, skipped } = await tablesToAttach(client, given);
      warn(skipped);
      /** Prints steps that have to run before the rest can be planned. */
      const printFirst = async (steps: readonly Step[]) => {
        const script = asScript([...steps, await plans.planGrants(client, tables)]);
        print(`${script}-- Afterwards, repeat the command to see whether anything else is missing.`);
      };
      if (await plans.lacksAccess(client)) {
        if (!dryRun)
          throw new ConfigurationError(
            'This user may not read the tables in schema ingestion. Let an administrator run what --dry-run prints',
          );
        await printFirst([]);
        return;
      }
      const publications = await warnings.warnOfPublications(client);
      const refusePublications = (steps: readonly Step[]) => {
        if (publications.length > 0 && !allowPublications && steps.some(({ addsTables }) => addsTables))
          throw new ConfigurationError(
            `${publications.join('\n')}\nNothing was changed. To keep the publication, repeat the command with --allow-publications`,
          );
      };
      const migration = await planMigration(client);
      refusePublications(migration);
      if (migration.length > 0) {
        if (dryRun) {
          await printFirst(migration);
          return;
        }
        await runSteps(client, migration, 'Migrated');
        print('Migrated: schema ingestion');
      }
      const steps = await plans.planAttach(client, tables);
      if (source !== undefined) steps.push(await plans.planHandover(client, tables, source));
      refusePublications(steps);
      warn(publications);
      if (tables.length > 0 && steps.some(({ addsTables }) => addsTables)) warn([warnings.PARTIAL_DUMPS]);
      if (dryRun && (steps.length > 0 || (await plans.lacksGrants(client))))
        print(asScript([...steps, await plans.planGrants(client, tables)]));
      else if (steps.length === 0)
        print(dryRun ? '-- Nothing is missing.' : `Nothing ${migration.length > 0 ? 'else ' : ''}was missing.`);
      else {
        await runSteps(client, steps, 'Attached');
        print(`Attached: ${tables.join(', ') || 'the database'}`);
      }
      warn(await warnings.warnOfSetup(client, tables));
    });
  });

export const detach = new Command('detach')
  .description('removes the triggers of tables and their lists of changes')
  .argument('<url>', 'URL of the database')
  .argument('[tables...]', `names of tables, such as public.invoices, or patterns in quotes, such as 'public.*'`)
  .option('--dry-run', 'only prints the SQL, and warns of changes that have not been published')
  .addHelpText(
    'after',
    `
The command "retire" takes the messages of a table out of the balance. A running source attaches a table again if one of its patterns matches it.
After the last table, run detach without tables to remove ingestion.send and the other shared objects.`,
  )
  .action(async (url: string, given: string[], { dryRun = false }: { dryRun?: boolean }) => {
    const { planDetach, warnOfWaitingChanges } = await import('../tables/capture/detach.ts');
    const { tablesToDetach } = await import('../tables/capture/patterns.ts');
    const { asScript } = await import('../tables/capture/steps.ts');
    await onDatabase(url, async (client) => {
      const tables = await tablesToDetach(client, given);
      const steps = await planDetach(client, tables);
      warn(await warnOfWaitingChanges(client, tables));
      if (!dryRun) await runSteps(client, steps, 'Detached');
      print(dryRun ? asScript(steps) : `Detached: ${tables.join(', ') || 'the database'}`);
    });
  });
