// Message IDs are derived from a key's text. A type migration can change that text (1 becomes 1.00) or make it invalid. The old text, or
// *former key*, must be published as deleted. The change list cannot store it, so it is queued in `ingestion.former_keys` instead.
import pg from 'pg';
import { forKeys, type Key } from './compare.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { isMarked } from './bad-bytes.ts';
import { listKeys } from './changes.ts';
import { type Page, type Publishable, readPageOfKeys, type SpelledKey, withSettings } from './pages.ts';
import { askSource } from './server.ts';
import type { TableShape } from './table.ts';

/** Converts keys to the table's current types, and returns the resulting spellings. */
export async function spellKeys(pool: Pool, shape: TableShape, keys: readonly Key[]): Promise<SpelledKey[]> {
  const columns: Map<string | undefined, string | undefined>[] = [];
  for (const [n, { type, baseType = type }] of shape.key.entries()) {
    const values = [...new Set(keys.map((key) => key[n] ?? ''))];
    // A numeric column may have formatted 1 as '1.00', which can only be cast to an integer via `numeric`.
    const via = /^(smallint|integer|bigint)$/.test(baseType) ? '::numeric' : '';
    const text = `select value${via}::${type}::text as text from unnest($1::text[]) with ordinality v (value, n) order by n`;
    const found = await forKeys(values, (some) =>
      withSettings(pool, (client) => rowsOf<{ text: string }>(client, text, [some])),
    );
    columns.push(new Map(values.map((value, at) => [value, isMarked(value) ? value : found[at]?.text])));
  }
  return keys.map((key) => {
    const spelled = columns.flatMap((column, n) => column.get(key[n]) ?? []);
    return { key, spelled: spelled.length === key.length ? spelled : null };
  });
}

/** Queues keys for republishing. The source sends the current row, or a deletion if no row has that exact key text. */
export async function publishAgain(pool: Pool, table: Publishable, keys: readonly Key[]): Promise<void> {
  const { shape } = table;
  const [current, former]: [Key[], Key[]] = [[], []];
  for (const { key, spelled } of await spellKeys(pool, shape, keys))
    (key.every((value, n) => value === spelled?.[n]) ? current : former).push(key);
  await listKeys(pool, table, current);
  if (former.length === 0) return;
  await askSource(pool, {
    text: 'insert into ingestion.former_keys (stem, key) select $1, json_array_elements($2)',
    values: [shape.stem, JSON.stringify(former)],
  });
}

/** SQL fragment that goes after FROM. Selects a table's keys that are queued for deletion because a type migration made their text obsolete. */
export const formerKeysOf = ({ stem }: Pick<TableShape, 'stem'>): string =>
  `ingestion.former_keys where stem = ${pg.escapeLiteral(stem)}`;

/** Reads a page of old key spellings to publish as deletions after a type migration, or undefined if none are left. `confirm()` dequeues them. */
export async function readFormerKeys(
  pool: Pool,
  table: Publishable,
  limit: number,
): Promise<{ page: Page; confirm: () => Promise<void> } | undefined> {
  const { shape } = table;
  const entries = await askSource<{ id: string; key: Key }>(
    pool,
    `select id, key from ${formerKeysOf(shape)} order by id limit ${limit}`,
  );
  if (entries.length === 0) return undefined;
  const keys = entries.map(({ key }) => key);
  const page = await readPageOfKeys(pool, table, await spellKeys(pool, shape, keys));
  const values = [entries.slice(0, page.rows.length).map(({ id }) => id)];
  const text = `delete from ${formerKeysOf(shape)} and id = any ($1::uuid[])`;
  return { page, confirm: () => askSource(pool, text, values).then(() => undefined) };
}
