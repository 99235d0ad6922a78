import fc from 'fast-check';
import { expect, test } from 'vitest';
import { openEndput } from '../test/harness/databases.ts';
import { rowsOf, withClient } from './pool.ts';
import { selectionOf } from './selection.ts';
import { runTogether } from './together.ts';

const { pool } = await openEndput();
await pool.query(
  'create table things (place int, name text, document json, bytes bytea, small int, large float8, at timestamptz)',
);

const THING = selectionOf<[unknown, unknown, unknown, unknown, unknown, unknown]>([
  ['name', 'text'],
  ['document', 'json'],
  ['bytes', 'bytea'],
  ['small', 'int4'],
  ['large', 'float8'],
  ['at', 'timestamptz'],
]);
const allThings = (list: string) => `select ${list} from things order by place`;

async function copied(): Promise<unknown[][]> {
  const rows: unknown[][] = [];
  const keep = (row: unknown[]) => rows.push(row.map((one) => (Buffer.isBuffer(one) ? Buffer.from(one) : one)));
  await withClient(pool, (client) => runTogether(client, [THING.copy(allThings, keep)]));
  return rows;
}

const thing = fc.tuple(
  // Few letters, so that a text often equals or resembles the one before it.
  fc.option(fc.string({ unit: fc.constantFrom('a', 'b', 'é', '🙂'), maxLength: 2 })),
  fc.option(fc.record({ step: fc.string({ unit: 'grapheme' }), done: fc.boolean() }, { noNullPrototype: true })),
  fc.option(fc.uint8Array().map((bytes) => Buffer.from(bytes))),
  fc.option(fc.integer()),
  fc.option(fc.maxSafeInteger()),
  fc.option(fc.integer({ min: 0, max: Date.UTC(2200, 0) })),
);

async function expectRead(things: (typeof thing extends fc.Arbitrary<infer Value> ? Value : never)[]) {
  await pool.query('delete from things');
  for (const [place, [name, document, bytes, small, large, at]] of things.entries()) {
    const time = at === null ? null : new Date(at).toISOString().replace('Z', '999Z');
    const values = [place, name, document, bytes, small, large, time];
    await pool.query('insert into things values ($1, $2, $3, $4, $5, $6, $7)', values);
  }
  expect(await copied()).toEqual(things);
  expect(await rowsOf(pool, { text: allThings(THING.list), rowMode: 'array' })).toEqual(things);
}

test('COPY and an ordinary query return the values that were stored', async () => {
  await fc.assert(fc.asyncProperty(fc.array(thing, { maxLength: 20 }), expectRead), { numRuns: 40 });
});

test('a result may be empty', () => expectRead([]));

test('a text is not mistaken for the one before it, whose characters equal its bytes', () =>
  expectRead(['Ã©', 'é'].map((name) => [name, null, null, null, null, null])));

test('rows may be larger than what the socket reads at once', () =>
  expectRead([1, 2, 3].map((n) => [String(n).repeat(100_000), null, Buffer.alloc(100, n), n, n, n])));

test('an error in the function that takes the rows is reported, and the connection still works', async () => {
  const fail = () => {
    throw new Error('unreadable');
  };
  const one = selectionOf<[number]>([['1', 'int4']]).copy((list) => `select ${list}`, fail);
  await withClient(pool, async (client) => {
    await expect(runTogether(client, [one])).rejects.toThrow('unreadable');
    expect(await rowsOf(client, 'select 2 as n')).toEqual([{ n: 2 }]);
  });
});
