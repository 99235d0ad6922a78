import { describe, expect, it } from 'vitest';
import { UnreadableFileError } from './file.ts';
import { readFile, rowsOf } from './file.fixture.ts';
import type { FormatHints } from './understand.ts';

const latin1 = (text: string) => Buffer.from(text, 'latin1');
const utf16be = (text: string) => Buffer.from(text, 'utf16le').swap16();
type Hints = Partial<FormatHints>;

const TWO = ['Käse 2.50', 'Mug, blue 1234.90'];
const GERMAN = 'product;price\nKäse;2,50\nMug, blue;1.234,90\n';

describe('a file is read whatever program wrote it:', () => {
  it.each<[string, Buffer | string, Hints?]>([
    ['plain CSV', 'product,price\nKäse,2.50\n"Mug, blue",1234.90\n'],
    ['old line ends, and spaces after commas', 'product, price\rKäse, 2.50\r"Mug, blue", 1234.90\r'],
    ['German Excel', GERMAN],
    ['German Excel in Windows-1252, by the query', latin1(GERMAN), { encoding: 'windows-1252' }],
    ['the same, by its content type', latin1(GERMAN), { announced: { charset: 'ISO-8859-1' } }],
    ['a byte order mark that contradicts the query', `\ufeff${GERMAN}`, { encoding: 'windows-1252' }],
    ['UTF-16 with a byte order mark', Buffer.from(`\ufeff${GERMAN}`, 'utf16le')],
    ['UTF-16 without one', Buffer.from(GERMAN, 'utf16le'), { announced: { charset: 'utf-16' } }],
    ['UTF-16, big-endian', utf16be(`\ufeff${GERMAN}`)],
    ['a wrong content type', GERMAN, { announced: { format: 'tsv' } }],
    ['the separator in its first line', `sep=;\r\n${GERMAN}`],
    ['pipes and currency signs', 'price|product\n€ 2.50|Käse\n1,234.90 EUR|Mug, blue\n'],
    ['tabs, and spaces between thousands', 'product\tprice\nKäse\t2,50\nMug, blue\t1\u202f234,90\n'],
    ['apostrophes between thousands', "product;price\nKäse;CHF 2.50\nMug, blue;1'234.90\n"],
    ['formulas that keep a text', 'product,price\n="Käse",="2.50"\n"=""Mug, blue""",1234.90\n'],
    ['four decimals and exponents', 'product;price\nKäse;2.5000\nMug, blue;1.2349e3\n'],
    ['titles above the header', `Sales report\nShop: Berlin;;\n\n${GERMAN}`],
    ['two header lines', `Article;;Money\nNo;PRODUCT ; "Price"\n1;Käse;2,50\n2;Mug, blue;1.234,90\n`],
    ['line breaks in column names', 'No;"Product\nname";"Unit\nprice"\n1;Käse;2,50\n2;Mug, blue;1.234,90\n'],
    ['empty columns and rows', 'product;price;;\n;;;\nKäse;2,50;;\n\n  \nMug, blue;1.234,90\n;;\n'],
    ['names of another language', 'Artikel;Menge;Preis\nKäse;1;2,50\nMug, blue;2;1.234,90\n'],
    ['no header', 'Käse;2,50\nMug, blue;1.234,90\n', { header: 'none', columns: { product: '#1', price: '#2' } }],
    ['a currency in a column name', 'Product;Price (EUR)\nKäse;2,50\nMug, blue;1.234,90\n'],
    ['NDJSON', '{"product":"Käse","price":2.5}\n\n{"product":"Mug, blue","price":"1234.90"}\n'],
    ['lines of JSON with commas', '{"product":"Käse","price":2.5},\n{"product":"Mug, blue","price":1234.9}'],
    ['a JSON array', '[\n {"product": "Käse", "price": "2.50"},\n {"product": "Mug, blue",\n  "price": "1,234.90"}\n]'],
    [
      'an array in an object',
      '{"meta":{"tags":["a"]},"orders":[{"product":"Käse","price":2.5},{"product":"Mug, blue","price":1234.9}],"next":null}',
    ],
    [
      'JSON objects over several lines',
      '{\n "product": "Käse",\n "price": 2.5\n}\n{\n "product": "Mug, blue",\n "price": 1234.9\n}\n',
    ],
    [
      'nested JSON',
      '[{"product":"Käse","price":{"amount":2.5}},{"product":"Mug, blue","price":{"amount":1234.9}}]',
      { columns: { price: 'price.amount' } },
    ],
  ])('%s', async (_, file, hints) => {
    const rows = await rowsOf(file, hints, [7]);
    expect(rows.map((row) => (typeof row === 'string' ? row : `${row[1]} ${Number(row[2]).toFixed(2)}`))).toEqual(TWO);
  });

  it('the elements of a JSON array keep their lines and their digits, and one that is not an order costs only itself', async () => {
    const long = JSON.stringify({ product: Array(20).fill('long'.repeat(15_000)), price: 1 });
    const file = `{"orders":[\n{"product":"Tea",\n"price":12345678901234567.89},\n7,\n${long},\n\n{"product":"Mug","price":2}]}`;
    expect(await rowsOf(file)).toEqual([
      '2: price "12345678901234567.89" is too high: it must be below 10^12',
      '4: this is not a JSON object',
      '5: the object has more than 1048576 characters',
      [7, 'Mug', '2'],
    ]);
  });

  it('a single order may have arrays of its own, and "price" comes before "Price"', async () => {
    const order = { product: 'Tea', Price: 9, price: 2, tags: [{ name: 'hot' }] };
    for (const json of [JSON.stringify(order), JSON.stringify(order, null, 2)])
      expect(await rowsOf(json)).toEqual([[1, 'Tea', '2']]);
  });

  it('three decimals, if other prices have them too', async () => {
    const file = 'product;price\nSofa;1.290\nBed;2.500\nTea;0.950\n';
    expect((await rowsOf(file))[0]).toEqual([2, 'Sofa', '1.29']);
  });

  it.each([
    ['2024-01-16 17:51', '2024-01-16T17:51:00Z'],
    ['16/01/2024', '2024-01-16T00:00:00Z'],
    ['01/16/2024 5:51 PM', '2024-01-16T17:51:00Z'],
    ['16.01.24 17:51:41', '2024-01-16T17:51:41Z'],
    ['16 Jan 2024, 17:51', '2024-01-16T17:51:00Z'],
    ['45307.5', '2024-01-16T12:00:00Z'],
    ['1705427501', '2024-01-16T17:51:41Z'],
  ])('the date %s', async (written, expected) => {
    const file = `product;price;at\nTea;1;${written}\nMug;2;${written}\n`;
    expect((await rowsOf(file, { columns: { created_at: 'at' } }))[0]).toEqual([2, 'Tea', '1', expected]);
  });

  it('and the answer names what was found', async () => {
    const { understood } = await readFile(latin1(`Report\n${GERMAN}`), { announced: { charset: 'cp1252' } });
    expect(understood).toMatchObject({
      table: { format: 'csv', encoding: 'windows-1252', delimiter: ';', header: 2, names: ['product', 'price'] },
      ...{ decimal: 'comma', dates: undefined, quotes: true, rows: 2, lastLine: 4 },
      examples: [
        ['Käse', 'Mug, blue'],
        ['2,50', '1.234,90'],
      ],
      warnings: [],
    });
  });
});

describe('a file is refused as a whole, with the remedy, if', () => {
  it.each<[string, Buffer | string, RegExp, Hints?]>([
    [
      'prices have two readings',
      'product;price\nSofa;1.299\nTea;3\n',
      /"1\.299" in line 2 may be 1299 or 1\.299.*decimal=comma/,
    ],
    [
      'a single price would turn the others into thousandths',
      'product;price\nSofa;1,299\nBed;1,500\nTea;3,5\n',
      /"1,299" in line 2 may be 1\.299 or 1299/,
    ],
    [
      'every price would be refused',
      'product,price\nTea,0.00\nMug,22.3685\n',
      /0 of 2 rows.*at most 2 decimals, first in line 2/,
    ],
    [
      'dates have two readings',
      'product;price;at\nTea;1;01/02/2024\n',
      /line 2 may be 2024-02-01 or 2024-01-02.*dates=dmy/,
      { columns: { created_at: 'at' } },
    ],
    [
      'a column is missing',
      'id,Description\n1,2\n',
      /no column "product" and "price"; it has "id", "Description".*product=Description&price=\.\.\./,
    ],
    ['it has no header', 'Tea,2.50\nMug,3.00\n', /No line has column names.*price=%232/],
    ['a column is there twice', 'product,price,price\nTea,1,2\n', /more than one column "price".*price=%232/],
    [
      'hardly anything can be read',
      `product,price\n${'Tea,cheap\n'.repeat(20)}Mug,1\n`,
      /only 1 of 21 rows.*the price is not a number/,
    ],
    [
      'a decimal comma separates columns',
      'product,price\nTea,2,50\nMug,8,00\n',
      /0 of 2 rows.*number of columns \(3\)/,
    ],
    ['it is in Windows-1252', latin1(GERMAN), /"K\ufffdse" in line 2 is not UTF-8.*encoding=windows-1252/],
    ['it is UTF-16 without a mark', Buffer.from('product,price\nTea,1', 'utf16le'), /UTF-16 without.*utf-16le/],
    [
      'it is UTF-8, and says otherwise',
      GERMAN,
      /says ISO-8859-1.*encoding=utf-8/,
      { announced: { charset: 'ISO-8859-1' } },
    ],
    ['its charset is unknown', GERMAN, /"klingon" of the content type/, { announced: { charset: 'klingon' } }],
    ['it has a mark and a damaged line', latin1(`\xef\xbb\xbf${GERMAN}`), /line 2 is not UTF-8. Correct it/],
    [
      'it is Cyrillic',
      Buffer.concat([
        Buffer.from('product,price\n'),
        Buffer.from([0xd7, 0xe0, 0xe9, 0xed, 0xe8, 0xea]),
        Buffer.from(',1\n'),
      ]),
      /windows-1251 \(Cyrillic\)/,
    ],
    [
      'it is Japanese',
      Buffer.concat([Buffer.from([0x8f, 0xa4, 0x95, 0x69, 0x96, 0xbc]), Buffer.from(',price\nTea,1\n')]),
      /encoding=/,
    ],
    ['it has one column', 'product:price\nTea:2\n', /has "product:price".*separated by commas/],
    ['it is empty', '\n\n', /the file is empty/],
    ['it is an old workbook', latin1('\xd0\xcf\x11\xe0\xa1\xb1'), /old Excel workbook.*save it as CSV/],
    ['it is compressed', latin1('\x1f\x8b\x08'), /gzip: unpack it/],
    ['it is a PDF', '%PDF-1.7', /PDF document: export/],
    ['it is a web page', '<html><table><tr><td>Tea', /web page/],
    ['it is a picture', latin1('\x89PNG\r\n\x1a\n\0\0'), /picture/],
    ['its JSON ends in the middle', '[{"product":"Tea","price":1},{"product":"M', /the JSON ends in the middle/],
    [
      'its JSON lacks a comma',
      '[\n{"product":"Tea","price":1}\n{"product":"Mug"}]',
      /not valid in line 3.*expected ','/,
    ],
    ['its JSON follows a comment', '// exported\n[{"product":"Tea","price":1}]', /begins with a comment/],
    ['it has two arrays', '{"a":[{"product":"Tea"}],"b":[{"product":"Mug"}]}', /more than one array/],
  ])('%s', async (_, file, message, hints) => {
    const refused = rowsOf(file, hints);
    await expect(refused).rejects.toThrow(UnreadableFileError);
    await expect(refused).rejects.toThrow(message);
  });

  it('unless the request decides', async () => {
    const file = 'product;price;at\nSofa;1.299;01/02/2024\nTea;3;05/05/2024\n';
    const columns = { created_at: 'at' };
    expect(await rowsOf(file, { columns, decimal: 'comma', dates: 'dmy' })).toEqual([
      [2, 'Sofa', '1299', '2024-02-01T00:00:00Z'],
      [3, 'Tea', '3', '2024-05-05T00:00:00Z'],
    ]);
    expect((await rowsOf(file, { columns, decimal: 'point', dates: 'mdy' }))[0]).toMatch('at most 2 decimals');
  });
});

describe('a total is not an order:', () => {
  const total = /^\d+: .* summarizes the report and is not an order/;
  it.each([
    ['the last row', 'product,price\nTea,1\nMug,2\nTotal,3.50\n', [4]],
    ['subtotals', 'product,price\nTea,1\nMug,2\nSubtotal,3\nPot,4\nSubtotal:,4\nGrand total,7\n', [4, 6, 7]],
    ['a name that mentions one', 'product,price\nTea,1\nMug,2\nNet total,3\nTax,1\nTotal amount,4\n', [4, 6]],
    ['an average', 'product,price\nTea,1\nMug,2\nAverage,1.50\n', [4]],
    ['in another language and column', 'no,product,qty,price\n1,Tea,1,1\n2,Mug,1,2\nSumme (EUR),,,3\n', [4]],
    ['without a name', 'no,product,qty,price\n1,Tea,1,1\n2,Mug,1,2\n3,Pot,1,3\n,2024,,6\n', [5]],
    ['but a product may be called that', 'product,price\nTotal,5\nTotal War,5\nTea,1\n', []],
    ['even if it costs as much as the others', 'product,price\nTea,1\nMug,2\nTotal Recall,3\n', []],
    ['unless the rest of its row is empty', 'no,product,price\n1,Tea,1\n2,Mug,2\n,Total January,3\n', [4]],
    ['and a last row may cost as much as the others', 'no,product,price\n1,Tea,1\n2,Mug,2\n3,Pot,3\n', []],
  ])('%s', async (_, file, lines) => {
    const rows = await rowsOf(file);
    const totals = rows.filter((row) => typeof row === 'string');
    for (const row of totals) expect(row).toMatch(total);
    expect(totals.map((row) => Number.parseInt(row))).toEqual(lines);
  });
});

const warningsOf = async (...request: Parameters<typeof readFile>) =>
  (await readFile(...request)).understood.warnings.map(({ note }) => note);

it('a row that may be a total is imported with a warning', async () => {
  expect(await warningsOf('product,price\nTea,1\nMug,2\nTotal January,3\n')).toEqual([
    { code: 'possible_total', values: { name: '"Total January"', line: 4 } },
  ]);
});

describe('an order is not mistaken for the header:', () => {
  const byPosition = { columns: { product: '#1', price: '#2' } };
  it.each([
    ['the first row of a file without one', 'Tea,2\nMug,3\n', [1, 2]],
    ['a product that is named like a column', 'Tea,2\nItem,3\nMug,4\n', [1, 2, 3]],
    ['but unknown column names are still a header', 'What,How much\nTea,2\n', [2]],
    ['and so are known ones below a title', 'Report,January\nproduct,price\nTea,2\n', [3]],
  ])('%s', async (_, file, lines) => {
    expect((await rowsOf(file, byPosition)).map((row) => row[0])).toEqual(lines);
  });

  it('a request can name a column whose name is a number', async () => {
    expect(await rowsOf('product,2024\nTea,2\n', { columns: { price: '2024' } })).toEqual([[2, 'Tea', '2']]);
  });

  it('a warning says that the file seems to have no header', async () => {
    expect(await warningsOf('Tea,2\nMug,3\n', byPosition)).toEqual([{ code: 'no_header', values: {} }]);
  });

  it('a warning names an order above the header', async () => {
    expect(await warningsOf('Report\nTea,2\nproduct,price\nMug,3\n')).toEqual([
      { code: 'skipped_order', values: { line: 2 } },
    ]);
  });
});

it('a broken first line of NDJSON costs only itself', async () => {
  const rows = await rowsOf('{"product":"Tea","price":NaN}\n{"product":"Mug","price":1}\n');
  expect(rows).toEqual(['1: this is not valid JSON', [2, 'Mug', '1']]);
});

it('an object that is nested too deeply is rejected with the limit', async () => {
  const deep = `${'['.repeat(10_000)}${']'.repeat(10_000)}`;
  const rows = await rowsOf(`{"product":"Mug","price":1}\n{"product":${deep},"price":1}\n`);
  expect(rows[1]).toContain('nested deeper than 500 levels');
});
