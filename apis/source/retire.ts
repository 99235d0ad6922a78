import { type Attachment, findAttachment } from '../../tables/capture/attachments.ts';
import { releaseTable } from '../../tables/capture/claims.ts';
import { describeTable } from '../../tables/capture/table.ts';
import { namespaceOf, readTargets } from '../../tables/capture/targets.ts';
import { forgetTables, retireMessages } from '../../db/destination/messages/retire.ts';
import { forgetReceived } from '../../db/destination/totals.ts';
import { createPool, type Pool } from '../../db/pool.ts';
import { namesOf } from '../../messages/message-kind.ts';
import type { AttachedTable, ConfiguredSource } from '../../messages/source-table.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import type { Logger } from '../../runtime/logger.ts';
import { matchTables } from '../../tables/read/matching.ts';
import { rowMessageId } from '../../tables/read/outgoing.ts';
import { compareKey } from '../../tables/read/replaced-keys.ts';

interface Retirement {
  source: string;
  /** If empty, the whole source is retired. */
  tables: readonly string[];
  sources: Readonly<Record<string, ConfiguredSource>>;
  destinationUrl: string;
  isDryRun: boolean;
  logger: Logger;
}

/**
 * Removes a source's or table's messages from the balance, and resolves with their count. Destination rows are kept. If a table is still in
 * the config with the same key, only the kinds that were removed from it are retired. Rejects with a `ConfigurationError` if the config
 * still uses everything that would be retired.
 */
export async function retire(retirement: Retirement): Promise<number> {
  const { source, tables, sources, destinationUrl, isDryRun, logger } = retirement;
  const withPool = async (url: string, use: (pool: Pool) => Promise<number>) => {
    const pool = createPool(url, { name: 'retire', logger, max: 1 });
    return use(pool).finally(() => pool.end());
  };
  if (tables.length === 0) {
    if (Object.hasOwn(sources, source))
      throw new ConfigurationError(
        `Stop source ${source} and remove it from the config first, or name the tables to retire`,
      );
    return withPool(destinationUrl, async (destination) => {
      const messages = await retireMessages(destination, { source }, isDryRun);
      if (isDryRun) return messages;
      await forgetTables(destination, { source });
      await forgetReceived(destination, source);
      return messages;
    });
  }
  const { attached } = sources[source] ?? {};
  if (!attached?.url)
    throw new ConfigurationError(
      `The config has no source ${source} with a url. To retire the whole source, name no tables`,
    );
  return withPool(attached.url, async (database) => {
    const { targets } = await matchTables(database, { ...attached, system: source });
    const retired = await findRetired(database, retirement, targets);
    // Tables can share a kind with each other and with the outbox, so only the message ID identifies the origin.
    const includes = (id: string, key: readonly string[]) =>
      retired.some(({ attachment: { namespace, formerNamespaces = [] }, slot }) =>
        [namespace, ...formerNamespaces].some((one) => rowMessageId(namespaceOf(one, slot), key) === id),
      );
    return withPool(destinationUrl, async (destination) => {
      const messages = await retireMessages(destination, { source, includes }, isDryRun);
      if (isDryRun) return messages;
      for (const { attachment, kind, startsOver } of retired) {
        // If the table has a new key, keep its old descriptions. Consumers need them to detect that the copy must be rebuilt.
        if (!startsOver) await forgetTables(destination, { source, table: attachment.name, kind });
        if (kind === undefined && (attachment.source ?? source) === source) await releaseTable(database, attachment);
      }
      return messages;
    });
  });
}

interface RetiredTarget {
  attachment: Attachment;
  slot: string;
  /** Undefined if the whole table is retired. */
  kind?: string;
  /** True if the table is still configured but has a new key. */
  startsOver?: boolean;
}

async function findRetired(
  database: Pool,
  { source, tables }: Retirement,
  published: readonly AttachedTable[],
): Promise<RetiredTarget[]> {
  const namespaces = new Map<string, string | undefined>();
  for (const { table } of published)
    if (!namespaces.has(table)) namespaces.set(table, (await findAttachment(database, table))?.namespace);
  const retired: RetiredTarget[] = [];
  for (const table of tables) {
    const attachment = await findAttachment(database, table);
    if (!attachment)
      throw new ConfigurationError(
        `${table} has never been attached. Write its name with the schema, such as public.invoices`,
      );
    const kept = (await readTargets(database, attachment.namespace)).targets ?? [];
    const entries = published.filter((one) => namespaces.get(one.table) === attachment.namespace);
    const inUse = entries.flatMap(({ kind }) => namesOf(kind));
    const startsOver = entries.length > 0 && (await hasNewKey(database, table, entries));
    if (inUse.length === 0 || startsOver) {
      for (const slot of new Set(['', ...kept.map((one) => one.slot)])) retired.push({ attachment, slot, startsOver });
      continue;
    }
    const removed = kept.filter(({ kind, digest }) => digest === null && !inUse.includes(kind));
    if (removed.length === 0)
      throw new ConfigurationError(
        `Remove ${table} from source ${source} in the config, or one of its kinds, and restart the source first`,
      );
    retired.push(...removed.map(({ slot, kind }) => ({ attachment, slot, kind })));
  }
  return retired;
}

async function hasNewKey(database: Pool, table: string, entries: readonly AttachedTable[]): Promise<boolean> {
  try {
    return (await compareKey(database, await describeTable(database, table), entries))?.isReplaced === true;
  } catch (error) {
    if (error instanceof ConfigurationError) return false;
    throw error;
  }
}
