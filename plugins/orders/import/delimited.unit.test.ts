import { describe, expect, it } from 'vitest';
import { readFile, rowsOf, rowsOrRefusal } from './file.fixture.ts';

const MIXED = Buffer.concat([
  Buffer.from('\ufeffproduct,price\r\n'),
  Buffer.from('Tea,2.55\n"Cups, ""blue""\nand red", 1.5 \r\n\n\n  outer  ,0.10\n'),
  Buffer.from('5" nail,1\n"broken,2\n"sound",3\n"oops"x,4\nbut fine,5\n'),
  Buffer.from([0x63, 0x61, 0x66, 0xe9]),
  Buffer.from(',1\ncafé,1\ncrème brûlée,1\nfew\nnul\0,1\n,,\nno price,n/a\n"last",7'),
]);
const READ = [
  [2, 'Tea', '2.55'],
  [3, 'Cups, "blue"\nand red', '1.5'],
  [7, 'outer', '0.10'],
  [8, '5" nail', '1'],
  [9, '"broken', '2'],
  [10, 'sound', '3'],
  [11, '"oops"x', '4'],
  [12, 'but fine', '5'],
  '13: product "caf\ufffd" has a character that was lost in a conversion',
  [14, 'café', '1'],
  [15, 'crème brûlée', '1'],
  '16: the row has 1 columns, but the header has 2',
  '17: the product contains a NUL character',
  '19: price "n/a" is not a number',
  [20, 'last', '7'],
];

describe('a CSV file', () => {
  it.each([65_536, 1, 2, 7, 50])(
    'reads the same in pieces of %i bytes, and a broken row costs only itself',
    async (size) => {
      expect(await rowsOf(MIXED, { encoding: 'utf-8' }, [size])).toEqual(READ);
    },
  );

  it('loses one line to a quote that breaks the rules', async () => {
    expect(await rowsOf('id,product,price\n1,A,1\n2,"B\n3,C,3\n4,"D" x,4\n5,"E, F",5\n')).toEqual([
      [2, 'A', '1'],
      expect.stringMatching(/^3: a quote is not closed/),
      [4, 'C', '3'],
      [5, '"D" x', '4'],
      [6, 'E, F', '5'],
    ]);
  });

  it('keeps rows apart when a title starts with a quote and a later one ends with one', async () => {
    const file =
      'id\tname\tprice\n1\t"Best of" calendar\t12\n2\t"Summer hits, 2 CDs\t9\n3\tTea towel\t5\n4\tMonitor 27"\t129\n5\t"Hose"\t1\n';
    const { rows, understood } = await readFile(file, { columns: { product: 'name' } });
    expect(rows).toEqual([
      [2, '"Best of" calendar', '12'],
      [3, '"Summer hits, 2 CDs', '9'],
      [4, 'Tea towel', '5'],
      [5, 'Monitor 27"', '129'],
      [6, '"Hose"', '1'],
    ]);
    expect(understood.quotes).toBe(false);
    expect((await rowsOf(file, { columns: { product: 'name' }, quotes: true })).at(-1)).toEqual([6, 'Hose', '1']);
  });

  it('may have line breaks and escaped quotes in its last column', async () => {
    expect(await rowsOf('price,product\n1,"Tea\ngreen"\n2,"5\\" nail, \\"long\\""\n3,"Mug\n\nblue"\n4,Pot\n')).toEqual([
      [2, 'Tea\ngreen', '1'],
      [4, '5" nail, "long"', '2'],
      [5, 'Mug\n\nblue', '3'],
      [8, 'Pot', '4'],
    ]);
  });

  it('does not keep a quote that never closes, or a long line, in memory', async () => {
    const long = 'y'.repeat(3_000_000);
    const rows = await rowsOf(
      `id,product,price\n1,"A\n${`${'B'.repeat(50)}\n`.repeat(30_000)}2,C,3\n3,${long},4\n4,D,5\n${'5,E,6\n'.repeat(40_000)}`,
      {},
      [262_144],
    );
    expect(rows[0]).toMatch(/^2: a quote is not closed/);
    expect(rows[30_001]).toEqual([30_003, 'C', '3']);
    expect(rows[30_002]).toMatch(/^30004: the row has more than 1048576 characters/);
    expect(rows[30_003]).toEqual([30_005, 'D', '5']);
  });

  it.each([',', 'x,', '\x07'])('is refused quickly if it is one long line of "%s"', async (text) => {
    const refusal = await rowsOrRefusal(text.repeat(2_000_000), {}, [262_144]);
    expect(refusal).toMatch(/has no column "product"/);
    expect(refusal.length).toBeLessThan(10_000);
  });
});
