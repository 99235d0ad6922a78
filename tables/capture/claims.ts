import { ConfigurationError } from '../../runtime/configuration.ts';
import { askSource, sourceHas } from './server.ts';
import {
  asArgument,
  type Attachment,
  attachmentOf,
  exists,
  readAttachmentsOf,
  renameSql,
  requireSameKey,
} from './attachments.ts';
import { changesOf, type TableShape } from './table.ts';
import { adapterOf, keyNumbersOf } from './triggers.ts';
import type { Database } from '../../db/pool.ts';

/**
 * A source deletes entries once it has published them, so two sources would each see only some of the changes. The first source to open a
 * table or the outbox therefore owns it, until `attach --source` reassigns it.
 */

/** The table is not attached, or was attached under a different name. */
export class NotAttachedError extends ConfigurationError {}

/** A read-only check that `source` can publish the table. Returns the attachment, or rejects with a `ConfigurationError`. */
export async function checkAttachment(client: Database, table: TableShape, source: string): Promise<Attachment> {
  const { name } = table;
  const attachment = attachmentOf(await readAttachmentsOf(client, table), table);
  const attach = `order-ingestion attach DATABASE_URL ${asArgument(name)}`;
  if (!attachment || !(await exists(client, changesOf(table))))
    throw new NotAttachedError(`${name} is not attached. Run: ${attach}`);
  if ((attachment.source ?? source) !== source)
    throw new ConfigurationError(
      `${name} belongs to source ${attachment.source ?? ''}, and two sources would each get only a part of its changes. Remove it from ` +
        `source ${source}. Or, to hand it over, stop the other source and run: ${attach} --source ${source}`,
    );
  requireSameKey(table, attachment);
  return attachment;
}

/** Checks that the source may publish the table, and makes it the table's owner. Also records any rename or change of key type. */
export async function claimTable(client: Database, table: TableShape, source: string): Promise<Attachment> {
  const attachment = await checkAttachment(client, table, source);
  await catchUp(client, table, attachment);
  if (attachment.source === source) return attachment;
  const claim = 'update ingestion.attached_tables set source = $2 where namespace = $1 and coalesce(source, $2) = $2';
  const isClaimed = await sourceHas(client, claim, [attachment.namespace, source]);
  // If the claim failed, another source probably won the race. Check again to raise the matching error.
  return isClaimed ? attachment : checkAttachment(client, table, source);
}

/** Records a table's new name, and adapts its change list to a new key type. Until then, keys that don't fit go to `unlisted_changes`. */
export async function catchUp(client: Database, table: TableShape, attachment: Attachment): Promise<void> {
  if (attachment.name !== table.name)
    await askSource(client, renameSql(await readAttachmentsOf(client, table), attachment, table.name));
  // A restore can renumber the columns.
  if (attachment.keyNumbers?.join() !== table.key.map(({ number }) => number).join())
    await askSource(
      client,
      `update ingestion.attached_tables set key_numbers = ${keyNumbersOf(table)} where namespace = '${attachment.namespace}'`,
    );
  await askSource(client, `select ${adapterOf(table)}`);
}

/** Gives up ownership of a table that the source no longer publishes. The next source to claim it republishes all rows. */
export async function releaseTable(client: Database, { namespace, keyShape }: Attachment): Promise<void> {
  const ofKey = keyShape ? `, key_shape = key_shape || '{"isReleased": true}'` : '';
  const text = `update ingestion.attached_tables set walk_requested = true, source = null${ofKey} where namespace = $1`;
  await askSource(client, text, [namespace]);
}

/** Returns the outbox's source, or null if the outbox is unclaimed. */
export async function readOutboxSource(client: Database): Promise<string | null> {
  const [row] = await askSource<{ source: string | null }>(client, 'select source from ingestion.outbox_sent');
  return row?.source ?? null;
}

/**
 * Whether this source may publish the outbox. Sources can share a database if each has its own tables, but only one of them owns the
 * outbox. If another source owns it and one of the two has no tables, rejects with a `ConfigurationError`.
 */
export async function ownsOutbox(
  client: Database,
  { source, hasTables, claims }: { source: string; hasTables: boolean; claims: boolean },
): Promise<boolean> {
  let owner = await readOutboxSource(client);
  if (owner === null && claims) {
    await askSource(client, 'update ingestion.outbox_sent set source = $1 where source is null', [source]);
    owner = await readOutboxSource(client);
  }
  if (owner === null || owner === source) return true;
  const text = 'select from ingestion.attached_tables where source = $1 and stem is not null';
  if (hasTables && (await sourceHas(client, text, [owner]))) return false;
  throw new ConfigurationError(
    `The outbox belongs to source ${owner}, and two sources would each get only a part of its messages. Use one source for this ` +
      `database. To hand the outbox over, stop the other source and run: order-ingestion attach DATABASE_URL --source ${source}`,
  );
}
