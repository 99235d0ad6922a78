import { askSource } from './server.ts';
import type { Publishable } from './pages.ts';
import type { Database } from '../../db/pool.ts';

/**
 * Sorts tables in foreign key dependency order, as far as cycles allow. Otherwise, a destination with the same foreign keys would reject
 * every child row that arrives before its parent.
 */
export async function referencedFirst<Table extends Publishable>(
  client: Database,
  tables: readonly Table[],
): Promise<Table[]> {
  const references = await askSource<{ child: string; parent: string }>(client, {
    // Foreign keys can be defined on individual partitions, so map each partition to its root table.
    text: `
      with given as materialized (select name, to_regclass(name) as id from unnest($1::text[]) name)
      select distinct child.name as child, parent.name as parent
        from pg_constraint join given parent on parent.id = confrelid
             join given child on child.id = coalesce(pg_partition_root(conrelid), conrelid)`,
    values: [tables.map(({ shape }) => shape.name)],
  });
  const sorted: Table[] = [];
  const visited = new Set<Table>();
  const visit = (table: Table): void => {
    if (visited.has(table)) return;
    visited.add(table);
    const parents = references.filter(({ child }) => child === table.shape.name).map(({ parent }) => parent);
    tables.filter(({ shape }) => parents.includes(shape.name)).forEach(visit);
    sorted.push(table);
  };
  tables.forEach(visit);
  return sorted;
}
