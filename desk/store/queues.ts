// The table `queues` gives each queue of a kind a number, by which letters and sends refer to it.
import { type Database, rowsOf } from '../../db/pool.ts';

/** The encoding of the database may lack the characters of a queue's name. */
export const encodeQueue = (name: string): string => encodeURIComponent(name.toWellFormed());
export const decodeQueue = (stored: string): string => decodeURIComponent(stored);

/** This name stands for the queue of the letters that don't say where they have died. */
export const UNKNOWN_QUEUE = '';

/** Returns SQL for the encoded name of a queue, given SQL for its ID. */
export const nameOfQueue = (id: string): string => `(select name from ingestion.queues where id = ${id})`;

const FIND = 'select name, id from ingestion.queues where kind = $1 and name = any ($2::text[])';
const ADD =
  'insert into ingestion.queues (kind, name) select $1, name from unnest($2::text[]) name order by 2 on conflict do nothing';

/** Adds the queues that are new. Resolves with a function that returns the ID for one of `names`, and throws for any other name. */
export async function findQueueIds(database: Database, kind: string, names: Iterable<string>) {
  const encoded = [...new Set(names)].map(encodeQueue);
  const find = async () =>
    new Map(
      await rowsOf<[string, number]>(database, {
        name: 'find_queues',
        rowMode: 'array',
        text: FIND,
        values: [kind, encoded],
      }),
    );
  let ids = await find();
  const missing = encoded.filter((name) => !ids.has(name));
  if (missing.length > 0) {
    await database.query(ADD, [kind, missing]);
    ids = await find();
  }
  return (name: string): number => {
    const id = ids.get(encodeQueue(name));
    if (id === undefined) throw new RangeError(`queue ${name} was not looked up`);
    return id;
  };
}
