import { setImmediate } from 'node:timers/promises';
import type { Query } from '../../../../messages/steps.ts';

/**
 * Lets concurrent handlers share a statement, because each one also resets its connection. One statement runs at a time, and the next
 * takes all items that have arrived meanwhile. Each caller gets all rows, and the index of its item.
 */
export function gathering<Item, Row>(run: (query: Query, items: readonly Item[]) => Promise<Row[]>) {
  let next: { items: Item[]; rows: Promise<Row[]> } | undefined;
  let running: Promise<unknown> = Promise.resolve();
  return async (query: Query, item: Item): Promise<{ nth: number; rows: Row[] }> => {
    if (!next) {
      const items: Item[] = [];
      const rows = running.then(async () => {
        await setImmediate();
        next = undefined;
        return run(query, items);
      });
      next = { items, rows };
      running = rows.catch(() => undefined);
    }
    const { items, rows } = next;
    const nth = items.push(item) - 1;
    try {
      return { nth, rows: await rows };
    } catch {
      // The attempt whose `query` we have used may have ended.
      return { nth: 0, rows: await run(query, [item]) };
    }
  };
}
