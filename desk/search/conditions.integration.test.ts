// Checks that SQL on the stored lines agrees with JavaScript on the letter. The database is LATIN1, which lacks most of these characters.
import { randomUUID } from 'node:crypto';
import fc from 'fast-check';
import { pino } from 'pino';
import { afterAll, expect, test } from 'vitest';
import { createPool, rowsOf } from '../../db/pool.ts';
import { fieldsIn } from '../../messages/fields/fields.ts';
import { showsWords, type Wanted } from '../../messages/fields/search.ts';
import type { View } from '../../messages/fields/view.ts';
import { matcherOf, readWhere, TESTS, type Where, writeWhere } from '../../messages/fields/where.ts';
import { parseAsWritten } from '../../messages/json.ts';
import { postgresUrl } from '../../test/harness/context.ts';
import { queryOnce } from '../../test/harness/databases.ts';
import { type Lines, linesOf } from '../fields/lines.ts';
import { conditionOnLines, wordsInLines } from './conditions.ts';

const name = `latin_${randomUUID().replaceAll('-', '')}`;
await queryOnce(postgresUrl(), `create database ${name} encoding 'LATIN1' locale 'C' template template0`);
const url = Object.assign(new URL(postgresUrl()), { pathname: `/${name}` }).toString();
const pool = createPool(url, { name: 'test', logger: pino({ level: 'silent' }) });
afterAll(async () => {
  await pool.end();
  await queryOnce(postgresUrl(), `drop database ${name} with (force)`);
});

/** Resolves with the result of an SQL condition for each letter. Unknown is undefined. */
async function evaluate(condition: string, stored: readonly Lines[]): Promise<(boolean | undefined)[]> {
  const rows = await rowsOf<{ result: boolean | null }>(
    pool,
    `select ${condition} as result from unnest($1::text[], $2::boolean[]) with ordinality as f (lines, has_paths, n) order by n`,
    [stored.map(({ lines }) => lines), stored.map(({ hasPaths }) => hasPaths)],
  );
  return rows.map(({ result }) => result ?? undefined);
}

const NUMBERS = [
  ...['0', '-0', '2.5', '2.50', '25e-1', '-7.1', '1e21', '1e23', '100000000000000000000000', '1e999', '5e-324'],
  ...['9007199254740992', '9007199254740993', '-9007199254740993', '0.1234567890123456789012'],
];
const TIMES = ['2026-01-31', '2026-01-31 12:00', '2026-01-31T13:00:00+01:00', '2026-01-31T12:00:00.001Z', '1960-02-30'];
const WORDS = ['true', 'null', 'NaN', '+', '.5', '2026-13-45', 'pay [hidden]', '{"a":"\\u00c9b"}'];
const CHARACTERS = [...Array.from(`aAb1 .=%_\\'"$([*-\t\n\0\x01\x03\x0b\x10éÉΣς日🍵€`), '\ud800'];

const text = fc.string({ unit: fc.constantFrom(...CHARACTERS), maxLength: 4 });
const string = fc.oneof(text, fc.constantFrom(...NUMBERS, ...TIMES, ...WORDS));
const key = fc.constantFrom('a', 'b', 'a=b', 'é\n', '');
const { json } = fc.letrec<{ json: string }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 2 },
    string.map((one) => JSON.stringify(one)),
    fc.constantFrom(...NUMBERS, 'true', 'false', 'null'),
    fc.array(tie('json'), { maxLength: 3 }).map((items) => `[${items.join()}]`),
    fc
      .array(fc.tuple(key, tie('json')), { maxLength: 4 })
      .map((fields) => `{${fields.map(([one, value]) => `${JSON.stringify(one)}:${value}`).join()}}`),
  ),
}));

const viewsWith = (data: fc.Arbitrary<string>): View[] =>
  fc.sample(
    fc.record({
      properties: fc.record({ key: string, delivery_mode: fc.constant(1) }),
      headers: fc.dictionary(
        fc.constantFrom('a', 'x-death', 'x-first-death-queue'),
        fc.oneof(string, fc.constant(NaN)),
      ),
      body: fc.oneof(
        {
          weight: 8,
          arbitrary: data.map((one) => ({
            format: 'json' as const,
            json: parseAsWritten(`{"data":${one}}`) as { data: unknown },
            bytes: 0,
          })),
        },
        string.map((one) => ({ format: 'text' as const, text: one, bytes: 0 })),
        fc.constant({ format: 'binary' as const, bytes: 0 }),
      ),
      hide: fc.constant([]),
    }),
    400,
  );

const field = fc.oneof(
  fc.constantFrom('key', 'delivery_mode', 'header.a', 'header.x-death', 'header.x-first-death-queue', 'other'),
  fc.array(key, { maxLength: 2 }).map((path) => ['body', ...path].join('.')),
);
const where: fc.Arbitrary<Where> = fc.oneof(
  fc.record({ field, operator: fc.constantFrom('=', '!='), value: string }),
  fc.record({ field, operator: fc.constant('~'), value: fc.constantFrom(...CHARACTERS, 'aA', '.5') }),
  fc.record({ field, operator: fc.constantFrom('<', '<=', '>', '>='), value: fc.constantFrom(...NUMBERS, ...TIMES) }),
  fc.record({ field, operator: fc.constant(':'), value: fc.constantFrom(...TESTS) }),
);

test('a condition is true, false or unknown in SQL exactly if it is so in JavaScript', async () => {
  const views = viewsWith(json);
  const fields = views.map((view) => fieldsIn(view));
  const stored = views.map(linesOf);
  const seen = new Set<string>();
  await fc.assert(
    fc.asyncProperty(where, async (condition) => {
      const expected = fields.map(matcherOf([condition]));
      for (const result of expected) seen.add(`${condition.operator} ${result}`);
      expect(await evaluate(conditionOnLines(condition), stored), writeWhere(condition)).toEqual(expected);
    }),
    { numRuns: 400 },
  );
  // Each of the eight operators has had each of the three results.
  expect(seen.size).toBe(8 * 3);
});

test('a search finds the same letters in SQL as in JavaScript', async () => {
  // The lines also have each number in its shortest form, so only SQL would find 2.5 in 25e-1.
  const views = viewsWith(json.filter((one) => !/(^|[:,[])-?(\d+e|\d{16}|0\.|2\.50|0\b)/.test(one)));
  const word = fc.oneof(
    fc.string({ unit: fc.constantFrom(...CHARACTERS.filter((one) => one !== '\n')), minLength: 1, maxLength: 2 }),
    fc.constantFrom('true', 'null', 'key', 'éb', '2.5', '2026'),
    fc.constantFrom('a=b', 'b=true', '"a":null', 'body.a', 'key=a', 'a:2.50', 'body'),
  );
  const wanted: fc.Arbitrary<Wanted> = fc.record({
    words: fc.array(word, { minLength: 1, maxLength: 2 }),
    isExact: fc.boolean(),
  });
  const stored = views.map(linesOf);
  let found = 0;
  await fc.assert(
    fc.asyncProperty(wanted, async (search) => {
      const expected = views.map((view) => showsWords(view, search));
      if (expected.includes(true)) found += 1;
      expect(await evaluate(wordsInLines(search), stored)).toEqual(expected);
    }),
    { numRuns: 300 },
  );
  expect(found).toBeGreaterThan(50);
});

test('a search finds a number as it was written', async () => {
  const body = { format: 'json', json: parseAsWritten('{"data":[149.90]}') as { data: unknown }, bytes: 0 } as const;
  const view = { properties: {}, headers: {}, body, hide: [] };
  expect(await evaluate(wordsInLines({ words: ['149.90'], isExact: true }), [linesOf(view)])).toEqual([true]);
});

test('a search finds a field with a number, however both spell it', async () => {
  const json = parseAsWritten('{"data":{"price":149.90}}') as { data: unknown };
  const stored = linesOf({ properties: {}, headers: {}, body: { format: 'json', json, bytes: 0 }, hide: [] });
  for (const word of ['"price":149.90', 'body.price=149.9'])
    expect(await evaluate(wordsInLines({ words: [word] }), [stored])).toEqual([true]);
});

test('an integer with more digits than PostgreSQL allows can be compared', async () => {
  const json = parseAsWritten(`{"data":-${'9'.repeat(140_000)}}`) as { data: unknown };
  const stored = linesOf({ properties: {}, headers: {}, body: { format: 'json', json, bytes: 0 }, hide: [] });
  expect(await evaluate(conditionOnLines(readWhere('body<-1e300')), [stored])).toEqual([true]);
});

test("a condition sees RabbitMQ's record of a death, which a search leaves out", async () => {
  const headers = { 'x-death': [{ reason: 'expired', count: 2 }] };
  const view: View = { properties: {}, headers, body: { format: 'binary', bytes: 0 }, hide: [] };
  expect(await evaluate(conditionOnLines(readWhere('header.x-death.reason=expired')), [linesOf(view)])).toEqual([true]);
  expect(await evaluate(wordsInLines({ words: ['expired'] }), [linesOf(view)])).toEqual([false]);
});
