import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type ReadRow, rowsOf, rowsOrRefusal } from './file.fixture.ts';

const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 5 });
/** Bytes that mean something to a reader, far more often than chance would bring them. */
const piece = fc.oneof(
  fc.constantFrom(
    '"',
    ',',
    ';',
    '\t',
    '\n',
    '\r\n',
    '\r',
    '""',
    ' ',
    '\0',
    '{',
    '}',
    '[',
    ']',
    '\\',
    '\ufeff',
    ':',
    '1.50',
    'é',
    '😀',
  ),
  fc.string({ maxLength: 8 }),
);
const tail = fc.oneof(
  fc.array(piece, { maxLength: 40 }).map((pieces) => Buffer.from(pieces.join(''))),
  fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes)),
);
const heads = fc.constantFrom(
  'product,price\n',
  'product\tprice\n',
  '{"product":"p","price":"1"}\n',
  '[{"product":"p","price":"1"},',
  '',
);
const anyFile = fc.tuple(heads, tail).map(([start, rest]) => Buffer.concat([Buffer.from(start), rest]));
const price = fc
  .tuple(fc.integer({ min: 1, max: 1_000_000 }), fc.nat(99))
  .map(([whole, cents]) => `${whole}.${String(cents).padStart(2, '0')}`);
const productOf = (text: fc.Arbitrary<string>) => text.filter((one) => !/[\0\ufffd]|^\s*$/.test(one));
const rowsWith = (product: fc.Arbitrary<string>) =>
  fc.array(fc.record({ product: productOf(product), price }), { minLength: 1, maxLength: 12 });
const anyRows = rowsWith(fc.string({ unit: 'grapheme', maxLength: 20 }));
const simpleRows = rowsWith(fc.string({ maxLength: 20 }).map((text) => `p${text.replace(/["\r\n,;|\t]/g, '')}`));
const withoutLines = (rows: ReadRow[]) => rows.map((row) => (typeof row === 'string' ? row : row.slice(1)));
const expected = (rows: { product: string; price: string }[]) => rows.map((row) => [row.product.trim(), row.price]);

const RUNS = { numRuns: 300 };

it('any file is read or refused with a reason, the same in all pieces', async () => {
  await fc.assert(
    fc.asyncProperty(anyFile, sizes, async (file, some) => {
      expect(await rowsOrRefusal(file, {}, some)).toEqual(await rowsOrRefusal(file));
    }),
    RUNS,
  );
});

describe('rows come out as they went in', () => {
  const quoted = (text: string) => `"${text.replaceAll('"', '""')}"`;

  it('of a CSV file that keeps the rules', async () => {
    await fc.assert(
      fc.asyncProperty(
        anyRows,
        fc.constantFrom('\n', '\r\n'),
        fc.constantFrom(',', ';', '\t', '|'),
        sizes,
        async (rows, end, delimiter, some) => {
          const lines = rows.map((row) => `${quoted(row.product)}${delimiter}${row.price}`);
          const file = [`product${delimiter}price`, ...lines, ''].join(end);
          expect(withoutLines(await rowsOf(file, {}, some))).toEqual(expected(rows));
        },
      ),
      RUNS,
    );
  });

  it('of a JSON array or lines of JSON', async () => {
    await fc.assert(
      fc.asyncProperty(anyRows, fc.constantFrom('lines', 'array', 'pretty'), sizes, async (rows, form, some) => {
        const lines = rows.map((row) => JSON.stringify(row)).join('\n');
        const file = form === 'lines' ? lines : JSON.stringify(rows, null, form === 'pretty' ? 2 : 0);
        expect(withoutLines(await rowsOf(file, {}, some))).toEqual(expected(rows));
      }),
      RUNS,
    );
  });

  it('beside a broken line', async () => {
    const broken = fc.constantFrom('"', '"x', 'a"b"', '"a"b,1', ',,x,', '\0,1', 'x', '"a""b');
    await fc.assert(
      fc.asyncProperty(simpleRows, simpleRows, broken, sizes, async (before, after, bad, some) => {
        const line = (row: { product: string; price: string }) => `${row.product},${row.price}`;
        const file = ['product,price', ...before.map(line), bad, ...after.map(line), ''].join('\n');
        const rows = await rowsOf(file, {}, some);
        expect(withoutLines(rows.toSpliced(before.length, 1))).toEqual([...expected(before), ...expected(after)]);
      }),
      RUNS,
    );
  });
});
