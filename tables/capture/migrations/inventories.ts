// Release 1.3.0 kept no inventories. We build them from its definitions and its list of hidden tables, so that a column or table that has
// been renamed since then stays hidden.
import pg from 'pg';
import { rowsOf } from '../../../db/pool.ts';
import { type Catalog, type Inventory, type KnownTable, readCatalog } from '../inventory.ts';
import { hasOwnTable } from '../own-objects.ts';
import type { OldRow } from './old-rows.ts';

interface HiddenTable {
  source: string;
  id: number;
  name: string;
}

/** SQL that gives an inventory to each source that has opened a table and has none. */
export async function inventoriesSql(client: pg.ClientBase, rows: readonly OldRow[]): Promise<string> {
  const hidden = (await hasOwnTable(client, 'hidden_tables'))
    ? await rowsOf<HiddenTable>(client, 'select source, id::int8::float8 as id, name from ingestion.hidden_tables')
    : [];
  const catalog = await readCatalog(client, undefined);
  const sources = new Set(rows.flatMap(({ source, definition }) => (source && definition ? source : [])));
  const inserts = [...sources].map((source) => {
    const isOwn = (one: OldRow | HiddenTable) => one.source === source;
    const values = [source, JSON.stringify(inventoryOf(rows.filter(isOwn), hidden.filter(isOwn), catalog))];
    return `insert into ingestion.inventories values (${values.map(pg.escapeLiteral).join(', ')}) on conflict do nothing;\n`;
  });
  return `${inserts.join('')}drop table if exists ingestion.hidden_tables;\n`;
}

function inventoryOf(attached: readonly OldRow[], hidden: readonly HiddenTable[], catalog: Catalog): Inventory {
  const tables = attached.flatMap(({ name, stem, key, definition }, n): KnownTable[] => {
    if (!stem) return [];
    const parts = catalog.tables.filter(({ id }) => Object.hasOwn(definition?.files ?? {}, id));
    // A restored or recreated table gets a negative ID, which matches no OID and so forces a lookup by name.
    const id = parts.find((one) => one.stem === stem)?.id ?? -1 - n;
    const columns = Object.entries(definition?.columns ?? {})
      .map(([column, { identity }]) => ({
        name: column,
        number: parseInt(identity, 10),
        isKey: key?.includes(column) ?? false,
      }))
      .sort((a, b) => a.number - b.number);
    const partitions = parts.filter((one) => id > 0 && one.id !== id);
    return [
      { id, name, stem, columns },
      ...partitions.map((one) => ({ id: one.id, name: one.name, ancestors: [id], columns: [] })),
    ];
  });
  for (const { id, name } of hidden) {
    const known = tables.find((one) => one.id === id || (one.id < 0 && one.name === name));
    if (known) known.hides = true;
    else tables.push({ id, name, ancestors: [], columns: [], hides: true });
  }
  return { epoch: null, tables };
}
