import { Command } from 'commander';
import type { StoreSteps } from '../plugins/preset/migrate.ts';
import { print } from './output.ts';
import { openProject } from './project.ts';

export const migrate = new Command('migrate')
  .description(
    'creates, updates and repairs our tables and SQL functions, and the tables of your kinds, in all databases',
  )
  .option('--dry-run', 'only lists what is missing')
  .addHelpText(
    'after',
    `
Processes do this themselves when they start, unless MIGRATE is off. Commands and processes that migrate at the same time
wait for each other. If a migration fails, its changes are undone and the exit code is 1.
An upgrade to a new format waits for up to two minutes while older processes are running, and names them.
Repairing a trigger that keeps the totals counts all jobs again, which blocks writers meanwhile.`,
  )
  .action(async ({ dryRun = false }: { dryRun?: boolean }) => {
    const { env, config } = await openProject();
    const { planMigrations, runMigrations } = await import('../plugins/preset/migrate.ts');
    const { createLogger } = await import('../runtime/logger.ts');
    const logger = createLogger('migrate', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
    const options = { env, kinds: config.kinds, logger };
    const plan = await planMigrations(options);
    for (const store of plan) print(describe(store));
    if (dryRun || plan.every(({ steps }) => steps.length === 0)) return;
    await runMigrations({ ...options, onStep: (name) => print(`running ${name}`) });
    print('done');
  });

const describe = ({ store, steps }: StoreSteps): string =>
  steps.length === 0 ? `${store} is up to date` : [`${store} needs`, ...steps.map((name) => `  ${name}`)].join('\n');
