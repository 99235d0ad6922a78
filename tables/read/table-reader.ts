import { confirmChanges, countRows, lastChange } from '../capture/changes.ts';
import { readFormerKeys } from '../capture/former-keys.ts';
import { type Page, readChanges, readRows } from '../capture/pages.ts';
import { hasVanishedRow } from '../capture/partitions.ts';
import { findReruns } from '../capture/republish.ts';
import { advanceSnapshot, continueSnapshot, endSnapshot, requestSnapshot } from '../capture/snapshots.ts';
import type { Outgoing } from '../../messages/outgoing.ts';
import { descriptionsOf } from './descriptions.ts';
import type { Batches, Reading, SourceBatch, SourceContext } from './inlet.ts';
import type { PublishedTable } from './tables.ts';
import type { Target } from './targets.ts';

/** How often to log snapshot progress, in milliseconds. */
const PROGRESS_INTERVAL = 5_000;

type PageWithReruns = Page & { rerunsOfRows: ReadonlyMap<string, readonly number[]> };

/** Reads the rows of attached tables in pages. */
export function createTableReader(
  { pool, pageSize }: Pick<SourceContext, 'pool' | 'pageSize'>,
  { retry, logger }: Reading,
) {
  async function readPage(
    { shape, terms }: PublishedTable,
    read: (limit: number) => Promise<Page>,
  ): Promise<PageWithReruns> {
    const page = await retry(() => read(pageSize));
    terms?.checkPage(shape, page);
    return { ...page, rerunsOfRows: await retry(() => findReruns(pool, shape, page)) };
  }

  /** Yields all changes so far. Pass `upTo` if the last entry number is already known. Confirming a page removes its entries from the change list. */
  async function* changes(table: PublishedTable, upTo?: string): Batches {
    const last = upTo ?? (await retry(() => lastChange(pool, table)));
    if (last === undefined) return;
    const read = (after?: readonly string[]) =>
      readPage(table, (limit) => readChanges(pool, table, { after, limit, last }));
    let page = await read();
    const { server } = page.entries;
    while (page.rows.length > 0) {
      const { entries, rows, isFull } = page;
      // Prefetch the next page while this one is being published. Any error is handled when `next` is awaited.
      const next = isFull ? read(rows.at(-1)?.key) : undefined;
      next?.catch(() => undefined);
      const mayLackPartition = table.shape.isPartitioned && rows.some(({ text }) => text === undefined);
      if (mayLackPartition && (await retry(() => hasVanishedRow(pool, table.shape, entries))))
        await retry(() => requestSnapshot(pool, table));
      let isSameServer = entries.server === server;
      yield batchOf(table.targets, page, false, async () => {
        isSameServer &&= await confirmChanges(pool, table, entries);
      });
      if (!isSameServer) {
        // The server was restarted or replaced and may have lost recent confirmations, so start over.
        yield* changes(table);
        return;
      }
      if (!next) return;
      page = await next;
    }
  }

  async function* changesAndFormerKeys(table: PublishedTable): Batches {
    yield* changes(table);
    const read = () => retry(() => readFormerKeys(pool, table, pageSize));
    for (let found = await read(); found; found = await read())
      yield batchOf(table.targets, { ...found.page, rerunsOfRows: new Map() }, false, found.confirm);
  }

  /**
   * Yields all rows if a snapshot is running or requested. This can take hours, so we call `current()` before each page to pick up schema
   * changes, and return if the table is no longer being published. After each page, we also yield the batches from `between()`.
   */
  async function* snapshot(
    table: PublishedTable,
    { current, between }: { current: () => Promise<PublishedTable | undefined>; between: () => Batches },
  ): Batches {
    const begun = await retry(() => continueSnapshot(pool, table));
    if (!begun) return;
    let loggedAt = 0;
    /** The prefetched next page. Discarded if the table has been reopened in the meantime. */
    let ahead: { of: PublishedTable; page: Promise<PageWithReruns> } | undefined;
    for (let { after } = begun; ;) {
      const now = await current();
      if (!now) return;
      const targets = now.targets.filter(({ slot }) => !begun.skips.includes(slot));
      if (targets.length === 0) {
        // This snapshot is only for kinds that our config lacks, so we end it. First, read zero rows as a check: the read throws if a
        // process with another config has changed the table's kinds, and so may still need the snapshot.
        await retry(() => readRows(pool, now, { after, limit: 0 }));
        break;
      }
      const read = (from: typeof after) =>
        readPage(now, (limit) => readRows(pool, { ...now, targets }, { after: from, limit }));
      const page = await (ahead?.of === now ? ahead.page : read(after));
      if (page.rows.length > 0) {
        after = [...(page.rows.at(-1)?.key ?? [])];
        ahead = page.isFull ? { of: now, page: read(after) } : undefined;
        ahead?.page.catch(() => undefined);
        const progress = { isOwn: true };
        yield batchOf(targets, page, true, async () => {
          progress.isOwn = await advanceSnapshot(pool, table, begun, page.rows);
        });
        if (!progress.isOwn) {
          // Another snapshot may have replaced this one.
          yield* snapshot(now, { current, between });
          return;
        }
      }
      yield* between();
      if (Date.now() - loggedAt >= PROGRESS_INTERVAL) {
        loggedAt = Date.now();
        await logProgress(table).catch(() => undefined);
      }
      if (!page.isFull) break;
    }
    await retry(() => endSnapshot(pool, table, begun));
  }

  async function logProgress(table: PublishedTable): Promise<void> {
    const { rows, walk } = await countRows(pool, table);
    const { rows: done, rate, seconds_left: seconds } = progressOf(rows, walk ?? { rows: 0, seconds: 0 });
    const left = seconds === null ? '' : `, about ${seconds} s left`;
    logger.info(`publishing all rows of ${table.shape.name}: ${done} of about ${rows}, ${rate}/s${left}`);
  }

  return { changes, changesAndFormerKeys, snapshot };
}

/** Computes progress for a snapshot of `total` rows. `rate` is in rows per second. */
export function progressOf(total: number, { rows, seconds }: { rows: number; seconds: number }) {
  const rate = Math.round(rows / Math.max(1, seconds));
  return { rows, rate, seconds_left: rate > 0 ? Math.ceil(Math.max(0, total - rows) / rate) : null };
}

const batchOf = (
  targets: readonly Target[],
  { rows, byTarget, version, isFull, rerunsOfRows }: PageWithReruns,
  isSnapshot: boolean,
  confirm: SourceBatch['confirm'],
): SourceBatch => ({
  size: rows.length * targets.length,
  messages: () =>
    targets.flatMap(({ type, messageOf }, n) => withReruns(byTarget[n]?.map(messageOf) ?? [], rerunsOfRows.get(type))),
  confirm,
  version,
  lastKey: rows.at(-1)?.key,
  isSnapshot,
  // Send many messages per delivery if the page is full or all its kinds are copies. Otherwise, each message gets its own delivery and trace.
  inLists: isFull || (rows.length > 1 && targets.every(({ given }) => given?.kind.copying)),
  descriptions: descriptionsOf(targets),
});

/** Tags rows for which a rerun was requested, so that consumers process them even if unchanged. Skips deletions and unsendable rows. */
const withReruns = (messages: Outgoing[], versions: readonly number[] | undefined): Outgoing[] =>
  versions
    ? messages.map((message, n) => (versions[n] && !message.notice ? { ...message, rerun: versions[n] } : message))
    : messages;
