// `init --from` inspects a database, prints a plan, attaches the tables, and generates a project that copies them.
import { createInterface } from 'node:readline/promises';
import type pg from 'pg';
import { findSourceConfig } from '../../config/toolchain.ts';
import { resolvePrefixed, withoutEmpty } from '../../config/settings.ts';
import { SOURCE_NAME } from '../../config/define.ts';
import { lacksAccess, planAttach, planHandover } from '../../tables/capture/attach.ts';
import { type ListedTable, listTables } from '../../tables/capture/listing.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import {
  findExisting,
  findPublished,
  readColumnCategories,
  restartStep,
  discoverDatabase,
} from '../../tables/capture/discover.ts';
import { PARTIAL_DUMPS, warnOfPublications, warnOfSetup } from '../../tables/capture/warnings.ts';
import { sourceNeedsSession } from '../../db/pooler.ts';
import { isShared } from '../../db/session.ts';
import { isSameDatabase } from '../../db/same-database.ts';
import { isSecretColumn, looksSecret } from '../../messages/secret-names.ts';
import { identityOf, plainNameOf } from '../../messages/table-names.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { dataFolder } from '../../runtime/data-folder.ts';
import { CodedError, reasonOf } from '../../runtime/errors.ts';
import { inColumns } from '../../runtime/columns.ts';
import { counted } from '../../runtime/progress.ts';
import { onDatabase } from '../connection.ts';
import { print, warn } from '../output.ts';
import * as copyConfig from './copy-config.ts';
import { planSecrets, savedSettings } from './dot-env.ts';
import { listOmissions } from './omissions.ts';
import { layoutOf } from './layout.ts';
import { initCopyProject } from './project.ts';

export interface FromOptions {
  from: string;
  to?: string;
  source?: string;
  schemas?: string[];
  yes?: boolean;
  dryRun?: boolean;
  takeOver?: boolean;
  allowPublications?: boolean;
  docker?: boolean;
}

/** Minimum supported PostgreSQL major versions. */
const OLDEST = { source: 13, destination: 15 };
/** How many table names to list before "and n more". */
const MAX_LISTED = 5;

const NEXT = `
Start the copy:

  npx order-ingestion start
`;

/** Resolves with true if the project was created. The config is written last, so the command is safe to rerun after any failure. */
export async function initFrom(folder: string, options: FromOptions): Promise<boolean> {
  const existing = findSourceConfig(folder);
  if (existing !== undefined && !options.dryRun)
    throw new ConfigurationError(
      `${existing} exists, and init does not replace it. Use another folder, or add the database yourself: --dry-run shows the lines for ` +
        'the config, and the command attach prepares the database',
    );
  const set = withoutEmpty(process.env);
  const to = options.to ?? resolvePrefixed({ ...savedSettings(folder), ...set }).DESTINATION_DATABASE_URL;
  if (to && options.docker)
    throw new ConfigurationError(
      'The Compose file runs its own destination. Leave out --to and DESTINATION_DATABASE_URL, and change the destination in that file. Or leave out --docker',
    );
  return onDatabase(options.from, async (client) => {
    const plan = await makePlan(folder, client, { ...options, to });
    print(plan.text);
    warn(plan.warnings);
    if (options.dryRun) {
      print(`\nThe config would be:\n\n${plan.config}\nNothing was changed.`);
      return false;
    }
    if (!options.yes) await confirm();

    await runPlan(client, plan.steps).catch((cause: unknown) => {
      const remedy = 'Repeat the command once this is fixed. It continues with the tables that are not attached yet.';
      throw new CodedError('ATTACH_FAILED', `${reasonOf(cause)}\n${remedy}`, { cause });
    });
    print(`\n  attached ${counted(plan.names.length, 'table')}`);
    print(await initCopyProject(folder, plan.config, plan.saveSecrets));
    warn(await warnOfSetup(client, plan.names));
    if (!options.docker) print(NEXT);
    return true;
  });
}

/** Builds the plan without making changes. Rejects with a `ConfigurationError` if the copy can't work. */
async function makePlan(
  folder: string,
  client: pg.Client,
  options: Omit<FromOptions, 'to'> & { to: string | undefined },
) {
  const { from, to } = options;
  const database = await examineSource(client);
  const source = options.source ?? copyConfig.sourceNameOf(database);
  if (!SOURCE_NAME.test(source) || copyConfig.isReservedName(source))
    throw new ConfigurationError(
      `"${source}" cannot be the name of a source. Use --source with a name such as billing`,
    );
  const variable = copyConfig.variableOf(source);
  const saveSecrets = await planSecrets(folder, { [variable]: from, ...(to && { DESTINATION_DATABASE_URL: to }) });

  const all = await listTables(client);
  const selected = inSchemas(all, options.schemas);
  const unselected = all.flatMap((table) => (selected.includes(table) ? [] : table.name));
  const tables = copyConfig.withNameConflicts(selected);
  const taken = tables.filter(({ obstacle }) => !obstacle);
  const names = taken.map(({ name }) => name);
  const obstacles = tables.flatMap(({ obstacle }) => (obstacle ? `  ${obstacle.reason}` : []));
  if (taken.length === 0)
    throw new ConfigurationError([`Database ${database} has no table that can be copied.`, ...obstacles].join('\n'));
  const destination = to
    ? await onDatabase(to, (other) => examineDestination(other, client, names), 'the destination')
    : { name: `a PostgreSQL server that start runs, with its data in ${dataFolder(process.env)}`, warnings: [] };

  const steps = await planAttach(client, names);
  const publications = await warnOfPublications(client);
  if (publications.length > 0 && !options.allowPublications && steps.some(({ addsTables }) => addsTables))
    throw new ConfigurationError(
      `${publications.join('\n')}\nNothing was changed. To keep the publication, repeat the command with --allow-publications`,
    );
  const published = await findPublished(client, names);
  const isShared = published.length > 0 && !options.takeOver;
  const sharing =
    `Another project has published ${listOf(published)}, and two projects would each get only a part of the changes. ` +
    'If the other one is stopped for good, repeat the command with --take-over';
  if (isShared && !options.dryRun) throw new ConfigurationError(sharing);
  if (published.length > 0) steps.push(await planHandover(client, published, source), restartStep(published));

  const sections = [
    [
      `From database ${placeOf(client, database)}, ${counted(taken.length, 'table')} will be copied:`,
      ...tableOf(taken),
    ],
    obstacles.length > 0 ? [`${counted(obstacles.length, 'table')} cannot be copied:`, ...obstacles] : [],
    await listOmissions(client, names, unselected),
    await adviseOnSecrets(client, taken),
    [PARTIAL_DUMPS],
    [
      'This command will',
      '  add triggers to these tables, which slow down writes, and create the schema ingestion for their changes',
      `  write ${layoutOf(folder).pathOf('ingestion.config.ts')}, and keep the URL as ${variable} in .env, which only you can read`,
      `The destination is ${destination.name}.`,
    ],
  ];
  return {
    ...{ names, steps, saveSecrets },
    config: copyConfig.configOf(source, tables),
    text: sections.flatMap((lines) => (lines.length > 0 ? lines.join('\n') : [])).join('\n\n'),
    warnings: [
      ...[...destination.warnings, ...publications, ...(isShared ? [sharing] : [])],
      ...(options.docker && /^(localhost|127\.|::1$)/.test(client.host)
        ? [`In a container, this machine is host.docker.internal. Use that name in ${variable} before you run Compose.`]
        : []),
    ],
  };
}

/** Checks that the source meets the requirements, and resolves with its database name. */
async function examineSource(client: pg.Client): Promise<string> {
  if (isShared(client)) throw sourceNeedsSession();
  const { database, version, isStandby, mayCreate, grant } = await discoverDatabase(client);
  if (version < OLDEST.source)
    throw new ConfigurationError(`The source has PostgreSQL ${version}, but needs ${OLDEST.source} or newer`);
  if (isStandby) throw new ConfigurationError('The source is a standby, which cannot get triggers. Use its primary');
  if (!mayCreate)
    throw new ConfigurationError(
      `The user of the source has to keep lists of changes in the schema ingestion. As an administrator, run: ${grant}`,
    );
  if (await lacksAccess(client))
    throw new ConfigurationError(
      'This user may not read the tables in schema ingestion. Let an administrator run what attach --dry-run prints',
    );
  return database;
}

async function examineDestination(client: pg.Client, source: pg.Client, tables: readonly string[]) {
  if (await isSameDatabase(source, client))
    throw new ConfigurationError(
      'The destination is the source itself, so its tables would be copied onto themselves. Name another database with --to',
    );
  const { database, version, isStandby, mayCreate, grant } = await discoverDatabase(client);
  if (version < OLDEST.destination)
    throw new ConfigurationError(`The destination has PostgreSQL ${version}, but needs ${OLDEST.destination} or newer`);
  if (isStandby) throw new ConfigurationError('The destination is a standby, which accepts no writes. Use its primary');
  if (!mayCreate)
    throw new ConfigurationError(
      `The user of the destination may not create the schema ingestion. As an administrator, run: ${grant}`,
    );
  const existing = await findExisting(client, tables);
  const overwritten = `The destination already has ${listOf(existing)}. The copy overwrites rows that have the same key, and adds missing columns.`;
  return { name: `database ${placeOf(client, database)}`, warnings: existing.length > 0 ? [overwritten] : [] };
}

function inSchemas(tables: readonly ListedTable[], schemas: readonly string[] | undefined): readonly ListedTable[] {
  if (!schemas) return tables;
  const isIn = (schema: string, { name }: ListedTable) =>
    identityOf(`${schema}.*`) === identityOf(`${copyConfig.schemaOf(name)}.*`);
  const empty = schemas.find((schema) => !tables.some((table) => isIn(schema, table)));
  if (empty !== undefined) throw new ConfigurationError(`--schemas: the database has no table in a schema ${empty}`);
  return tables.filter((table) => schemas.some((schema) => isIn(schema, table)));
}

async function adviseOnSecrets(client: pg.Client, tables: readonly ListedTable[]): Promise<string[]> {
  const keys = new Map(tables.map(({ name, key }) => [name, key]));
  const entries = (await readColumnCategories(client, [...keys.keys()])).flatMap(({ table, columns }) => {
    const secrets = columns.filter(isSecretColumn).map(({ name }) => name);
    const inKey = secrets.filter((name) => keys.get(table)?.includes(name));
    const leaveOut = (why: string) => `  ${copyConfig.exclusionOf(table)} // ${why}`;
    if (inKey.length > 0) return leaveOut(`The secret is in the key (${inKey.join(', ')}), which a copy needs.`);
    if (secrets.length > 0) return `  ${copyConfig.entryOf(table, secrets)}`;
    return looksSecret(plainNameOf(table)) ? leaveOut('The name of the table suggests secrets.') : [];
  });
  const advice =
    'Some columns look like secrets, so they are not copied until you hide or allow them. To keep them in the source, add these lines to the tables in the config:';
  return entries.length > 0 ? [advice, ...entries] : [];
}

const placeOf = ({ host, port }: pg.Client, database: string): string => `${database} at ${host}:${port}`;

const listOf = (names: readonly string[]): string =>
  names.slice(0, MAX_LISTED).join(', ') + (names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : '');

const tableOf = (tables: readonly ListedTable[]): string[] =>
  inColumns(
    tables.map(({ name, rows, key, hasPrimaryKey }) => [
      name,
      rows === undefined ? '' : `about ${counted(Math.round(rows), 'row')}`,
      hasPrimaryKey ? '' : `identified by its unique key (${key.join(', ')})`,
    ]),
    false,
  ).map((line) => `  ${line}`.trimEnd());

async function confirm(): Promise<void> {
  if (!process.stdin.isTTY)
    throw new ConfigurationError('\nNothing was changed, because there is no terminal to ask. To confirm, add --yes');
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-C and Ctrl-D close the interface without an answer.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const answer = await Promise.race([terminal.question('\nContinue? [y/N] ').catch(() => ''), closed]);
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim())) throw new ConfigurationError('Nothing was changed.');
}
