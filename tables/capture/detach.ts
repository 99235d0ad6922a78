import pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { rowsOf } from '../../db/pool.ts';
import { type Attachment, asArgument, exists, findAttachment, findHolder, readAttachments } from './attachments.ts';
import { formerKeysOf } from './former-keys.ts';
import { hasOwnTable, readSharedObjects } from './own-objects.ts';
import type { Step } from './steps.ts';
import { changesOf } from './table.ts';
import { dropAllSql, type Holder } from './triggers.ts';

/** Plans the steps to detach tables, even if they have been dropped. If `names` is empty, removes the shared objects instead. */
export async function planDetach(client: pg.ClientBase, names: readonly string[]): Promise<Step[]> {
  if (names.length === 0) return [await planRemoval(client)];
  const steps: Step[] = [];
  for (const attachment of await findAttached(client, names)) {
    const holder = await findHolder(client, attachment);
    const { subject, sql } = detachStep(attachment, holder);
    // Record a renamed table's current name, so that the table keeps its message IDs if it is reattached.
    const name = pg.escapeLiteral(subject);
    const rename = `
update ingestion.attached_tables set name = ${name}
 where namespace = '${attachment.namespace}' and not exists (select from ingestion.attached_tables where name = ${name});`;
    steps.push({ subject, sql: subject === attachment.name ? sql : sql + rename });
  }
  return steps;
}

/** Detaching preserves the namespace and key column names that are used to derive message IDs. */
export function detachStep({ name, namespace, stem = '' }: Attachment, holder: Holder | undefined): Step {
  const forget = `update ingestion.attached_tables set published = null, walk = null, walked = null, stem = null
 where namespace = '${namespace}';\n`;
  const unlisted = `delete from ingestion.unlisted_changes where stem = ${pg.escapeLiteral(stem)};\n`;
  const former = `delete from ${formerKeysOf({ stem })};\n`;
  return { subject: holder?.name ?? name, sql: dropAllSql({ stem }, holder) + forget + unlisted + former };
}

export const isAttached = async (client: pg.ClientBase, { stem }: Attachment): Promise<boolean> =>
  stem !== undefined &&
  ((await exists(client, changesOf({ stem }))) || (await findHolder(client, { stem })) !== undefined);

async function findAttached(client: pg.ClientBase, names: readonly string[]): Promise<Attachment[]> {
  const found = new Map<string, Attachment>();
  for (const name of names) {
    const attachment = await findAttachment(client, name);
    if (!attachment || !(await isAttached(client, attachment)))
      throw new ConfigurationError(`${name} is not attached. Write its name with the schema, such as public.invoices`);
    found.set(attachment.namespace, attachment);
  }
  return [...found.values()];
}

/** Returns a warning for each table that has unpublished changes or an unfinished snapshot. */
export async function warnOfWaitingChanges(client: pg.ClientBase, names: readonly string[]): Promise<string[]> {
  const warnings: string[] = [];
  for (const { name, namespace, stem = '' } of await findAttached(client, names)) {
    if (!(await exists(client, changesOf({ stem })))) continue;
    const [waiting] = await rowsOf<{ changes: number; deletions: number; isInSnapshot: boolean }>(
      client,
      `select changes, deletions, walk_requested or walk is not null as "isInSnapshot"
         from ingestion.attached_tables,
              (select count(*)::float8 as changes, count(*) filter (where rows = -1)::float8 as deletions
                 from (select rows from ${changesOf({ stem })} union all select rows from ingestion.unlisted_changes where stem = $2) entries) counts
        where namespace = $1`,
      [namespace, stem],
    );
    if (waiting?.changes)
      warnings.push(
        `${name} has changes that have not been published: ${waiting.changes}, of which ${waiting.deletions} are deletions. Detaching discards ` +
          'them, so the destination keeps the previous state of these rows. It catches up if you attach the table again.',
      );
    else if (waiting?.isInSnapshot)
      warnings.push(
        `The source has not finished publishing all rows of ${name}, so the destination may lack some of them.`,
      );
  }
  return warnings;
}

async function planRemoval(client: pg.ClientBase): Promise<Step> {
  const kept = ['ingestion.attached_tables', 'ingestion.outbox_sent'];
  const own = (await readSharedObjects(client)).filter(({ name, isOurs }) => isOurs && !kept.includes(name));
  if (own.length === 0) throw new ConfigurationError('This database is not attached');
  const attached: string[] = [];
  for (const one of await readAttachments(client))
    if (await isAttached(client, one)) attached.push(asArgument(one.name));
  if (attached.length > 0) throw new ConfigurationError(`Detach these tables first: ${attached.join(' ')}`);
  const sql = [
    (await hasOwnTable(client, 'outbox')) ? REQUIRE_EMPTY_OUTBOX : '',
    (await hasOwnTable(client, 'outbox_sent')) ? DROP_UNUSED_COUNT : '',
    ...own.map(({ type, name }) => `drop ${type} if exists ${name};`),
  ];
  return { subject: 'ingestion.outbox', sql: sql.join('\n') };
}

const REQUIRE_EMPTY_OUTBOX = `
lock table ingestion.outbox;
do $$
begin
  if exists (select from ingestion.outbox) then
    raise exception 'ingestion.outbox has unpublished messages. Run the source until it is empty';
  end if;
end
$$;`;

const DROP_UNUSED_COUNT = `
-- If the database is attached again, the books need the number of messages that were sent.
do $$
begin
  if not exists (select from ingestion.outbox_sent where messages > 0 or others <> '{}') then
    drop table ingestion.outbox_sent;
  end if;
end
$$;`;
