import { setTimeout } from 'node:timers/promises';
import type pg from 'pg';
import { matchTables } from '../tables/read/matching.ts';
import type { Config } from '../config/define.ts';
import { describeTables, lacksAccess, planTables } from '../tables/capture/attach.ts';
import { asArgument, attachmentOf, readAttachments } from '../tables/capture/attachments.ts';
import { readOutboxSource } from '../tables/capture/claims.ts';
import { adviseMigration } from '../tables/capture/migrations/old-form.ts';
import { isOutdated, OUTDATED } from '../tables/capture/updates.ts';
import { warnOfPublications, warnOfSetup } from '../tables/capture/warnings.ts';
import type { Report } from './finding.ts';
import { openTables } from '../tables/read/tables.ts';

/** How long a table may stay locked before we report it, in milliseconds. */
const BRIEF_LOCK = 2_000;

/** Reports any tables that a source cannot publish, and checks that the source database is attached correctly. */
export async function checkSource(report: Report, client: pg.Client, source: string, config: Config): Promise<void> {
  const advice = await adviseMigration(client);
  if (advice !== undefined) {
    report.problem('attachment', advice);
    return;
  }
  const { kinds, sources } = config;
  const open = () => openTables(client, { tables: [], ...sources[source]?.attached, system: source, kinds });
  let opened = await open();
  if (opened.stopped.some(({ problem }) => problem === 'locked')) opened = await setTimeout(BRIEF_LOCK).then(open);
  const { tables, stopped, warnings = [] } = opened;
  for (const { table, reason } of stopped) report.problem('tables', `${table} cannot be published: ${reason}`);
  for (const warning of warnings) report.warning('tables', warning);
  if (tables.length > 0) report.ok('tables', `can publish ${tables.map(({ shape }) => shape.name).join(', ')}`);
  if (stopped.length === 0) await checkAttached(report, client, source, sources);
  else await checkOutdated(report, client);
}

/** Warns about outdated functions, and resolves with true if any exist. Works even if some tables cannot be published. */
async function checkOutdated(report: Report, client: pg.Client): Promise<boolean> {
  const isOld = !(await lacksAccess(client)) && (await isOutdated(client));
  if (isOld) report.warning('attachment', OUTDATED);
  return isOld;
}

/** Checks that a source database is attached correctly. Only called if all of its tables can be published. */
async function checkAttached(
  report: Report,
  client: pg.Client,
  source: string,
  sources: Config['sources'],
): Promise<void> {
  const { targets, dropped } = await matchTables(client, { tables: [], ...sources[source]?.attached, system: source });
  const tables = await describeTables(client, [...new Set(targets.map(({ table }) => table))]);
  const names = tables.map(({ name }) => name);
  const warnings = [...(await warnOfSetup(client, names)), ...(await warnOfPublications(client))];
  const isOld = await checkOutdated(report, client);
  if (!isOld && (await planTables(client, tables)).length > 0)
    warnings.push(
      'Some triggers, functions or permissions are missing or outdated, for example after a new partition. To update ' +
        `them and keep all changes, run: ${['order-ingestion attach DATABASE_URL', ...names.map(asArgument)].join(' ')}`,
    );
  const all = await readAttachments(client);
  const inUse = tables.map((table) => attachmentOf(all, table));
  const isDropped = (name: string) => dropped.some(({ table }) => table === name);
  for (const { name } of all.filter((one) => one.source === source && !inUse.includes(one) && !isDropped(one.name)))
    warnings.push(
      `The config no longer names ${name}, but the balance still counts its messages. Detach it, and run: order-ingestion retire ${source} ${asArgument(name)}`,
    );
  const owner = await readOutboxSource(client);
  if (owner && !Object.hasOwn(sources, owner))
    warnings.push(
      `Only source ${owner} publishes the messages of ingestion.send, and this config does not have it. If it no longer runs, ` +
        `hand the outbox over: order-ingestion attach DATABASE_URL --source ${source}`,
    );
  if (dropped.length > 0)
    report.ok(
      'attachment',
      `the copies of these dropped tables stay as they are: ${dropped.map(({ table }) => table).join(', ')}`,
    );
  for (const warning of warnings) report.warning('attachment', warning);
  if (warnings.length === 0 && !isOld) report.ok('attachment', 'the triggers are up to date and note every change');
}
