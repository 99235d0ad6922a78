// The public functions that do the work of one command. They import lazily, like `index.ts`.
import type { VerifyOptions, VerifyReport } from '../../apis/verify/command.ts';
import type { RepublishOptions, RepublishReport } from '../../apis/verify/republish.ts';
import { type Config, environmentOf } from '../../config/define.ts';
import { resolvePrefixed } from '../../config/settings.ts';
import type { Finding } from '../../doctor/finding.ts';
import { checkArguments, STRINGS } from '../../runtime/arguments.ts';
import { requireFilesInBundle } from '../../runtime/package-files.ts';
import type { ImportOptions, ImportPreview, ImportReport } from '../queues/importing/options.ts';
import { adaptConfig, adaptKinds } from './adapt.ts';
import { CONFIG, ENV, IMPORT_OPTIONS, REPUBLISH_OPTIONS, VERIFY_OPTIONS } from './arguments.ts';
import type { StoreSteps } from './migrate.ts';

/**
 * Checks the settings and every configured server, like `order-ingestion doctor`, and changes nothing. You have to fix each finding with the
 * status `problem`.
 *
 * @example
 * ```ts
 * import { runDoctor } from 'order-ingestion';
 *
 * for (const { status, subject, message } of await runDoctor(process.env, config))
 *   if (status === 'problem') console.error(`${subject}: ${message}`);
 * ```
 */
export async function runDoctor(env: NodeJS.ProcessEnv, config: Config): Promise<Finding[]> {
  checkArguments('runDoctor', { env: [env, ENV], config: [config, CONFIG] });
  const { runDoctor: run } = await import('../../doctor/doctor.ts');
  return run(environmentOf(config, env), adaptConfig(config));
}

/**
 * Lists the steps that {@link migrate} would run in each database, without running them.
 *
 * @example
 * ```ts
 * import { planMigrations } from 'order-ingestion';
 *
 * const plan = await planMigrations(process.env, config);
 * const isUpToDate = plan.every(({ steps }) => steps.length === 0);
 * ```
 */
export async function planMigrations(env: NodeJS.ProcessEnv, config: Config): Promise<StoreSteps[]> {
  checkArguments('planMigrations', { env: [env, ENV], config: [config, CONFIG] });
  const { planMigrations: plan } = await import('./migrate.ts');
  return plan(await forMigrations(env, config));
}

/**
 * Creates or updates the schema `ingestion` and the tables of your kinds, like `order-ingestion migrate`. If another process is migrating, it
 * waits for that process. Resolves with the steps that it has run in each database.
 *
 * @example
 * ```ts
 * import { migrate } from 'order-ingestion';
 *
 * for (const { store, steps } of await migrate(process.env, config)) console.log(store, steps);
 * ```
 */
export async function migrate(env: NodeJS.ProcessEnv, config: Config): Promise<StoreSteps[]> {
  checkArguments('migrate', { env: [env, ENV], config: [config, CONFIG] });
  const { runMigrations } = await import('./migrate.ts');
  return runMigrations(await forMigrations(env, config));
}

async function forMigrations(env: NodeJS.ProcessEnv, config: Config) {
  requireFilesInBundle(config.kinds.values());
  const { createLogger } = await import('../../runtime/logger.ts');
  const logger = createLogger('migrate', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
  return { env: environmentOf(config, env), kinds: adaptKinds(config.kinds), logger };
}

/**
 * Compares the rows of source tables with the destination, like `order-ingestion verify`. Your application can keep writing meanwhile. For a
 * table with a handler, it only checks that the current version of each row was processed. Rejects if the settings or the names of tables are
 * invalid, or if the destination is unavailable.
 *
 * @example
 * ```ts
 * import { verify } from 'order-ingestion';
 *
 * const report = await verify(process.env, config, { tables: ['public.invoices'] });
 * if (!report.equal) console.error(report.tables);
 * ```
 */
export async function verify(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: VerifyOptions = {},
): Promise<VerifyReport> {
  checkArguments('verify', { env: [env, ENV], config: [config, CONFIG], options: [options, VERIFY_OPTIONS] });
  return (await import('../../apis/verify/command.ts')).runVerify(environmentOf(config, env), config, options);
}

/**
 * Publishes a table or a range of its keys again, like `order-ingestion republish`. The request is stored in the source database, so it
 * survives crashes, and the source does not have to be running.
 *
 * @example
 * ```ts
 * import { republish } from 'order-ingestion';
 *
 * // Runs the handler of the kind "search" again for every user.
 * await republish(process.env, config, { table: 'public.users', kind: 'search', rerun: true });
 * ```
 */
export async function republish(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: RepublishOptions,
): Promise<RepublishReport> {
  checkArguments('republish', { env: [env, ENV], config: [config, CONFIG], options: [options, REPUBLISH_OPTIONS] });
  return (await import('../../apis/verify/republish.ts')).runRepublish(environmentOf(config, env), config, options);
}

/**
 * Moves the messages of a RabbitMQ queue into a kind, like `order-ingestion import-queue`. It takes the messages that the queue has now, and
 * up to 400 that arrive meanwhile. No consumer has to run. If the import fails or is aborted, the remaining messages stay in the queue, and
 * you can run it again.
 *
 * @example
 * ```ts
 * import { importQueue } from 'order-ingestion';
 *
 * const report = await importQueue(process.env, config, {
 *   queue: 'billing.dlq',
 *   kind: 'billing',
 *   as: 'dead',
 * });
 * console.log(`${report.taken} of ${report.found} messages were moved`);
 * ```
 */
export async function importQueue(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: ImportOptions,
): Promise<ImportReport> {
  checkArguments('importQueue', { env: [env, ENV], config: [config, CONFIG], options: [options, IMPORT_OPTIONS] });
  const { importQueue: run } = await import('../queues/importing/import.ts');
  return run(environmentOf(config, env), config.kinds, options);
}

/**
 * A dry run of {@link importQueue}. It reads up to 50,000 messages, counts them by the cause of their failure, and returns them to the queue.
 * It does not read a quorum queue with a delivery limit unless you pass `readQuorum`.
 *
 * @example
 * ```ts
 * import { previewImport } from 'order-ingestion';
 *
 * const options = { queue: 'billing.dlq', kind: 'billing', as: 'dead' } as const;
 * console.table((await previewImport(process.env, config, options)).causes);
 * ```
 */
export async function previewImport(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: ImportOptions,
): Promise<ImportPreview> {
  checkArguments('previewImport', { env: [env, ENV], config: [config, CONFIG], options: [options, IMPORT_OPTIONS] });
  const { previewImport: run } = await import('../queues/importing/preview.ts');
  return run(environmentOf(config, env), config.kinds, options);
}

/**
 * Manages the users of the dashboard, like `order-ingestion desk-user` with these arguments. Prints the result, and resolves with the exit
 * code.
 *
 * @example
 * ```ts
 * import { deskUser } from 'order-ingestion';
 *
 * process.exitCode = await deskUser(process.env, ['list']);
 * ```
 */
export async function deskUser(env: NodeJS.ProcessEnv, args: string[]): Promise<number> {
  checkArguments('deskUser', { env: [env, ENV], args: [args, STRINGS] });
  return (await import('../../apis/web/access/desk-user.ts')).runDeskUser(resolvePrefixed(env), args);
}
